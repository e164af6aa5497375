//! Lasting conflicts with other hosts: split brain, duplicate addresses and mismatched configurations.
//!
//! Packets that merely cross on the wire are no conflict. A conflict is reported once when it has lasted, and
//! once when it ends.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::{Instant, MacAddr, Priority, Vrid};

use crate::packet::DecodeError;

/// Minimum duration of a conflict, even between nodes that advertise every 10 ms.
//=> MIN_DURATION
pub(super) const SHORTEST: Duration = Duration::from_secs(1);
/// A conflict with a router ends after this long without a conflicting packet, so that a lost packet causes
/// no alert.
//=> ROUTER_TIMEOUT
const QUIET: Duration = Duration::from_secs(10);
/// A conflict with a host ends after this long without a conflicting packet. Hosts send ARP only when they
/// need to.
//=> HOST_TIMEOUT
const QUIET_OF_HOSTS: Duration = Duration::from_secs(60);

/// A lasting conflict between an instance and another host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Conflict {
    /// Split brain: this router stays MASTER with this priority although it should yield.
    SecondMaster(IpAddr, Priority),
    /// The host with this MAC address keeps claiming this VIP.
    Claimed(IpAddr, MacAddr),
    /// This router advertises this VIP with this VRID, which differs from ours or reaches us on the wrong
    /// socket.
    ForeignRouter(IpAddr, Vrid, IpAddr),
    /// The adverts of this router do not match the instance's configuration.
    Disagreement(IpAddr, Difference),
}

/// The setting in which two routers with the same VRID differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Difference {
    /// The VRRP version.
    Version,
    /// The authentication type, password or key.
    Authentication,
    /// The advert interval. Only in VRRPv2; a VRRPv3 backup adopts the master's interval.
    Interval,
    /// The list of VIPs.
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
    //=> code
    pub fn word(self) -> &'static str {
        match self {
            Self::SecondMaster(..) => "second_master",
            Self::Claimed(..) => "address_claimed",
            Self::ForeignRouter(..) => "foreign_router",
            Self::Disagreement(..) => "disagreement",
        }
    }

    /// Returns the other party: the IP address of a router, or the MAC address of a host.
    //=> peer
    pub fn with(self) -> String {
        match self {
            Self::SecondMaster(from, _) | Self::ForeignRouter(from, ..) | Self::Disagreement(from, _) => {
                from.to_string()
            }
            Self::Claimed(_, mac) => mac.to_string(),
        }
    }

    /// Whether the conflict ends when the instance leaves MASTER.
    //=> needs_master
    pub(super) fn is_about_serving(self) -> bool {
        matches!(self, Self::SecondMaster(..) | Self::Claimed(..))
    }

    //=> timeout
    fn quiet(self) -> Duration {
        if matches!(self, Self::Claimed(..)) { QUIET_OF_HOSTS } else { QUIET }
    }
}

impl fmt::Display for Conflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SecondMaster(from, priority) => {
                write!(f, "{from} stays MASTER too, with priority {priority}")
            }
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
//=> Entry
struct Seen {
    what: Conflict,
    since: Instant,
    last: Instant,
    /// The time without conflicting packets after which the conflict ends.
    //=> timeout
    quiet: Duration,
    //=> is_confirmed
    is_certain: bool,
}

/// Whether a conflict has lasted long enough to be reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
//=> Confirmation
pub(super) enum Certainty {
    //=> Pending
    NotYet,
    //=> New
    SinceNow,
    //=> Known
    Already,
}

/// The conflicts of one instance. There is at most one of each kind, because a sender can use any address.
#[derive(Debug, Default)]
pub(super) struct Conflicts {
    //=> entries
    seen: Vec<Seen>,
}

impl Conflicts {
    /// Records a conflicting packet. The conflict is confirmed when it has lasted for `threshold` without a
    /// pause of that length.
    //=> record
    pub(super) fn saw(&mut self, now: Instant, what: Conflict, threshold: Duration) -> Certainty {
        let all = &mut self.seen;
        let matches = |seen: &&mut Seen| seen.what.word() == what.word();
        let Some(seen) = all.iter_mut().find(matches) else {
            let is_certain = threshold.is_zero();
            // A router that advertises once a minute is not gone after ten seconds.
            let quiet = what.quiet().max(threshold);
            all.push(Seen { what, since: now, last: now, quiet, is_certain });
            return if is_certain { Certainty::SinceNow } else { Certainty::NotYet };
        };
        let pause = now.since(std::mem::replace(&mut seen.last, now));
        if seen.is_certain {
            return Certainty::Already;
        }
        if pause > threshold.max(SHORTEST) {
            seen.since = now;
        }
        seen.what = what;
        seen.is_certain = now.since(seen.since) >= threshold;
        if seen.is_certain { Certainty::SinceNow } else { Certainty::NotYet }
    }

    pub(super) fn has(&self, matches: impl Fn(Conflict) -> bool) -> bool {
        self.certain().any(|(_, conflict)| matches(conflict))
    }

    /// Returns the confirmed conflicts with their start times.
    //=> confirmed
    pub(super) fn certain(&self) -> impl Iterator<Item = (Instant, Conflict)> {
        self.seen.iter().filter(|seen| seen.is_certain).map(|seen| (seen.since, seen.what))
    }

    /// Returns when the first confirmed conflict ends if no further packet arrives.
    #[inline]
    pub(super) fn ends_at(&self) -> Option<Instant> {
        self.seen.iter().filter(|seen| seen.is_certain).map(|seen| seen.last + seen.quiet).min()
    }

    /// Removes and returns one confirmed conflict for which `is_over` holds, given the conflict and its expiry time.
    pub(super) fn take(&mut self, is_over: impl Fn(Conflict, Instant) -> bool) -> Option<Conflict> {
        let at = self
            .seen
            .iter()
            .position(|seen| seen.is_certain && is_over(seen.what, seen.last + seen.quiet))?;
        Some(self.seen.swap_remove(at).what)
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    const OTHER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 2));
    //=> THRESHOLD
    const PATIENCE: Duration = Duration::from_secs(3);

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(milliseconds)
    }

    fn second_master() -> Conflict {
        Conflict::SecondMaster(OTHER, Priority::DEFAULT)
    }

    /// Returns the times at which a conflict is confirmed, given conflicting packets at `times`.
    fn certain(times: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let mut conflicts = Conflicts::default();
        let mut saw = |time: &u64| conflicts.saw(at(*time), second_master(), PATIENCE) == Certainty::SinceNow;
        times.into_iter().filter(|time| saw(time)).collect()
    }

    #[test]
    //=> only_a_lasting_conflict_is_confirmed_and_only_once
    fn what_lasts_is_one_conflict_and_a_moment_is_none() {
        assert_eq!(certain([0, 10, 20, 500]), [0_u64; 0]);
        assert_eq!(certain((0..60_000).step_by(100)), [3_000]);
        assert_eq!(certain((0..600_000).step_by(5_000)), [0_u64; 0], "with pauses");
    }

    #[test]
    //=> timeout_of_a_conflict_exceeds_the_senders_interval
    fn one_is_over_when_it_was_quiet_for_longer_than_the_other_is_between_two_words() {
        for (pause, threshold, quiet) in [(1, 3, 10), (60, 120, 120)] {
            let mut conflicts = Conflicts::default();
            for second in (0..=threshold).step_by(pause) {
                assert_eq!(conflicts.ends_at(), None);
                conflicts.saw(at(second * 1_000), second_master(), Duration::from_secs(threshold));
            }
            assert_eq!(conflicts.ends_at(), Some(at((threshold + quiet) * 1_000)));
        }
    }
}
