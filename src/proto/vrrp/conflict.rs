//! Lasting conflicts with other hosts: split brain, duplicate addresses and mismatched configurations.
//!
//! Packets that merely cross on the wire are not a conflict. A conflict is reported once when it has lasted
//! long enough, and once when it ends.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::{Instant, MacAddr, Priority, Vrid};

use crate::health::Code;
use crate::packet::DecodeError;

/// Minimum time that a conflict with another host must last to be reported, however short the advert interval.
pub(super) const MIN_DURATION: Duration = Duration::from_secs(1);
/// Time without conflicting adverts after which a conflict with another VRRP router ends. It is long enough that a lost
/// packet raises no alert.
const ROUTER_TIMEOUT: Duration = Duration::from_secs(10);
/// Time without conflicting packets after which a duplicate address conflict ends. It is long, because hosts send ARP
/// only when they need to.
const HOST_TIMEOUT: Duration = Duration::from_secs(60);

/// A lasting conflict between an instance and another host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Conflict {
    /// Split brain: another router stays MASTER although it should yield. The fields are its address and
    /// priority.
    SecondMaster(IpAddr, Priority),
    /// Another host keeps announcing a VIP. The fields are the VIP and the host's MAC address.
    Claimed(IpAddr, MacAddr),
    /// Another router advertises one of our VIPs with a different VRID, or to the wrong socket. The fields
    /// are its address, its VRID and the VIP.
    ForeignRouter(IpAddr, Vrid, IpAddr),
    /// The adverts of the given router do not match the instance's configuration.
    Disagreement(IpAddr, Difference),
    /// Split brain: the adverts of another master reach the interface, but this host drops them. The fields are
    /// that master's address and priority.
    AdvertsBlocked(IpAddr, Priority),
}

/// The setting in which two routers with the same VRID differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Difference {
    Version,
    /// The authentication type, password or key.
    Authentication,
    /// The two routers have different advert intervals. Only in VRRPv2: a VRRPv3 backup adopts the master's.
    Interval,
    /// The two routers advertise different lists of VIPs.
    Addresses,
}

impl Difference {
    /// Returns the configuration mismatch that a rejected advert reveals. A corrupted advert reveals none.
    pub(super) fn of(error: DecodeError) -> Option<Self> {
        match error {
            DecodeError::Version { .. } => Some(Self::Version),
            DecodeError::AuthenticationType(_)
            | DecodeError::AuthenticationMismatch { .. }
            | DecodeError::Password
            | DecodeError::Header(_)
            | DecodeError::Trailer(_) => Some(Self::Authentication),
            DecodeError::Interval { .. } => Some(Self::Interval),
            _ => None,
        }
    }
}

impl Conflict {
    /// Returns the code used in JSON output and notify scripts.
    pub fn code(self) -> &'static str {
        match self {
            Self::SecondMaster(..) => "second_master",
            Self::Claimed(..) => "address_claimed",
            Self::ForeignRouter(..) => "foreign_router",
            Self::Disagreement(..) => "disagreement",
            Self::AdvertsBlocked(..) => "adverts_blocked",
        }
    }

    /// Returns the health problems that this conflict amounts to, on an instance that is MASTER or not.
    pub fn problem_codes(self, is_master: bool) -> &'static [Code] {
        match self {
            Self::SecondMaster(..) => &[Code::SplitBrain],
            Self::AdvertsBlocked(..) => &[Code::SplitBrain, Code::AdvertsBlocked],
            Self::Claimed(..) => &[Code::DuplicateAddress],
            Self::ForeignRouter(..) if is_master => &[Code::SplitBrain, Code::VridMismatch],
            Self::ForeignRouter(..) => &[Code::VridMismatch],
            // Adverts with other addresses are accepted, so the election still works.
            Self::Disagreement(_, Difference::Addresses) => &[Code::ConfigMismatch],
            Self::Disagreement(..) if is_master => &[Code::SplitBrain, Code::ConfigMismatch],
            Self::Disagreement(..) => &[Code::ConfigMismatch],
        }
    }

    /// Returns the other party: the IP address of a router, or the MAC address of a host.
    pub fn peer(self) -> String {
        match self {
            Self::SecondMaster(from, _)
            | Self::ForeignRouter(from, ..)
            | Self::Disagreement(from, _)
            | Self::AdvertsBlocked(from, _) => from.to_string(),
            Self::Claimed(_, mac) => mac.to_string(),
        }
    }

    /// Whether this conflict with another host ends when the instance leaves MASTER.
    pub(super) fn needs_master(self) -> bool {
        matches!(self, Self::SecondMaster(..) | Self::Claimed(..) | Self::AdvertsBlocked(..))
    }

    fn timeout(self) -> Duration {
        if matches!(self, Self::Claimed(..)) { HOST_TIMEOUT } else { ROUTER_TIMEOUT }
    }
}

