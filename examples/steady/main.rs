//! What a node costs all day, and how that grows from 1 to 4,000 instances: adverts that it sends and hears, packets that concern
//! nobody, memory, a scrape, a reload. vrrpd and keepalived in turns, beside a loop that does nothing but the same system calls.
//!
//! `KEEPALIVED=PATH VRRPD=PATH cargo run --release --example steady [quick] [here]`. Without `VRRPD` this program is the daemon
//! too. `quick` leaves out what takes a thousand instances and more. It runs in a guest that counts instructions, which needs
//! what `tests/guest/run.sh` asks for; with `here` on the processors of this machine, which needs root.

mod backups;
mod floor;
#[path = "../lan/mod.rs"]
mod lan;
mod load;
mod masters;
mod reload;

use std::io;
use std::process::ExitCode;
use std::time::Duration;

use backups::Junk;
use lan::contest::{Contestant, contestants, median};
use lan::table::{self, above_floor, compare};
use lan::{QUICK, guest};
use load::Load;

/// For the guest and all that is measured in it.
const LIMIT: Duration = Duration::from_secs(1_800);
/// The word that asks for no guest.
const HERE: &str = "here";

/// On real processors, of rows that are mostly wake-ups: what those cost depends on the neighbours of this machine.
const ROUNDS: usize = 3;
/// A loop that takes so many times as long in one round as in another is worth a line.
const NOISE: f64 = 1.2;

const IDLE: Load = Load { routers: 1, interval: 100 };
const ONE: Load = Load { routers: 1, interval: 10 };
const BUSIEST: Load = Load { routers: 4_000, interval: 10 };
/// How many instances there are at the usual interval, and the share of keepalived's memory that they should take at most.
const SIZES: [(u32, f64); 3] = [(255, 0.7), (1_000, 0.9), (4_000, 1.0)];

fn main() -> ExitCode {
    lan::daemon_or("steady", |_| {
        let words: Vec<String> = std::env::args().skip(1).collect();
        let known = [guest::INSIDE, QUICK, HERE];
        if let Some(other) = words.iter().find(|word| !known.contains(&word.as_str())) {
            return Err(io::Error::other(format!(
                "`{other}` is not known here, only `{QUICK}` and `{HERE}`"
            )));
        }
        let [is_inside, quick, here] = known.map(|known| words.iter().any(|word| word == known));
        if is_inside || here { measure(quick, here) } else { guest::run(&words.join(" "), LIMIT) }
    })
}

fn measure(quick: bool, here: bool) -> io::Result<()> {
    let mut contestants = contestants()?;
    for contestant in &mut contestants {
        contestant.keep_to_itself()?;
        (1..BUSIEST.links()).try_for_each(|link| contestant.hosts[1].add_empty_link(link))?;
    }
    let pair = Pair { contestants, rounds: if here && !quick { ROUNDS } else { 1 } };
    let hosts = &pair.contestants[0].hosts;
    table::head()?;
    let at_first = pair.one_instance()?;
    for (routers, memory) in SIZES.into_iter().take(if quick { 1 } else { SIZES.len() }) {
        pair.many_instances(Load { routers, ..IDLE }, memory)?;
    }
    // Too much for one emulated processor that has to watch it as well.
    if here && !quick {
        let both =
            pair.both(|it| masters::serving(it, BUSIEST, |daemon| reload::cost(it, daemon, BUSIEST)))?;
        compare("4000 at 100 ms: longest gap in a reload, ms", both.map(|cost| cost.silence), None)?;
        compare("4000 at 100 ms: adverts of 255 missed in it", both.map(|cost| cost.missed), None)?;
    }
    for (name, junk) in [("an unknown virtual router", Junk::Stranger), ("a wrong checksum", Junk::Garbled)] {
        compare(&format!("junk: {name}, own CPU us"), pair.both(|it| backups::junk(it, junk))?, Some(0.3))?;
    }
    let addresses = if here && !quick { 5_000 } else { 500 };
    let (both, floor) =
        (pair.both(|it| masters::takeover(it, addresses))?, floor::add(&hosts[1], addresses)?);
    above_floor(&format!("{addresses} addresses: until all are announced, ms"), both, None, Some(floor))?;
    let at_last = floor::send(&hosts[1], ONE)?;
    if (at_last / at_first - 1.0).abs() > 0.1 {
        guest::row(&format!("a noisy machine: at the end the loop of the first row took {at_last:.2} us"))?;
    }
    table::end()
}

