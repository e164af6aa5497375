//! `latency [RUNS]`: how late a BACKUP takes over after its MASTER has failed. `busy [ROUNDS]`: the latest of 200
//! takeovers beside four busy loops per CPU.
//!
//! This program plays the MASTER, so the time of its last advert is known exactly. Zero is the master-down
//! time: last advert + 3 x interval + skew (RFC 9568 §6.1). Frames carry kernel timestamps from the BACKUP's
//! interface. The VIP is timed by its netlink notification, which is read one wake-up later.

use std::io;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use vrrpd_test_support::command::print_line;
use vrrpd_test_support::lan::Daemon;
use vrrpd_test_support::lan::observer::{NetworkEvent, Observation, Observer};

use crate::busy::Busy;
use crate::contestant::{Contestant, advert_frame, contestants, median};
use crate::load::millis;
use crate::rounds::Rounds;
use crate::table;

const VIP: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 100);
const VRID: u8 = 51;
const MASTER: u8 = 200;
const BACKUP: u8 = 100;
const INTERVALS: [Duration; 2] = [Duration::from_millis(100), Duration::from_millis(10)];
/// Adverts that the MASTER sends before it fails: enough for the daemon to return to BACKUP.
const ADVERTS: u32 = 3;
const BUSY_TAKEOVERS: usize = 200;
const LOOPS_PER_CPU: usize = 4;
const TIMEOUT: Duration = Duration::from_secs(10);

/// The steps of one takeover, in milliseconds after the master-down time.
#[derive(Clone, Copy)]
struct Takeover {
    advert: f64,
    announcement: f64,
    address: f64,
}

type Column = fn(&Takeover) -> f64;

/// A column of the result table: its heading, and a function that returns its value.
const COLUMNS: [(&str, Column); 3] = [
    ("first advert", |takeover| takeover.advert),
    ("first ARP", |takeover| takeover.announcement),
    ("address", |takeover| takeover.address),
];

pub(crate) fn run(runs: usize) -> io::Result<()> {
    let contestants = contestants()?;
    print_line(&format!("ms after the master-down time, {runs} takeovers each: median / max"))?;
    print_line(&format!(
        "{:<12}{:<12}{:>24}{:>24}{:>24}",
        "interval", "daemon", COLUMNS[0].0, COLUMNS[1].0, COLUMNS[2].0
    ))?;
    for interval in INTERVALS {
        let mut backups = Vec::new();
        for contestant in &contestants {
            backups.push(Backup::start(contestant, interval)?);
        }
        let mut takeovers = [Vec::new(), Vec::new()];
        for _ in 0..runs {
            for (backup, takeovers) in backups.iter().zip(&mut takeovers) {
                takeovers.push(backup.takeover().map_err(|error| backup.daemon.with_log(&error))?);
            }
        }
        for mut backup in backups {
            backup.daemon.finish()?;
        }
        for (contestant, takeovers) in contestants.iter().zip(&takeovers) {
            report(interval, contestant.name, takeovers)?;
        }
        let [ours, theirs] = &takeovers;
        let median = |takeovers: &[Takeover], column| median(takeovers.iter().map(column));
        let ratios =
            COLUMNS.map(|(_, column)| format!("{:.2}", median(ours, column) / median(theirs, column)));
        print_line(&format!(
            "{:<12}{:<12}{:>24}{:>24}{:>24}\n",
            "", "ratio", ratios[0], ratios[1], ratios[2]
        ))?;
    }
    Ok(())
}

pub(crate) fn run_busy(rounds: usize) -> io::Result<()> {
    let (contestants, interval) = (contestants()?, INTERVALS[0]);
    let busy = Busy::start(LOOPS_PER_CPU * std::thread::available_parallelism()?.get())?;
    let of = |contestant: &Contestant| {
        let mut backup = Backup::start(contestant, interval)?;
        let delay = |_| Ok(backup.takeover().map_err(|error| backup.daemon.with_log(&error))?.advert);
        let delays: Vec<f64> = (0..BUSY_TAKEOVERS).map(delay).collect::<io::Result<_>>()?;
        backup.daemon.finish()?;
        Ok(delays)
    };
    let results =
        Rounds::measure_with_baseline(&contestants, rounds, of, || Ok(longest_oversleep(interval)))?;
    busy.finish()?;
    table::print_header()?;
    results.row("busy: median takeover delay, ms", |delays| median(delays.iter().copied())).print()?;
    let longest = |delays: &Vec<f64>| delays.iter().copied().fold(f64::MIN, f64::max);
    results
        .row_with_baseline(&format!("busy: longest delay of {BUSY_TAKEOVERS} takeovers, ms"), longest)
        .print()?;
    table::finish()
}

