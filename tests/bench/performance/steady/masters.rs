//! Measures the cost and jitter of sending adverts, and the cost of a metrics scrape.

use std::collections::{HashMap, HashSet};
use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::thread::sleep;
use std::time::{Duration, SystemTime};

use nix::sys::signal::{Signal, kill};
use vrrpd_test_support::lan::Daemon;
use vrrpd_test_support::lan::observer::{NetworkEvent, Observation, Tap};

use super::ONE;
use crate::contestant::Contestant;
use crate::load::{
    Load, METRICS, PRIORITY, TIMEOUT, VRIDS_PER_LINK, WINDOW, addresses, cpu_time_during, every, micros,
    millis, until,
};

const SCRAPE_PERIOD: Duration = Duration::from_secs(2);

#[derive(Clone, Copy)]
pub(crate) struct Cost {
    /// CPU microseconds per advert; NaN if too few adverts were sent.
    pub(crate) advert: f64,
    /// Wake-ups per second.
    pub(crate) wake_ups: f64,
    /// The daemon's memory use (proportional set size) in megabytes.
    pub(crate) memory: f64,
}

pub(crate) fn cost(contestant: &Contestant, load: Load) -> io::Result<Cost> {
    let host = &contestant.hosts[1];
    let ([_, packets], sleeps) = (host.packets()?, host.sleeps());
    let used = cpu_time_during(host, || every(WINDOW, WINDOW, || Ok(())))?;
    let (packets, sleeps) = (host.packets()?[1] - packets, host.sleeps() - sleeps);
    let enough = packets >= u64::from(load.adverts()) * 9 / 10;
    Ok(Cost {
        advert: if enough { load.per_advert(used) } else { f64::NAN },
        wake_ups: sleeps / WINDOW.as_secs_f64(),
        memory: host.memory("Pss:"),
    })
}

/// Returns the 99th percentile of the advert jitter in microseconds.
///
/// It is measured on the last interface that has all its VRIDs in use, because its adverts are sent after most others.
pub(crate) fn jitter(contestant: &Contestant, load: Load) -> io::Result<f64> {
    let tap = Tap::on(&contestant.hosts[1], &format!("eth{}", load.routers / VRIDS_PER_LINK - 1))?;
    // The kernel enables timestamps with a delay.
    sleep(load.interval());
    tap.drain();
    sleep(WINDOW);
    let mut off: Vec<Duration> = gaps(&tap.drain()).map(|gap| gap.abs_diff(load.interval())).collect();
    off.sort();
    // The first advert of each instance has no gap.
    let expected = Load { routers: VRIDS_PER_LINK, ..load }.adverts() - VRIDS_PER_LINK;
    let enough = off.len() >= expected as usize * 3 / 4;
    Ok(if enough { micros(off[off.len() * 99 / 100]) } else { f64::NAN })
}

/// Returns the gaps between consecutive adverts of each virtual router.
pub(crate) fn gaps(seen: &[Observation]) -> impl Iterator<Item = Duration> {
    let mut last = HashMap::new();
    seen.iter().filter_map(move |seen| match seen.event {
        NetworkEvent::Advert { vrid, .. } => Some(seen.at.saturating_sub(last.insert(vrid, seen.at)?)),
        _ => None,
    })
}

/// Returns the CPU milliseconds needed to export the states and counters of all instances.
///
/// vrrpd serves a Prometheus scrape. keepalived writes two dumps; the cost of an exporter that parses them is
/// not counted.
pub(crate) fn scrape(contestant: &Contestant, daemon: &Daemon<'_>, load: Load) -> io::Result<f64> {
    if contestant.name == "keepalived" {
        dump_cost(contestant, daemon)
    } else {
        metrics_cost(contestant, load)
    }
}

fn dump_cost(contestant: &Contestant, daemon: &Daemon<'_>) -> io::Result<f64> {
    let signals = [Signal::SIGUSR1, Signal::SIGUSR2];
    // File times are coarse, but the dumps of the warm-up are much older than this.
    let began = SystemTime::now() + SCRAPE_PERIOD * 9 / 10;
    let cost = request_cost(contestant, || {
        Ok(signals.into_iter().try_for_each(|dump| kill(daemon.pid(), dump))?)
    })?;
    for dump in ["keepalived.data", "keepalived.stats"] {
        let written = contestant.directory.path().join(dump).metadata().and_then(|file| file.modified());
        if !written.is_ok_and(|written| written >= began) {
            return Err(io::Error::other(format!("keepalived did not write {dump}")));
        }
    }
    Ok(cost)
}

fn metrics_cost(contestant: &Contestant, load: Load) -> io::Result<f64> {
    let last_instance = format!("\"VI_{}\"", load.routers - 1);
    request_cost(contestant, || {
        let (mut stream, mut answer) =
            (contestant.hosts[1].inside(|| TcpStream::connect(METRICS))?, String::new());
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(format!("GET /metrics HTTP/1.0\r\nHost: {METRICS}\r\n\r\n").as_bytes())?;
        stream.read_to_string(&mut answer)?;
        let incomplete =
            || io::Error::other(format!("the metrics lack the instance {last_instance}: {answer:.500}"));
        answer.contains(&last_instance).then_some(()).ok_or_else(incomplete)
    })
}

/// Returns the CPU milliseconds that one `request` costs the daemon, after a first one as a warm-up.
fn request_cost(contestant: &Contestant, request: impl Fn() -> io::Result<()>) -> io::Result<f64> {
    let host = &contestant.hosts[1];
    every(SCRAPE_PERIOD, SCRAPE_PERIOD, &request)?;
    let scraping = cpu_time_during(host, || every(SCRAPE_PERIOD, SCRAPE_PERIOD, &request))?;
    let idle = cpu_time_during(host, || every(SCRAPE_PERIOD, SCRAPE_PERIOD, || Ok(())))?;
    Ok(scraping.checked_sub(idle).map_or(f64::NAN, millis))
}

/// Returns the milliseconds from the first advert of an instance with `count` VIPs until all of them are
/// announced.
pub(crate) fn takeover(contestant: &Contestant, count: u16) -> io::Result<f64> {
    let list: String = addresses(count).map(|address| format!("{address}\n")).collect();
    let many = format!("virtual_ipaddress_excluded {{\n{list}}}\nvirtual_ipaddress {{");
    let tap = Tap::on(&contestant.hosts[1], "eth0")?;
    let mut daemon = contestant.start(&ONE.configuration(PRIORITY).replace("virtual_ipaddress {", &many))?;
    let mut left: HashSet<_> = addresses(count).collect();
    let (mut first, mut last) = (Duration::MAX, Duration::ZERO);
    until(&daemon, || {
        for seen in tap.drain() {
            match seen.event {
                NetworkEvent::Advert { .. } => first = first.min(seen.at),
                NetworkEvent::GratuitousArp(address) if left.remove(&address) => last = seen.at,
                _ => {}
            }
        }
        Ok(left.is_empty())
    })?;
    daemon.finish()?;
    Ok(last.checked_sub(first).map_or(f64::NAN, millis))
}