impl fmt::Display for Conflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SecondMaster(from, priority) => {
                write!(f, "{from} stays MASTER too, with priority {priority}")
            }
            Self::AdvertsBlocked(from, priority) => write!(
                f,
                "Split brain: {from} is also MASTER (priority {priority}), and its adverts are dropped by this host"
            ),
            Self::Claimed(address, mac) => write!(f, "{mac} claims {address} too"),
            Self::ForeignRouter(from, vrid, address) => {
                write!(f, "{from} serves {address} too, as virtual router {vrid}")
            }
            Self::Disagreement(from, difference) => {
                write!(f, "{from} has ")?;
                f.write_str(match difference {
                    Difference::Version => "another version of VRRP",
                    Difference::Authentication => "another authentication",
                    Difference::Interval => "another advertisement interval",
                    Difference::Addresses => "other virtual addresses",
                })
            }
        }
    }
}

/// A confirmed or suspected conflict.
#[derive(Clone, Copy, Debug)]
struct Entry {
    what: Conflict,
    since: Instant,
    last: Instant,
    /// How long a conflict with another host stays open after the last packet that showed it.
    timeout: Duration,
    is_confirmed: bool,
}

/// Whether a conflict has lasted long enough to be reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Confirmation {
    Pending,
    New,
    Known,
}

/// The conflicts of one instance. At most one of each kind is kept, because a sender can forge any number of
/// addresses.
#[derive(Debug, Default)]
pub(super) struct Conflicts {
    entries: Vec<Entry>,
}

impl Conflicts {
    /// Records a conflicting packet. The conflict is confirmed when it has lasted for `threshold` without a
    /// pause of that length.
    pub(super) fn record(&mut self, now: Instant, what: Conflict, threshold: Duration) -> Confirmation {
        let all = &mut self.entries;
        let matches = |entry: &&mut Entry| entry.what.code() == what.code();
        let Some(entry) = all.iter_mut().find(matches) else {
            let is_confirmed = threshold.is_zero();
            // The timeout must cover the sender's advert interval, which may exceed ten seconds.
            let timeout = what.timeout().max(threshold);
            all.push(Entry { what, since: now, last: now, timeout, is_confirmed });
            return if is_confirmed { Confirmation::New } else { Confirmation::Pending };
        };
        let pause = now.since(std::mem::replace(&mut entry.last, now));
        if entry.is_confirmed {
            return Confirmation::Known;
        }
        if pause > threshold.max(MIN_DURATION) {
            entry.since = now;
        }
        entry.what = what;
        entry.is_confirmed = now.since(entry.since) >= threshold;
        if entry.is_confirmed { Confirmation::New } else { Confirmation::Pending }
    }

    pub(super) fn has(&self, matches: impl Fn(Conflict) -> bool) -> bool {
        self.confirmed().any(|(_, conflict)| matches(conflict))
    }

    /// Returns the confirmed conflicts with their start times.
    pub(super) fn confirmed(&self) -> impl Iterator<Item = (Instant, Conflict)> {
        self.entries.iter().filter(|entry| entry.is_confirmed).map(|entry| (entry.since, entry.what))
    }

    /// Returns when the first confirmed conflict ends if no further packet arrives.
    #[inline]
    pub(super) fn ends_at(&self) -> Option<Instant> {
        self.entries.iter().filter(|entry| entry.is_confirmed).map(|entry| entry.last + entry.timeout).min()
    }

    /// Removes and returns one confirmed conflict that has ended. `is_over` decides that from its expiry time.
    pub(super) fn take(&mut self, is_over: impl Fn(Conflict, Instant) -> bool) -> Option<Conflict> {
        let has_ended = |entry: &Entry| entry.is_confirmed && is_over(entry.what, entry.last + entry.timeout);
        let index = self.entries.iter().position(has_ended)?;
        Some(self.entries.swap_remove(index).what)
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    const OTHER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 2));
    const THRESHOLD: Duration = Duration::from_secs(3);

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(milliseconds)
    }

    fn second_master() -> Conflict {
        Conflict::SecondMaster(OTHER, Priority::DEFAULT)
    }

    /// Returns the times at which a conflict is confirmed, given conflicting packets at `times`.
    fn confirmed_at(times: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let mut conflicts = Conflicts::default();
        let mut saw =
            |time: &u64| conflicts.record(at(*time), second_master(), THRESHOLD) == Confirmation::New;
        times.into_iter().filter(|time| saw(time)).collect()
    }

    #[test]
    fn only_a_lasting_conflict_is_confirmed_and_only_once() {
        assert_eq!(confirmed_at([0, 10, 20, 500]), [0_u64; 0]);
        assert_eq!(confirmed_at((0..60_000).step_by(100)), [3_000]);
        assert_eq!(confirmed_at((0..600_000).step_by(5_000)), [0_u64; 0], "with pauses");
    }

    #[test]
    fn timeout_of_a_conflict_exceeds_the_senders_interval() {
        for (pause, threshold, timeout) in [(1, 3, 10), (60, 120, 120)] {
            let mut conflicts = Conflicts::default();
            for second in (0..=threshold).step_by(pause) {
                assert_eq!(conflicts.ends_at(), None);
                conflicts.record(at(second * 1_000), second_master(), Duration::from_secs(threshold));
            }
            assert_eq!(conflicts.ends_at(), Some(at((threshold + timeout) * 1_000)));
        }
    }
}
