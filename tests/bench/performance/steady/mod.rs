//! `steady [quick] [here] [ROUNDS]`: the steady-state cost of 1 to 4,000 instances.
//!
//! Measures sent and received adverts, irrelevant packets, memory, a scrape and a reload, next to a baseline
//! loop that makes the same system calls. `quick` runs one round and stops at 255 instances. The benchmark runs in a QEMU
//! guest that counts instructions, where one round suffices; with `here` it runs on this machine and needs root.

mod backups;
mod baseline;
mod masters;
mod reload;

use std::io;
use std::time::Duration;

use backups::Junk;
pub(crate) use masters::gaps as advert_gaps;
use reload::Request;

use crate::contestant::{Contestant, contestants};
use crate::load::{Load, PRIORITY, with_masters};
use crate::rounds::Rounds;
use crate::{guest, table};

/// Time limit for one round in the guest.
const GUEST_TIMEOUT: Duration = Duration::from_secs(1_800);

const IDLE: Load = Load { routers: 1, interval: 100 };
const ONE: Load = Load { routers: 1, interval: 10 };
const BUSIEST: Load = Load { routers: 4_000, interval: 10 };
/// The numbers of VRRP instances to benchmark with an advert interval of 1 s.
const SIZES: [u32; 4] = [1, 255, 1_000, 4_000];

pub(crate) fn run(quick: bool, here: bool, rounds: usize) -> io::Result<()> {
    if here || guest::is_inside() {
        crate::require_root()?;
        measure(quick, here && !quick, rounds)
    } else {
        let benchmark = if quick { "steady quick" } else { "steady" };
        guest::run(&format!("{benchmark} {rounds}"), GUEST_TIMEOUT * rounds as u32)
    }
}

/// `reloads [ROUNDS]`: reloads of 4,000 instances on this machine, by signal and by command. Needs root.
pub(crate) fn run_reloads(rounds: usize) -> io::Result<()> {
    crate::require_root()?;
    let pair = Pair::new(rounds)?;
    table::print_header()?;
    for (name, request) in [("SIGHUP", Request::Signal), ("command", Request::Command)] {
        let results = pair.reloads(Load { routers: BUSIEST.routers, ..IDLE }, request)?;
        results
            .row(&format!("4000: {name} until a new VIP is up, ms"), |cost| cost.duration)
            .with_goal(0.6)
            .print()?;
    }
    let results = pair.reloads(BUSIEST, Request::Command)?;
    results.row("4000 at 100 ms: longest gap with a preview, ms", |cost| cost.longest_gap).print()?;
    results.row("4000 at 100 ms: adverts of 255 missed", |cost| cost.missed).print()?;
    table::finish()
}

/// `is_full` adds the loads that a single emulated CPU cannot both run and observe.
fn measure(quick: bool, is_full: bool, rounds: usize) -> io::Result<()> {
    let pair = Pair::new(rounds)?;
    table::print_header()?;
    pair.fast_master()?;
    pair.backups("1 at 100 ms", ONE)?;
    for routers in SIZES.into_iter().filter(|routers| !quick || *routers <= 255) {
        pair.masters(Load { routers, ..IDLE })?;
        if routers > 1 {
            pair.backups(&routers.to_string(), Load { routers, ..IDLE })?;
        }
    }
    pair.flood("an unknown virtual router", Junk::UnknownVrid)?;
    pair.flood("a wrong checksum", Junk::BadChecksum)?;
    pair.takeover(if is_full { 5_000 } else { 500 })?;
    table::finish()
}

struct Pair {
    contestants: [Contestant; 2],
    rounds: usize,
}

/// The figures of a daemon whose instances are all MASTER.
struct Masters {
    steady: masters::Cost,
    /// `None` if there are too few adverts for a percentile.
    jitter: Option<f64>,
    reload: reload::Cost,
    scrape: f64,
}

impl Pair {
    fn new(rounds: usize) -> io::Result<Self> {
        let mut contestants = contestants()?;
        for contestant in &mut contestants {
            contestant.use_private_copies()?;
            (1..BUSIEST.links()).try_for_each(|link| contestant.hosts[1].add_empty_link(link))?;
        }
        Ok(Self { contestants, rounds })
    }

