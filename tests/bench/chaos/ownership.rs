//! Tracks which host holds each VIP, and for how long both hosts or neither held it.

use std::collections::BTreeSet;
use std::io;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use vrrpd_test_support::lan::observer::{Observer, Seen, What};
use vrrpd_test_support::lan::{Host, now};

use super::instance::{INSTANCES, Instance};

type Addresses = BTreeSet<Ipv4Addr>;

/// Tracks the VIPs of the two hosts.
//=> Ownership
pub(super) struct Tenancy {
    observers: [Observer; 2],
    holds: [Addresses; 2],
    /// The VIPs of each host at the start of the current episode.
    //=> initial
    had: [Addresses; 2],
    since: Duration,
    //=> history
    story: Vec<(usize, Seen)>,
}

/// The history of the VIPs during one fault and its recovery.
pub(super) struct Episode {
    pub(super) times: [Times; INSTANCES.len()],
    since: Duration,
    //=> history
    story: Vec<(usize, Seen)>,
}

/// For how long a VIP was on both hosts, and on neither.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Times {
    pub(super) two: Duration,
    pub(super) none: Duration,
}

impl Times {
    pub(super) fn max(self, other: Self) -> Self {
        Self { two: self.two.max(other.two), none: self.none.max(other.none) }
    }
}

impl Tenancy {
    pub(super) fn new(hosts: &[Host; 2]) -> io::Result<Self> {
        Ok(Self {
            observers: [Observer::new(&hosts[0])?, Observer::new(&hosts[1])?],
            holds: Default::default(),
            had: Default::default(),
            since: now(),
            story: Vec::new(),
        })
    }

    /// Records address changes for the duration `time`.
    //=> observe_for
    pub(super) fn follow(&mut self, time: Duration) {
        let end = Instant::now() + time;
        for host in [0, 1] {
            self.note(host, end, |_| false);
        }
    }

    /// Waits until each VIP is on its preferred host and has not moved for `quiet`. Returns false on timeout.
    //=> wait_until_stable
    pub(super) fn settles(&mut self, limit: Duration, quiet: Duration) -> bool {
        let end = Instant::now() + limit;
        let own = [0, 1].map(|host| {
            let own = INSTANCES.iter().filter(|instance| instance.owner() == host);
            own.map(|instance| instance.address).collect::<Addresses>()
        });
        loop {
            for (host, own) in own.iter().enumerate() {
                if !self.note(host, end, |holds| holds == own) {
                    return false;
                }
            }
            let known = self.story.len();
            self.follow(quiet);
            if self.story.len() == known && self.holds == own {
                return true;
            }
        }
    }

    /// Records the address changes of `host` until its VIPs satisfy `wanted`. Returns false if `end` comes
    /// first.
    //=> record_until
    fn note(&mut self, host: usize, end: Instant, wanted: impl Fn(&Addresses) -> bool) -> bool {
        while !wanted(&self.holds[host]) {
            let Some(seen) = self.observers[host].next(end) else { return false };
            if apply(&mut self.holds[host], seen.what) {
                self.story.push((host, seen));
            }
        }
        true
    }

    /// Ends the current episode, returns it and starts the next.
    //=> take_episode
    pub(super) fn judge(&mut self) -> Episode {
        let mut story = std::mem::take(&mut self.story);
        story.sort_by_key(|(_, seen)| seen.at);
        let mut holds = std::mem::replace(&mut self.had, self.holds.clone());
        let (since, end) = (std::mem::replace(&mut self.since, now()), self.since);
        let mut times = [Times::default(); INSTANCES.len()];
        let mut last = since;
        for at in story.iter().map(Some).chain([None]) {
            let now = at.map_or(end, |(_, seen)| seen.at);
            for (instance, times) in INSTANCES.iter().zip(&mut times) {
                match holds.iter().filter(|holds| holds.contains(&instance.address)).count() {
                    0 => times.none += now.saturating_sub(last),
                    1 => (),
                    _ => times.two += now.saturating_sub(last),
                }
            }
            if let Some((host, seen)) = at {
                apply(&mut holds[*host], seen.what);
            }
            last = now;
        }
        Episode { times, since, story }
    }

    /// Counts the VIPs that `host` holds.
    pub(super) fn left_on(&mut self, host: usize) -> usize {
        self.follow(Duration::ZERO);
        self.holds[host].len()
    }
}

impl Episode {
    /// Lists the address changes, with times in milliseconds since the start of the episode.
    //=> describe
    pub(super) fn tell(&self) -> String {
        let line = |(host, seen): &(usize, Seen)| {
            let at = seen.at.saturating_sub(self.since).as_secs_f64() * 1000.0;
            format!("{at:>12.1}  host {}: {:?}\n", host + 1, seen.what)
        };
        self.story.iter().map(line).collect()
    }

    /// Describes each VIP that was on both hosts or on neither for longer than allowed.
    //=> violations
    pub(super) fn beyond(&self, allowed: impl Fn(&Instance) -> Times) -> Vec<String> {
        let mut found = Vec::new();
        for (instance, times) in INSTANCES.iter().zip(self.times) {
            let allowed = allowed(instance);
            for (on, time, allowed) in [("two", times.two, allowed.two), ("none", times.none, allowed.none)] {
                if time > allowed {
                    found.push(format!(
                        "{} was on {on} for {time:.1?}, allowed is {allowed:.1?}",
                        instance.address
                    ));
                }
            }
        }
        found
    }
}

/// Applies an event to the VIPs of a host and returns whether they changed.
fn apply(holds: &mut Addresses, what: What) -> bool {
    match what {
        What::AddressCame(address) if INSTANCES.iter().any(|instance| instance.address == address) => {
            holds.insert(address)
        }
        What::AddressWent(address) => holds.remove(&address),
        _ => false,
    }
}
