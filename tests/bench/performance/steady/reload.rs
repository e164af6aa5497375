//! Measures a reload that adds one VIP, and its effect on adverts.

use std::collections::HashMap;
use std::io;
use std::net::Ipv4Addr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use vrrpd_test_support::lan::observer::{NetworkEvent, Tap};
use vrrpd_test_support::lan::{Daemon, now};

use super::masters::gaps;
use crate::contestant::{Contestant, median};
use crate::load::{Load, PRIORITY, TIMEOUT, millis};

const RELOADS: u8 = 3;
/// Time that the benchmark allows a reload to finish its remaining work after the new VIP has appeared.
const AFTERMATH: Duration = Duration::from_secs(2);
/// Pause between writing the configuration file and reloading, because vrrpd waits for a file that has just changed. It
/// is not a round number, so that each reload falls at a different point between adverts.
const WRITE_DELAY: Duration = Duration::from_millis(330);

#[derive(Clone, Copy)]
pub(crate) struct Cost {
    /// Milliseconds until the new VIP is announced.
    pub(crate) duration: f64,
    /// Longest gap between two adverts on the first interface, in milliseconds.
    pub(crate) longest_gap: f64,
    /// Number of adverts that were at least half an interval late, measured on the benchmark's first interface.
    pub(crate) missed: f64,
    /// Peak PSS in megabytes.
    pub(crate) peak: f64,
}

/// How the reload is requested from vrrpd. keepalived always gets the signal.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Request {
    Signal,
    /// `vrrpd reload --dry-run`, and then `vrrpd reload`. The duration covers only the latter.
    Command,
}

pub(crate) fn cost(
    contestant: &Contestant,
    daemon: &Daemon<'_>,
    load: Load,
    request: Request,
) -> io::Result<Cost> {
    let host = &contestant.hosts[1];
    let mut text = load.configuration(PRIORITY);
    let mut reload = |round| -> io::Result<_> {
        let new = Ipv4Addr::new(10, 0, 2, round);
        text = text.replacen("/16\n", &format!("/16\n        {new}/16\n"), 1);
        daemon.configure(&text)?;
        let uses_command = request == Request::Command && contestant.name == "vrrpd";
        if uses_command {
            contestant.run(daemon, &["reload", "--dry-run"])?;
        }
        sleep(WRITE_DELAY);
        let began = now();
        if uses_command { contestant.run(daemon, &["reload"]) } else { daemon.reload() }?;
        Ok((NetworkEvent::GratuitousArp(new), began))
    };
    let (tap, tapped) = (Tap::on(host, "eth0")?, now());
    let (mut seen, mut times, mut ended) = (Vec::new(), Vec::new(), tapped);
    for round in 1..=RELOADS {
        let (announced, began) = reload(round)?;
        while times.len() < round.into() {
            if now() > began + TIMEOUT {
                return Err(io::Error::other(format!("the reload did not add the VIP\n{}", daemon.log())));
            }
            sleep(AFTERMATH);
            ended = now();
            seen.extend(tap.drain());
            let there = seen.iter().find(|seen| seen.event == announced);
            times.extend(there.map(|there| millis(there.at.saturating_sub(began))));
        }
    }
    // An instance that stopped advertising altogether also counts as a gap.
    let mut gaps: Vec<Duration> = gaps(&seen).collect();
    let adverts = seen.iter().filter_map(|seen| match seen.event {
        NetworkEvent::Advert { vrid, .. } => Some((vrid, seen.at)),
        _ => None,
    });
    let last: HashMap<u8, Duration> = adverts.collect();
    gaps.extend(
        (1..=u8::MAX)
            .take(load.routers as usize)
            .map(|vrid| ended.saturating_sub(*last.get(&vrid).unwrap_or(&tapped))),
    );
    // Measure memory in a separate reload, because sampling it slows the reload down.
    reload(RELOADS + 1)?;
    let (mut peak, until) = (0.0, Instant::now() + AFTERMATH);
    while Instant::now() < until {
        peak = host.memory("Pss:").max(peak);
        sleep(Duration::from_millis(2));
    }
    let missed = |gap: Duration| (gap.div_duration_f64(load.interval()).round() - 1.0).max(0.0);
    Ok(Cost {
        duration: median(times.into_iter()),
        longest_gap: gaps.iter().copied().max().map_or(f64::NAN, millis),
        missed: gaps.into_iter().map(missed).sum(),
        peak,
    })
}
