//! `footprint [quick]`: memory use, startup time and shutdown time.
//!
//! Memory is the proportional set size (PSS) of all processes. Each daemon runs alone and from private copies
//! of its executable and libraries, so that the two share only the C library.

use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

use vrrpd_test_support::command::print_line;
use vrrpd_test_support::lan::now;
use vrrpd_test_support::lan::observer::Observer;

use crate::contestant::{Contestant, contestants, median};

const SIZES: [u32; 3] = [1, 255, 1_000];
/// Number of instances per interface, which has at most 255 VRIDs per address family.
const VRIDS_PER_LINK: u32 = 255;
const STARTS: usize = 20;
/// Delay before memory is measured, long enough for startup and both bursts of gratuitous ARP.
const SETTLE_TIME: Duration = Duration::from_secs(7);
const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn run(quick: bool) -> io::Result<()> {
    let mut contestants = contestants()?;
    for contestant in &mut contestants {
        contestant.use_private_copies()?;
        (1..=3).try_for_each(|link| contestant.hosts[1].add_empty_link(link))?;
    }
    let names = [contestants[0].name, contestants[1].name];
    print_line(&format!("{:<40}{:>12}{:>12}{:>8}", "", names[0], names[1], "ratio"))?;
    for instances in SIZES.into_iter().take(if quick { 1 } else { SIZES.len() }) {
        let [ours, theirs] = both(&contestants, |contestant| masters(contestant, instances))?;
        let row = |what: &str| format!("{instances} masters: {what}");
        report(&row("PSS, MB"), ours.shared, theirs.shared)?;
        report(&row("private and written, MB"), ours.private, theirs.private)?;
        report(&row("stop, s"), ours.stop, theirs.stop)?;
    }
    let mut starts = [Vec::new(), Vec::new()];
    for _ in 0..STARTS {
        for (contestant, starts) in contestants.iter().zip(&mut starts) {
            starts.push(first_advert(contestant)?);
        }
    }
    let [ours, theirs] = starts.map(|starts| median(starts.into_iter()));
    report("start to first advert of an owner, ms", ours, theirs)
}

/// Measures vrrpd, then keepalived.
fn both<T>(contestants: &[Contestant; 2], of: impl Fn(&Contestant) -> io::Result<T>) -> io::Result<[T; 2]> {
    Ok([of(&contestants[0])?, of(&contestants[1])?])
}

fn report(what: &str, ours: f64, theirs: f64) -> io::Result<()> {
    print_line(&format!("{what:<40}{ours:>12.2}{theirs:>12.2}{:>8.2}", ours / theirs))
}

/// Memory in megabytes and shutdown time in seconds of a daemon whose instances are all MASTER.
struct Footprint {
    shared: f64,
    private: f64,
    stop: f64,
}

fn masters(contestant: &Contestant, instances: u32) -> io::Result<Footprint> {
    let host = &contestant.hosts[1];
    let before = host.addresses()?;
    let mut daemon = contestant.start(&configuration(instances, 200))?;
    let began = Instant::now();
    while host.addresses()? < before + instances as usize {
        if began.elapsed() > TIMEOUT {
            return Err(io::Error::other(format!("not all instances became MASTER\n{}", daemon.log())));
        }
        sleep(Duration::from_millis(100));
    }
    sleep(SETTLE_TIME);
    let (shared, private) = (host.memory("Pss:"), host.memory("Private_Dirty:"));
    let began = Instant::now();
    daemon.finish()?;
    Ok(Footprint { shared, private, stop: began.elapsed().as_secs_f64() })
}

/// Returns the milliseconds from spawning the daemon to the first advert of its only instance.
fn first_advert(contestant: &Contestant) -> io::Result<f64> {
    let host = &contestant.hosts[1];
    let observer = Observer::new(host)?;
    let began = now();
    let mut daemon = contestant.start(&configuration(1, 255))?;
    let advert = observer.wait(TIMEOUT, |what| what.is_advert_of(host))?.at;
    daemon.finish()?;
    Ok((advert.as_secs_f64() - began.as_secs_f64()) * 1000.0)
}

fn configuration(instances: u32, priority: u8) -> String {
    let instance = |index: u32| {
        let (link, vrid) = (index / VRIDS_PER_LINK, index % VRIDS_PER_LINK + 1);
        format!(
            "vrrp_instance VI_{index} {{\n    state MASTER\n    interface eth{link}\n    virtual_router_id {vrid}\n    \
             priority {priority}\n    advert_int 1\n    virtual_ipaddress {{\n        10.{link}.1.{vrid}/16\n    }}\n}}\n"
        )
    };
    (0..instances).map(instance).collect()
}