/// Returns the milliseconds by which the latest of as many sleeps as there are takeovers ends late.
fn longest_oversleep(interval: Duration) -> f64 {
    let oversleep = |_| {
        let due = Instant::now() + interval;
        std::thread::sleep(interval);
        due.elapsed()
    };
    (0..BUSY_TAKEOVERS).map(oversleep).max().map_or(f64::NAN, millis)
}

/// A daemon whose simulated MASTER repeatedly appears and fails.
struct Backup<'a> {
    contestant: &'a Contestant,
    interval: Duration,
    sender: Observer,
    observer: Observer,
    daemon: Daemon<'a>,
}

impl<'a> Backup<'a> {
    fn start(contestant: &'a Contestant, interval: Duration) -> io::Result<Self> {
        let [master, backup] = &contestant.hosts;
        let (sender, observer) = (Observer::new(master)?, Observer::new(backup)?);
        let daemon = contestant.start(&configuration(interval))?;
        // The first takeover is part of startup and is not measured.
        observer
            .wait(TIMEOUT, |what| *what == NetworkEvent::GratuitousArp(VIP))
            .map_err(|error| daemon.with_log(&error))?;
        Ok(Self { contestant, interval, sender, observer, daemon })
    }

    /// Sends adverts as MASTER, stops, and measures the daemon's takeover.
    fn takeover(&self) -> io::Result<Takeover> {
        let ([master, backup], interval) = (&self.contestant.hosts, self.interval);
        let centiseconds = u16::try_from(interval.as_millis() / 10).unwrap_or(u16::MAX);
        let (advert, began) = (advert_frame(master, VRID, MASTER, centiseconds, VIP), Instant::now());
        for count in 0..ADVERTS {
            std::thread::sleep((began + interval * count).saturating_duration_since(Instant::now()));
            self.sender.send(&advert)?;
        }
        let from_master = |what: &NetworkEvent| what.is_advert_of(master);
        for _ in 1..ADVERTS {
            self.observer.wait(TIMEOUT, from_master)?;
        }
        let died = self.observer.wait(TIMEOUT, from_master)?.at;
        let due = died + interval * 3 + interval * (256 - u32::from(BACKUP)) / 256;

        let (mut seen, mut parts) = (Vec::<Observation>::new(), 0);
        while parts < 3 {
            let next = self.observer.wait(TIMEOUT, |what| {
                what.is_advert_of(backup)
                    || matches!(what, NetworkEvent::GratuitousArp(VIP) | NetworkEvent::AddressAdded(VIP))
            })?;
            let same_kind = |seen: &Observation| {
                std::mem::discriminant(&seen.event) == std::mem::discriminant(&next.event)
            };
            parts += usize::from(!seen.iter().any(same_kind));
            seen.push(next);
        }
        let after = |wanted: &dyn Fn(&NetworkEvent) -> bool| {
            let at = seen.iter().find(|seen| wanted(&seen.event)).map(|seen| seen.at.as_secs_f64());
            (at.unwrap_or(f64::NAN) - due.as_secs_f64()) * 1000.0
        };
        Ok(Takeover {
            advert: after(&|what| what.is_advert_of(backup)),
            announcement: after(&|what| *what == NetworkEvent::GratuitousArp(VIP)),
            address: after(&|what| *what == NetworkEvent::AddressAdded(VIP)),
        })
    }
}

fn report(interval: Duration, daemon: &str, takeovers: &[Takeover]) -> io::Result<()> {
    let cells = COLUMNS.map(|(_, column)| {
        let largest = takeovers.iter().map(column).fold(f64::MIN, f64::max);
        format!("{:.3} / {largest:.3}", median(takeovers.iter().map(column)))
    });
    let interval = format!("{} ms", interval.as_millis());
    print_line(&format!("{interval:<12}{daemon:<12}{:>24}{:>24}{:>24}", cells[0], cells[1], cells[2]))
}

fn configuration(interval: Duration) -> String {
    format!(
        "vrrp_instance latency {{\n    interface eth0\n    version 3\n    virtual_router_id {VRID}\n    \
         priority {BACKUP}\n    advert_int {}\n    virtual_ipaddress {{\n        {VIP}/24\n    }}\n}}\n",
        interval.as_secs_f64()
    )
}
