//! `reaction [RUNS]`: how quickly a MASTER sends the advert that an event triggers.
//!
//! The daemon is MASTER on two interfaces in one sync group, and its advert on the first is timed. A received
//! advert counts from its kernel timestamp; other events count from just before they are triggered.

use std::fs;
use std::io;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use vrrpd_test_support::command::print_line;
use vrrpd_test_support::lan::observer::{NetworkEvent, Observer};
use vrrpd_test_support::lan::{Daemon, now};

use crate::contestant::{Contestant, advert_frame, contestants, median};

const VIP: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 100);
const VRID: u8 = 51;
const PRIORITY: u8 = 150;
const CENTISECONDS: u16 = 10;
const TIMEOUT: Duration = Duration::from_secs(10);

/// An event that makes a MASTER send an advert immediately.
#[derive(Clone, Copy)]
enum Trigger {
    /// The MASTER receives an advert with this priority, and responds with an advert of its own.
    Advert(u8),
    /// The daemon's second interface goes down, so all instances of its sync group send an advert with priority 0.
    LinkDown,
    /// A `track_file` of the second instance reports a failure, so its whole sync group sends adverts with priority 0.
    File,
}

const TRIGGERS: [(&str, Trigger); 4] = [
    ("a losing advert", Trigger::Advert(PRIORITY - 1)),
    ("a release", Trigger::Advert(0)),
    ("a sibling's link is down", Trigger::LinkDown),
    ("a sibling's file", Trigger::File),
];

pub(crate) fn run(runs: usize) -> io::Result<()> {
    let contestants = contestants()?;
    let mut masters = Vec::new();
    for contestant in &contestants {
        contestant.hosts[1].add_empty_link(1)?;
        masters.push(Master::start(contestant)?);
    }
    print_line(&format!("ms from the event to the advert, {runs} events each: median / max"))?;
    print_line(&format!(
        "{:<28}{:>20}{:>20}{:>8}",
        "event", contestants[0].name, contestants[1].name, "ratio"
    ))?;
    for (name, trigger) in TRIGGERS {
        let mut took = [Vec::new(), Vec::new()];
        for _ in 0..runs {
            for (master, took) in masters.iter().zip(&mut took) {
                took.push(master.react(trigger).map_err(|error| master.daemon.with_log(&error))?);
            }
        }
        let [ours, theirs] = took.map(|took: Vec<f64>| {
            (median(took.iter().copied()), took.iter().copied().fold(f64::MIN, f64::max))
        });
        let cell = |(median, largest): (f64, f64)| format!("{median:.3} / {largest:.3}");
        print_line(&format!("{name:<28}{:>20}{:>20}{:>8.2}", cell(ours), cell(theirs), ours.0 / theirs.0))?;
    }
    masters.iter_mut().try_for_each(|master| master.daemon.finish())
}

struct Master<'a> {
    contestant: &'a Contestant,
    file: PathBuf,
    sender: Observer,
    observer: Observer,
    daemon: Daemon<'a>,
}

impl<'a> Master<'a> {
    fn start(contestant: &'a Contestant) -> io::Result<Self> {
        let [peer, host] = &contestant.hosts;
        let (sender, observer) = (Observer::new(peer)?, Observer::new(host)?);
        let file = contestant.directory.path().join("number");
        fs::write(&file, "0")?;
        let daemon = contestant.start(&configuration(&file.display().to_string()))?;
        let master = Self { contestant, file, sender, observer, daemon };
        master.wait_for_advert().map_err(|error| master.daemon.with_log(&error))?;
        Ok(master)
    }

    /// Waits for the next advert with the configured priority.
    fn wait_for_advert(&self) -> io::Result<()> {
        self.observer.wait(TIMEOUT, |what| self.is_own_advert(what, PRIORITY)).map(|_| ())
    }

    fn is_own_advert(&self, what: &NetworkEvent, wanted: u8) -> bool {
        what.is_advert_of(&self.contestant.hosts[1])
            && matches!(what, NetworkEvent::Advert { priority, .. } if *priority == wanted)
    }

    /// Causes `trigger` and returns the milliseconds until the daemon's advert. Then waits until it is MASTER again.
    fn react(&self, trigger: Trigger) -> io::Result<f64> {
        let [peer, host] = &self.contestant.hosts;
        // Start right after a periodic advert, so that the next one cannot be mistaken for the reaction.
        self.observer.collect(Duration::ZERO, |_| false).err();
        self.wait_for_advert()?;
        let (began, answer) = match trigger {
            Trigger::Advert(priority) => {
                self.sender.send(&advert_frame(peer, VRID, priority, CENTISECONDS, VIP))?;
                (self.observer.wait(TIMEOUT, |what| what.is_advert_of(peer))?.at, PRIORITY)
            }
            Trigger::LinkDown => (host.set_link("eth1", false)?, 0),
            Trigger::File => {
                let began = now();
                fs::write(&self.file, "1")?;
                (began, 0)
            }
        };
        let answered = self.observer.wait(TIMEOUT, |what| self.is_own_advert(what, answer))?.at;
        match trigger {
            Trigger::Advert(_) => {}
            Trigger::LinkDown => drop(host.set_link("eth1", true)?),
            Trigger::File => fs::write(&self.file, "0")?,
        }
        self.wait_for_advert()?;
        Ok((answered.as_secs_f64() - began.as_secs_f64()) * 1000.0)
    }
}

fn configuration(file: &str) -> String {
    let instance = |name: &str, link: u8, more: &str| {
        format!(
            "vrrp_instance {name} {{\n interface eth{link}\n version 3\n virtual_router_id {}\n priority {PRIORITY}\n \
             advert_int 0.1\n virtual_ipaddress {{\n 10.{link}.0.100/24\n }}\n {more}\n}}\n",
            VRID + link
        )
    };
    [
        format!("track_file number {{\n file {file}\n weight 0\n}}\n"),
        "vrrp_sync_group both {\n group {\n first\n second\n }\n}\n".to_owned(),
        instance("first", 0, ""),
        instance("second", 1, "track_file {\n number\n }"),
    ]
    .concat()
}
