//! `steady [quick] [here]`: the steady-state cost of 1 to 4,000 instances.
//!
//! Measures sent and received adverts, irrelevant packets, memory, a scrape and a reload, next to a baseline
//! loop that makes the same system calls. `quick` stops at 255 instances. The benchmark runs in a QEMU guest
//! that counts instructions; with `here` it runs on this machine and needs root.

mod backups;
mod baseline;
mod load;
mod masters;
mod reload;

use std::io;
use std::time::Duration;

use backups::Junk;
use load::Load;
pub(crate) use masters::gaps as advert_gaps;

use crate::contestant::{Contestant, contestants, median};
use crate::guest;
use crate::table::{self, compare, compare_with_baseline};

/// Time limit for the whole run in the guest.
const GUEST_TIMEOUT: Duration = Duration::from_secs(1_800);

/// How often the measurements that are dominated by wake-ups are repeated on real CPUs, where their results vary with
/// the machine's other load.
const ROUNDS: usize = 3;
/// The benchmark reports a noisy machine if its baseline measurement varies between rounds by more than this factor.
const NOISE: f64 = 1.2;

const IDLE: Load = Load { routers: 1, interval: 100 };
const ONE: Load = Load { routers: 1, interval: 10 };
const BUSIEST: Load = Load { routers: 4_000, interval: 10 };
/// The numbers of VRRP instances to benchmark with an advert interval of 1 s.
const SIZES: [u32; 3] = [255, 1_000, 4_000];
/// Target ratio of the CPU time per advert for a single instance.
const SINGLE_INSTANCE_BOUND: f64 = 1.25;

pub(crate) fn run(quick: bool, here: bool) -> io::Result<()> {
    if here || guest::is_inside() {
        measure(quick, here)
    } else {
        guest::run(if quick { "steady quick" } else { "steady" }, GUEST_TIMEOUT)
    }
}

fn measure(quick: bool, here: bool) -> io::Result<()> {
    let mut contestants = contestants()?;
    for contestant in &mut contestants {
        contestant.use_private_copies()?;
        (1..BUSIEST.links()).try_for_each(|link| contestant.hosts[1].add_empty_link(link))?;
    }
    let pair = Pair { contestants, rounds: if here && !quick { ROUNDS } else { 1 } };
    let hosts = &pair.contestants[0].hosts;
    table::print_header()?;
    let at_first = pair.one_instance()?;
    for routers in SIZES.into_iter().take(if quick { 1 } else { SIZES.len() }) {
        pair.many_instances(Load { routers, ..IDLE })?;
    }
    // A single emulated CPU cannot both run and observe this load.
    if here && !quick {
        let both =
            pair.both(|it| masters::with_masters(it, BUSIEST, |daemon| reload::cost(it, daemon, BUSIEST)))?;
        compare("4000 at 100 ms: longest gap in a reload, ms", both.map(|cost| cost.longest_gap), None)?;
        compare("4000 at 100 ms: adverts of 255 missed in it", both.map(|cost| cost.missed), None)?;
    }
    for (name, junk) in
        [("an unknown virtual router", Junk::UnknownVrid), ("a wrong checksum", Junk::BadChecksum)]
    {
        compare(
            &format!("junk: {name}, own CPU us"),
            pair.both(|it| backups::junk_cost(it, junk))?,
            Some(0.3),
        )?;
    }
    let addresses = if here && !quick { 5_000 } else { 500 };
    let (both, baseline) =
        (pair.both(|it| masters::takeover(it, addresses))?, baseline::add(&hosts[1], addresses)?);
    compare_with_baseline(
        &format!("{addresses} addresses: until all are announced, ms"),
        both,
        None,
        Some(baseline),
    )?;
    let at_last = baseline::send(&hosts[1], ONE)?;
    if (at_last / at_first - 1.0).abs() > 0.1 {
        guest::row(&format!("a noisy machine: at the end the loop of the first row took {at_last:.2} us"))?;
    }
    table::finish()
}

struct Pair {
    contestants: [Contestant; 2],
    rounds: usize,
}

impl Pair {
    /// Runs the measurement `of` on vrrpd and then on keepalived, and returns both results.
    fn both<T>(&self, of: impl Fn(&Contestant) -> io::Result<T>) -> io::Result<[T; 2]> {
        Ok([of(&self.contestants[0])?, of(&self.contestants[1])?])
    }

