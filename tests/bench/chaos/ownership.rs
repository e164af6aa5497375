//! Tracks which host holds each VIP, and for how long both hosts or neither held it.

use std::collections::BTreeSet;
use std::io;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use vrrpd_test_support::lan::observer::{NetworkEvent, Observation, Observer};
use vrrpd_test_support::lan::{Host, now};

use super::instance::{INSTANCES, Instance};

type Addresses = BTreeSet<Ipv4Addr>;

/// Tracks which of the two test hosts holds each VIP.
pub(super) struct Ownership {
    observers: [Observer; 2],
    holds: [Addresses; 2],
    /// The VIPs that each host held when the current recording of address changes began.
    initial: [Addresses; 2],
    since: Duration,
    history: Vec<(usize, Observation)>,
}

/// The history of the VIPs during one fault and its recovery.
pub(super) struct Episode {
    pub(super) times: [Times; INSTANCES.len()],
    since: Duration,
    history: Vec<(usize, Observation)>,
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

impl Ownership {
    pub(super) fn new(hosts: &[Host; 2]) -> io::Result<Self> {
        Ok(Self {
            observers: [Observer::new(&hosts[0])?, Observer::new(&hosts[1])?],
            holds: Default::default(),
            initial: Default::default(),
            since: now(),
            history: Vec::new(),
        })
    }

    /// Records address changes for the duration `time`.
    pub(super) fn observe_for(&mut self, time: Duration) {
        let end = Instant::now() + time;
        for host in [0, 1] {
            self.record_until(host, end, |_| false);
        }
    }

    /// Waits until each VIP is on its preferred host and has not moved for `quiet`. Returns false on timeout.
    pub(super) fn wait_until_stable(&mut self, limit: Duration, quiet: Duration) -> bool {
        let end = Instant::now() + limit;
        let own = [0, 1].map(|host| {
            let own = INSTANCES.iter().filter(|instance| instance.preferred_host() == host);
            own.map(|instance| instance.address).collect::<Addresses>()
        });
        loop {
            for (host, own) in own.iter().enumerate() {
                if !self.record_until(host, end, |holds| holds == own) {
                    return false;
                }
            }
            let known = self.history.len();
            self.observe_for(quiet);
            if self.history.len() == known && self.holds == own {
                return true;
            }
        }
    }

    /// Records the address changes of `host` until its VIPs satisfy `wanted`. Returns false if `end` comes
    /// first.
    fn record_until(&mut self, host: usize, end: Instant, wanted: impl Fn(&Addresses) -> bool) -> bool {
        while !wanted(&self.holds[host]) {
            let Some(seen) = self.observers[host].next(end) else { return false };
            if apply(&mut self.holds[host], seen.event) {
                self.history.push((host, seen));
            }
        }
        true
    }

    /// Returns the VIP history recorded since the previous call, and starts a new recording.
    pub(super) fn take_episode(&mut self) -> Episode {
        let mut story = std::mem::take(&mut self.history);
        story.sort_by_key(|(_, seen)| seen.at);
        let mut holds = std::mem::replace(&mut self.initial, self.holds.clone());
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
                apply(&mut holds[*host], seen.event);
            }
            last = now;
        }
        Episode { times, since, history: story }
    }

    /// Counts the VIPs that `host` holds.
    pub(super) fn left_on(&mut self, host: usize) -> usize {
        self.observe_for(Duration::ZERO);
        self.holds[host].len()
    }
}

impl Episode {
    /// Lists the address changes during one injected fault and its recovery, with relative times in milliseconds.
    pub(super) fn describe(&self) -> String {
        let line = |(host, seen): &(usize, Observation)| {
            let at = seen.at.saturating_sub(self.since).as_secs_f64() * 1000.0;
            format!("{at:>12.1}  host {}: {:?}\n", host + 1, seen.event)
        };
        self.history.iter().map(line).collect()
    }

    /// Describes each VIP that was on both hosts or on neither for longer than allowed.
    pub(super) fn violations(&self, allowed: impl Fn(&Instance) -> Times) -> Vec<String> {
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
fn apply(holds: &mut Addresses, what: NetworkEvent) -> bool {
    match what {
        NetworkEvent::AddressAdded(address)
            if INSTANCES.iter().any(|instance| instance.address == address) =>
        {
            holds.insert(address)
        }
        NetworkEvent::AddressRemoved(address) => holds.remove(&address),
        _ => false,
    }
}