    fn fast_master(&self) -> io::Result<()> {
        let of =
            |it: &Contestant| with_masters(it, ONE, &ONE.configuration(PRIORITY), |_| masters::cost(it, ONE));
        let baseline = || baseline::send(&self.contestants[0].hosts[1], ONE);
        let results = Rounds::measure_with_baseline(&self.contestants, self.rounds, of, baseline)?;
        results.row_with_baseline("1 at 100 ms: an advert sent, CPU us", |cost| cost.advert).print()
    }

    fn masters(&self, load: Load) -> io::Result<()> {
        let of = |it: &Contestant| {
            with_masters(it, load, &load.configuration(PRIORITY), |daemon| {
                Ok(Masters {
                    steady: masters::cost(it, load)?,
                    jitter: (load.routers > 1).then(|| masters::jitter(it, load)).transpose()?,
                    reload: reload::cost(it, daemon, load, Request::Signal)?,
                    // Last, because the control process stays alive afterwards.
                    scrape: masters::scrape(it, daemon, load)?,
                })
            })
        };
        let baseline = || baseline::send(&self.contestants[0].hosts[1], load);
        let results = Rounds::measure_with_baseline(&self.contestants, self.rounds, of, baseline)?;
        let name = |what| format!("{}: {what}", load.routers);
        let goal = |ratio| (load.routers == BUSIEST.routers).then_some(ratio);
        let sent = results.row_with_baseline(&name("an advert sent, CPU us"), |all| all.steady.advert);
        sent.with_goal((load.routers > 1).then_some(0.55)).print()?;
        if load.routers > 1 {
            results.row(&name("advert jitter, p99, us"), |all| all.jitter.unwrap_or(f64::NAN)).print()?;
        } else {
            results.row(&name("wake-ups a second"), |all| all.steady.wake_ups).print()?;
        }
        results.row(&name("PSS, MB"), |all| all.steady.memory).with_goal(1.3).print()?;
        results.row(&name("peak PSS in a reload, MB"), |all| all.reload.peak).with_goal(goal(1.2)).print()?;
        results.row(&name("reload until a new VIP is up, ms"), |all| all.reload.duration).print()?;
        results.row(&name("longest gap in a reload, ms"), |all| all.reload.longest_gap).print()?;
        results.row(&name("a scrape, CPU ms"), |all| all.scrape).with_goal(goal(1.0)).print()
    }

    fn backups(&self, name: &str, load: Load) -> io::Result<()> {
        let of = |it: &Contestant| backups::receive_cost(it, load);
        let baseline = || baseline::receive(&self.contestants[0].hosts, load);
        let results = Rounds::measure_with_baseline(&self.contestants, self.rounds, of, baseline)?;
        let row = results.row_with_baseline(&format!("{name}: an advert received, CPU us"), |cost| *cost);
        row.with_goal((load.routers > 1).then_some(0.9)).print()
    }

    fn reloads(&self, load: Load, request: Request) -> io::Result<Rounds<reload::Cost>> {
        let configuration = load.configuration(PRIORITY);
        let of = |it: &Contestant| {
            with_masters(it, load, &configuration, |daemon| reload::cost(it, daemon, load, request))
        };
        Rounds::measure(&self.contestants, self.rounds, of)
    }

    fn flood(&self, name: &str, junk: Junk) -> io::Result<()> {
        let results = Rounds::measure(&self.contestants, self.rounds, |it| backups::junk_cost(it, junk))?;
        results.row(&format!("flood: {name}, own CPU us"), |cost| *cost).with_goal(0.3).print()
    }

    fn takeover(&self, addresses: u16) -> io::Result<()> {
        let of = |it: &Contestant| masters::takeover(it, addresses);
        let baseline = || baseline::add(&self.contestants[0].hosts[1], addresses);
        let results = Rounds::measure_with_baseline(&self.contestants, self.rounds, of, baseline)?;
        let name = format!("{addresses} addresses: until all are announced, ms");
        results.row_with_baseline(&name, |time| *time).with_goal(1.0).print()
    }
}
