//! What masters take to advertise, how evenly they do, and what it takes to ask them.

use std::collections::{HashMap, HashSet};
use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::thread::sleep;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};

use crate::ONE;
use crate::lan::Daemon;
use crate::lan::contest::Contestant;
use crate::lan::observer::{Seen, Tap, What};
use crate::load::{A_LINK, Load, METRICS, PATIENCE, WINDOW, addresses, during, every, micros, millis};

pub(crate) const PRIORITY: u8 = 200;
/// For both bursts of announcements; what is measured then begins between two adverts.
const SETTLES: Duration = Duration::from_millis(7_450);
/// Between two looks at what is waited for.
const REST: Duration = Duration::from_millis(100);

#[derive(Clone, Copy)]
pub(crate) struct Cost {
    /// Microseconds of a processor; NaN when too few were sent.
    pub(crate) advert: f64,
    /// A second.
    pub(crate) wake_ups: f64,
    /// Megabytes.
    pub(crate) memory: f64,
}

/// Runs a master for each virtual router, and looks at them when they have settled.
pub(crate) fn serving<T>(
    contestant: &Contestant,
    load: Load,
    look: impl FnOnce(&Daemon<'_>) -> io::Result<T>,
) -> io::Result<T> {
    let host = &contestant.hosts[1];
    let all = host.addresses()? + load.routers as usize;
    let mut daemon = contestant.start(&load.configuration(PRIORITY))?;
    until(&daemon, || Ok(host.addresses()? >= all))?;
    sleep(SETTLES);
    let found = look(&daemon)?;
    daemon.stop()?;
    Ok(found)
}

fn until(daemon: &Daemon<'_>, mut serves: impl FnMut() -> io::Result<bool>) -> io::Result<()> {
    let began = Instant::now();
    while !serves()? {
        if began.elapsed() > PATIENCE {
            return Err(io::Error::other(format!("not all addresses are served\n{}", daemon.log())));
        }
        sleep(REST);
    }
    Ok(())
}

pub(crate) fn cost(contestant: &Contestant, load: Load) -> io::Result<Cost> {
    let host = &contestant.hosts[1];
    let ([_, packets], sleeps) = (host.packets()?, host.sleeps());
    let used = during(host, || every(WINDOW, WINDOW, || Ok(())))?;
    let (packets, sleeps) = (host.packets()?[1] - packets, host.sleeps() - sleeps);
    let enough = packets >= u64::from(load.adverts()) * 9 / 10;
    Ok(Cost {
        advert: if enough { load.each(used) } else { f64::NAN },
        wake_ups: sleeps / WINDOW.as_secs_f64(),
        memory: host.memory("Pss:"),
    })
}

/// Microseconds by which 99 of 100 intervals are right, on the last full link: its adverts wait for most others.
pub(crate) fn off_time(contestant: &Contestant, load: Load) -> io::Result<f64> {
    let tap = Tap::on(&contestant.hosts[1], &format!("eth{}", load.routers / A_LINK - 1))?;
    // The kernel takes its time to begin with stamps.
    sleep(load.interval());
    tap.seen();
    sleep(WINDOW);
    let mut off: Vec<Duration> = gaps(&tap.seen()).map(|gap| gap.abs_diff(load.interval())).collect();
    off.sort();
    let enough = off.len() >= Load { routers: A_LINK, ..load }.adverts() as usize * 8 / 10;
    Ok(if enough { micros(off[off.len() * 99 / 100]) } else { f64::NAN })
}

/// Between two adverts of the same virtual router.
pub(crate) fn gaps(seen: &[Seen]) -> impl Iterator<Item = Duration> {
    let mut last = HashMap::new();
    seen.iter().filter_map(move |seen| match seen.what {
        What::Advert { vrid, .. } => Some(seen.at.saturating_sub(last.insert(vrid, seen.at)?)),
        _ => None,
    })
}

/// Milliseconds of a processor for the states and counters of all instances. vrrpd answers Prometheus; keepalived writes two
/// dumps, and what an exporter takes to read them is not counted.
pub(crate) fn scrape(contestant: &Contestant, daemon: &Daemon<'_>) -> io::Result<f64> {
    const ONE_IN: Duration = Duration::from_secs(2);
    let host = &contestant.hosts[1];
    let ask = || {
        if contestant.name == "keepalived" {
            return Ok([Signal::SIGUSR1, Signal::SIGUSR2]
                .into_iter()
                .try_for_each(|dump| kill(daemon.pid(), dump))?);
        }
        let (mut stream, mut answer) = (host.inside(|| TcpStream::connect(METRICS))?, String::new());
        stream.set_read_timeout(Some(PATIENCE))?;
        stream.write_all(format!("GET /metrics HTTP/1.0\r\nHost: {METRICS}\r\n\r\n").as_bytes())?;
        stream.read_to_string(&mut answer)?;
        if answer.contains("VI_0") { Ok(()) } else { Err(io::Error::other(format!("no metrics: {answer}"))) }
    };
    every(ONE_IN, ONE_IN, ask)?;
    let asked = during(host, || every(ONE_IN, ONE_IN, ask))?;
    let left_alone = during(host, || every(ONE_IN, ONE_IN, || Ok(())))?;
    if contestant.name == "keepalived" {
        // Fails when it has written none.
        std::fs::remove_file(contestant.directory.path().join("keepalived.stats"))?;
    }
    Ok(millis(asked.saturating_sub(left_alone)))
}

/// Milliseconds from the first advert of an instance with so many addresses until it has announced each.
pub(crate) fn takeover(contestant: &Contestant, count: u16) -> io::Result<f64> {
    let list: String = addresses(count).map(|address| format!("{address}\n")).collect();
    let many = format!("virtual_ipaddress_excluded {{\n{list}}}\nvirtual_ipaddress {{");
    let tap = Tap::on(&contestant.hosts[1], "eth0")?;
    let mut daemon = contestant.start(&ONE.configuration(PRIORITY).replace("virtual_ipaddress {", &many))?;
    let mut left: HashSet<_> = addresses(count).collect();
    let (mut first, mut last) = (Duration::MAX, Duration::ZERO);
    until(&daemon, || {
        for seen in tap.seen() {
            match seen.what {
                What::Advert { .. } => first = first.min(seen.at),
                What::Announced(address) if left.remove(&address) => last = seen.at,
                _ => {}
            }
        }
        Ok(left.is_empty())
    })?;
    daemon.stop()?;
    Ok(last.checked_sub(first).map_or(f64::NAN, millis))
}
