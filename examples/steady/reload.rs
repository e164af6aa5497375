//! What a reload takes that adds one address, and what it holds up.

use std::collections::HashMap;
use std::io;
use std::net::Ipv4Addr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::lan::contest::{Contestant, median};
use crate::lan::observer::{Tap, What};
use crate::lan::{Daemon, now};
use crate::load::{Load, PATIENCE, millis};
use crate::masters::{PRIORITY, gaps};

const RELOADS: u8 = 3;
/// For what a reload does after the address has come.
const AFTERMATH: Duration = Duration::from_secs(2);
/// vrrpd looks whether somebody still writes to the file. Each reload meets the adverts at another moment.
const WRITTEN: Duration = Duration::from_millis(330);

#[derive(Clone, Copy)]
pub(crate) struct Cost {
    /// Milliseconds until the address is announced.
    pub(crate) takes: f64,
    /// Milliseconds of the longest gap between two adverts on the first link.
    pub(crate) silence: f64,
    /// Adverts there that were late by half an interval or more.
    pub(crate) missed: f64,
    /// Megabytes.
    pub(crate) peak: f64,
}

pub(crate) fn cost(contestant: &Contestant, daemon: &Daemon<'_>, load: Load) -> io::Result<Cost> {
    let host = &contestant.hosts[1];
    let mut text = load.configuration(PRIORITY);
    let mut reload = |round| -> io::Result<_> {
        let new = Ipv4Addr::new(10, 0, 2, round);
        text = text.replacen("/16\n", &format!("/16\n        {new}/16\n"), 1);
        daemon.configure(&text)?;
        sleep(WRITTEN);
        let began = now();
        daemon.reload()?;
        Ok((What::Announced(new), began))
    };
    let (tap, tapped) = (Tap::on(host, "eth0")?, now());
    let (mut seen, mut times, mut ended) = (Vec::new(), Vec::new(), tapped);
    for round in 1..=RELOADS {
        let (announced, began) = reload(round)?;
        while times.len() < round.into() {
            if now() > began + PATIENCE {
                return Err(io::Error::other(format!("a reload brings no address\n{}", daemon.log())));
            }
            sleep(AFTERMATH);
            ended = now();
            seen.extend(tap.seen());
            let there = seen.iter().find(|seen| seen.what == announced);
            times.extend(there.map(|there| millis(there.at.saturating_sub(began))));
        }
    }
    // Who has fallen silent for good has a gap as well.
    let mut gaps: Vec<Duration> = gaps(&seen).collect();
    let adverts = seen.iter().filter_map(|seen| match seen.what {
        What::Advert { vrid, .. } => Some((vrid, seen.at)),
        _ => None,
    });
    let last: HashMap<u8, Duration> = adverts.collect();
    gaps.extend((1..=u8::MAX).map(|vrid| ended.saturating_sub(*last.get(&vrid).unwrap_or(&tapped))));
    // Once more, for who looks at memory takes time from who reloads.
    reload(RELOADS + 1)?;
    let (mut peak, until) = (0.0, Instant::now() + AFTERMATH);
    while Instant::now() < until {
        peak = host.memory("Pss:").max(peak);
        sleep(Duration::from_millis(2));
    }
    let missed = |gap: Duration| (gap.div_duration_f64(load.interval()).round() - 1.0).max(0.0);
    Ok(Cost {
        takes: median(times.into_iter()),
        silence: gaps.iter().copied().max().map_or(f64::NAN, millis),
        missed: gaps.into_iter().map(missed).sum(),
        peak,
    })
}
