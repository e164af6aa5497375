//! What a daemon takes of its host: memory, time to start and to stop. vrrpd beside keepalived.
//!
//! `KEEPALIVED=PATH VRRPD=PATH cargo run --release --example footprint [quick]`. Without `VRRPD` this program is the daemon too;
//! what packages ship is `target/dist/vrrpd`. Needs root, or a kernel that lets everybody make user namespaces.
//!
//! Memory is the proportional set size of all processes: a page that several map counts once. Each daemon runs from a
//! copy of its file and while the other one does not, so that they share no more than the system's libraries.

mod lan;

use std::io;
use std::process::ExitCode;
use std::thread::sleep;
use std::time::{Duration, Instant};

use lan::contest::{Contestant, contestants, median};
use lan::observer::Observer;
use lan::{now, say};

const SIZES: [u32; 3] = [1, 255, 1_000];
/// An interface has no more virtual routers of one family than there are numbers.
const A_LINK: u32 = 255;
const STARTS: usize = 20;
/// For the start itself and both bursts of announcements.
const SETTLES: Duration = Duration::from_secs(7);
const LIMIT: Duration = Duration::from_secs(60);

fn main() -> ExitCode {
    lan::daemon_or("footprint", |first| measure(first.as_deref() == Some(lan::QUICK)))
}

fn measure(quick: bool) -> io::Result<()> {
    let mut contestants = contestants()?;
    for contestant in &mut contestants {
        contestant.keep_to_itself()?;
        (1..=3).try_for_each(|link| contestant.hosts[1].add_empty_link(link))?;
    }
    let names = [contestants[0].name, contestants[1].name];
    say(&format!("{:<40}{:>12}{:>12}{:>8}", "", names[0], names[1], "ratio"))?;
    for instances in SIZES.into_iter().take(if quick { 1 } else { SIZES.len() }) {
        let [own, theirs] = both(&contestants, |contestant| masters(contestant, instances))?;
        let row = |what: &str| format!("{instances} masters: {what}");
        report(&row("PSS, MB"), own.shared, theirs.shared)?;
        report(&row("private and written, MB"), own.private, theirs.private)?;
        report(&row("stop, s"), own.stop, theirs.stop)?;
    }
    let mut starts = [Vec::new(), Vec::new()];
    for _ in 0..STARTS {
        for (contestant, starts) in contestants.iter().zip(&mut starts) {
            starts.push(first_advert(contestant)?);
        }
    }
    let [own, theirs] = starts.map(|starts| median(starts.into_iter()));
    report("start to first advert of an owner, ms", own, theirs)
}

/// First ours, then theirs.
fn both<T>(contestants: &[Contestant; 2], of: impl Fn(&Contestant) -> io::Result<T>) -> io::Result<[T; 2]> {
    Ok([of(&contestants[0])?, of(&contestants[1])?])
}

fn report(what: &str, own: f64, theirs: f64) -> io::Result<()> {
    say(&format!("{what:<40}{own:>12.2}{theirs:>12.2}{:>8.2}", own / theirs))
}

/// What a daemon with many masters takes: megabytes of memory, seconds to stop.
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
        if began.elapsed() > LIMIT {
            return Err(io::Error::other(format!("not all are masters\n{}", daemon.log())));
        }
        sleep(Duration::from_millis(100));
    }
    sleep(SETTLES);
    let (shared, private) = (host.memory("Pss:"), host.memory("Private_Dirty:"));
    let began = Instant::now();
    daemon.stop()?;
    Ok(Footprint { shared, private, stop: began.elapsed().as_secs_f64() })
}

/// Milliseconds from before the start of a daemon to the advert of its only instance.
fn first_advert(contestant: &Contestant) -> io::Result<f64> {
    let host = &contestant.hosts[1];
    let observer = Observer::new(host)?;
    let began = now();
    let mut daemon = contestant.start(&configuration(1, 255))?;
    let advert = observer.wait(LIMIT, |what| what.is_advert_of(host))?.at;
    daemon.stop()?;
    Ok((advert.as_secs_f64() - began.as_secs_f64()) * 1000.0)
}

fn configuration(instances: u32, priority: u8) -> String {
    let instance = |index: u32| {
        let (link, vrid) = (index / A_LINK, index % A_LINK + 1);
        format!(
            "vrrp_instance VI_{index} {{\n    state MASTER\n    interface eth{link}\n    virtual_router_id {vrid}\n    \
             priority {priority}\n    advert_int 1\n    virtual_ipaddress {{\n        10.{link}.1.{vrid}/16\n    }}\n}}\n"
        )
    };
    (0..instances).map(instance).collect()
}