    /// Measures both daemons and the baseline in turn, prints the medians and returns that of the baseline.
    fn alternate(
        &self,
        (name, bound): (&str, f64),
        mut both: impl FnMut() -> io::Result<[f64; 2]>,
        baseline: impl Fn() -> io::Result<f64>,
    ) -> io::Result<f64> {
        let round = |_| both().and_then(|[ours, theirs]| Ok([ours, theirs, baseline()?]));
        let rounds: Vec<[f64; 3]> = (0..self.rounds).map(round).collect::<io::Result<_>>()?;
        let column = |nth: usize| rounds.iter().map(move |round| round[nth]);
        let [ours, theirs, baseline] =
            [0, 1, 2].map(|nth| if column(nth).any(f64::is_nan) { f64::NAN } else { median(column(nth)) });
        compare_with_baseline(name, [ours, theirs], Some(bound), Some(baseline))?;
        let (least, most) = (column(2).fold(baseline, f64::min), column(2).fold(baseline, f64::max));
        if most > least * NOISE {
            guest::row(&format!("    a noisy machine: the loop took {least:.2} to {most:.2}"))?;
        }
        Ok(baseline)
    }

    /// Measures a single instance and returns the baseline cost of sending an advert.
    fn one_instance(&self) -> io::Result<f64> {
        let host = &self.contestants[0].hosts[1];
        let master = |load| self.both(|it| masters::with_masters(it, load, |_| masters::cost(it, load)));
        let busy = || Ok(master(ONE)?.map(|cost| cost.advert));
        let baseline =
            self.alternate(("1 at 100 ms: an advert sent, CPU us", SINGLE_INSTANCE_BOUND), busy, || {
                baseline::send(host, ONE)
            })?;
        self.receiving("1 at 100 ms", ONE, SINGLE_INSTANCE_BOUND)?;
        let mut last = None;
        let idle = || Ok(last.insert(master(IDLE)?).map(|cost| cost.advert));
        self.alternate(("1, idle: CPU us a second", SINGLE_INSTANCE_BOUND), idle, || {
            baseline::send(host, IDLE)
        })?;
        if let Some(idle) = last {
            compare("1, idle: wake-ups a second", idle.map(|cost| cost.wake_ups), Some(1.0))?;
            compare("1, idle: PSS, MB", idle.map(|cost| cost.memory), Some(1.0))?;
        }
        Ok(baseline)
    }

    fn many_instances(&self, load: Load) -> io::Result<()> {
        let name = |what| format!("{}: {what}", load.routers);
        let both = self.both(|it| {
            masters::with_masters(it, load, |daemon| {
                let (steady, off_time) = (masters::cost(it, load)?, masters::jitter(it, load)?);
                // Scrape last, because the control process stays alive afterwards.
                Ok((steady, off_time, reload::cost(it, daemon, load)?, masters::scrape(it, daemon)?))
            })
        })?;
        let (steady, reload) = (both.map(|all| all.0), both.map(|all| all.2));
        let baseline = baseline::send(&self.contestants[0].hosts[1], load)?;
        compare_with_baseline(
            &name("an advert sent, CPU us"),
            steady.map(|cost| cost.advert),
            Some(0.55),
            Some(baseline),
        )?;
        self.receiving(&load.routers.to_string(), load, 0.9)?;
        compare(&name("advert jitter, p99, us"), both.map(|all| all.1), None)?;
        compare(&name("PSS, MB"), steady.map(|cost| cost.memory), None)?;
        compare(&name("reload until a new VIP is up, ms"), reload.map(|cost| cost.duration), None)?;
        compare(&name("longest gap in a reload, ms"), reload.map(|cost| cost.longest_gap), None)?;
        compare(&name("peak PSS in a reload, MB"), reload.map(|cost| cost.peak), None)?;
        compare(&name("a scrape, CPU ms"), both.map(|all| all.3), None)
    }

    fn receiving(&self, name: &str, load: Load, bound: f64) -> io::Result<()> {
        let (both, hosts) = (|| self.both(|it| backups::receive_cost(it, load)), &self.contestants[0].hosts);
        self.alternate((&format!("{name}: an advert received, CPU us"), bound), both, || {
            baseline::receive(hosts, load)
        })
        .map(drop)
    }
}