struct Pair {
    contestants: [Contestant; 2],
    rounds: usize,
}

impl Pair {
    /// First ours, then theirs.
    fn both<T>(&self, of: impl Fn(&Contestant) -> io::Result<T>) -> io::Result<[T; 2]> {
        Ok([of(&self.contestants[0])?, of(&self.contestants[1])?])
    }

    /// A row of what both and the loop take in turns, by the middle one of the rounds. Answers what the loop took.
    fn in_turns(
        &self,
        (name, bound): (&str, f64),
        mut both: impl FnMut() -> io::Result<[f64; 2]>,
        floor: impl Fn() -> io::Result<f64>,
    ) -> io::Result<f64> {
        let round = |_| both().and_then(|[own, theirs]| Ok([own, theirs, floor()?]));
        let rounds: Vec<[f64; 3]> = (0..self.rounds).map(round).collect::<io::Result<_>>()?;
        let column = |nth: usize| rounds.iter().map(move |round| round[nth]);
        let [own, theirs, floor] =
            [0, 1, 2].map(|nth| if column(nth).any(f64::is_nan) { f64::NAN } else { median(column(nth)) });
        above_floor(name, [own, theirs], Some(bound), Some(floor))?;
        let (least, most) = (column(2).fold(floor, f64::min), column(2).fold(floor, f64::max));
        if most > least * NOISE {
            guest::row(&format!("    a noisy machine: the loop took {least:.2} to {most:.2}"))?;
        }
        Ok(floor)
    }

    /// Answers what the loop took to send an advert.
    fn one_instance(&self) -> io::Result<f64> {
        let host = &self.contestants[0].hosts[1];
        let master = |load| self.both(|it| masters::serving(it, load, |_| masters::cost(it, load)));
        let busy = || Ok(master(ONE)?.map(|cost| cost.advert));
        let floor =
            self.in_turns(("1 at 100 ms: an advert sent, CPU us", 0.9), busy, || floor::send(host, ONE))?;
        self.heard("1 at 100 ms", ONE)?;
        let mut last = None;
        let idle = || Ok(last.insert(master(IDLE)?).map(|cost| cost.advert));
        self.in_turns(("1, idle: CPU us a second", 0.8), idle, || floor::send(host, IDLE))?;
        if let Some(idle) = last {
            compare("1, idle: wake-ups a second", idle.map(|cost| cost.wake_ups), Some(1.0))?;
            compare("1, idle: PSS, MB", idle.map(|cost| cost.memory), Some(0.7))?;
        }
        Ok(floor)
    }

    fn many_instances(&self, load: Load, memory: f64) -> io::Result<()> {
        let name = |what| format!("{}: {what}", load.routers);
        let both = self.both(|it| {
            masters::serving(it, load, |daemon| {
                let (steady, off_time) = (masters::cost(it, load)?, masters::off_time(it, load)?);
                // Last: a process stays for the next one.
                Ok((steady, off_time, reload::cost(it, daemon, load)?, masters::scrape(it, daemon)?))
            })
        })?;
        let (steady, reload) = (both.map(|all| all.0), both.map(|all| all.2));
        let floor = floor::send(&self.contestants[0].hosts[1], load)?;
        above_floor(&name("an advert sent, CPU us"), steady.map(|cost| cost.advert), Some(0.5), Some(floor))?;
        self.heard(&load.routers.to_string(), load)?;
        compare(&name("adverts off their time, p99, us"), both.map(|all| all.1), Some(1.0))?;
        compare(&name("PSS, MB"), steady.map(|cost| cost.memory), Some(memory))?;
        compare(&name("reload until an address came, ms"), reload.map(|cost| cost.takes), Some(0.8))?;
        compare(&name("longest gap in a reload, ms"), reload.map(|cost| cost.silence), None)?;
        compare(&name("PSS in a reload, at most, MB"), reload.map(|cost| cost.peak), Some(1.0))?;
        compare(&name("a scrape, CPU ms"), both.map(|all| all.3), None)
    }

    fn heard(&self, name: &str, load: Load) -> io::Result<()> {
        let (both, hosts) = (|| self.both(|it| backups::heard(it, load)), &self.contestants[0].hosts);
        self.in_turns((&format!("{name}: an advert heard, CPU us"), 0.9), both, || {
            floor::receive(hosts, load)
        })
        .map(drop)
    }
}
