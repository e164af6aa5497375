//! Others who do not agree with us on who serves, or on how. A word that crosses another one is no conflict: only what
//! lasts is told, once when that is certain and once when it is over.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::{Instant, MacAddr, Priority, Vrid};

use super::instance::Instance;
use super::{Action, NoticeKind, State};
use crate::packet::DecodeError;

/// What takes less time than this is a moment, also between nodes that advertise every 10 ms.
const SHORTEST: Duration = Duration::from_secs(1);
/// It must have been quiet for this long until it is over: nobody wants a mail for each lost packet.
const QUIET: Duration = Duration::from_secs(10);
/// The same for hosts, which speak when they have something to say.
const QUIET_OF_HOSTS: Duration = Duration::from_secs(60);

/// Somebody who does not agree with us.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Conflict {
    /// This router stays MASTER with that priority although ours is better.
    SecondMaster(IpAddr, Priority),
    /// The host of that link-layer address goes on to claim an address that we serve.
    Claimed(IpAddr, MacAddr),
    /// This router serves an address of ours as another virtual router, or where we do not hear it.
    ForeignRouter(IpAddr, Vrid, IpAddr),
    /// This router's adverts differ from what our configuration wants.
    Disagreement(IpAddr, Difference),
}

/// Wherein routers of one VRID may differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Difference {
    /// Version of VRRP.
    Version,
    /// Passwords, keys, or how they are used.
    Authentication,
    /// VRRPv2 only: later versions learn it.
    Interval,
    /// The virtual addresses.
    Addresses,
}

impl Difference {
    /// What a rejected advert says of the configuration of its sender, if anything: a damaged one says nothing.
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
    /// The word for programs.
    pub fn word(self) -> &'static str {
        match self {
            Self::SecondMaster(..) => "second_master",
            Self::Claimed(..) => "address_claimed",
            Self::ForeignRouter(..) => "foreign_router",
            Self::Disagreement(..) => "disagreement",
        }
    }

    /// Who it is: the address of a router, or the link-layer address of a host.
    pub fn with(self) -> String {
        match self {
            Self::SecondMaster(from, _) | Self::ForeignRouter(from, ..) | Self::Disagreement(from, _) => {
                from.to_string()
            }
            Self::Claimed(_, mac) => mac.to_string(),
        }
    }

    /// Whether it is over when we serve no longer.
    fn is_about_serving(self) -> bool {
        matches!(self, Self::SecondMaster(..) | Self::Claimed(..))
    }

    fn quiet(self) -> Duration {
        if matches!(self, Self::Claimed(..)) { QUIET_OF_HOSTS } else { QUIET }
    }
}

/// For people.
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

/// One that is, or may become one.
#[derive(Clone, Copy, Debug)]
struct Seen {
    what: Conflict,
    since: Instant,
    last: Instant,
    /// How long a silence ends it.
    quiet: Duration,
    is_certain: bool,
}

/// How sure it is that somebody does not agree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Certainty {
    NotYet,
    SinceNow,
    Already,
}

/// The conflicts of one instance, at most one of each kind: a sender may have any address.
#[derive(Debug, Default)]
pub(super) struct Conflicts {
    seen: Vec<Seen>,
}

impl Conflicts {
    /// Somebody disagrees `now`; it counts when it has gone on for `patience`, without a pause of that length.
    fn saw(&mut self, now: Instant, what: Conflict, patience: Duration) -> Certainty {
        let all = &mut self.seen;
        let is_it = |seen: &&mut Seen| seen.what.word() == what.word();
        let Some(seen) = all.iter_mut().find(is_it) else {
            let is_certain = patience.is_zero();
            // Who advertises once a minute is not gone after ten seconds.
            let quiet = what.quiet().max(patience);
            all.push(Seen { what, since: now, last: now, quiet, is_certain });
            return if is_certain { Certainty::SinceNow } else { Certainty::NotYet };
        };
        let pause = now.since(std::mem::replace(&mut seen.last, now));
        if seen.is_certain {
            return Certainty::Already;
        }
        if pause > patience.max(SHORTEST) {
            seen.since = now;
        }
        seen.what = what;
        seen.is_certain = now.since(seen.since) >= patience;
        if seen.is_certain { Certainty::SinceNow } else { Certainty::NotYet }
    }

    fn has(&self, is_it: impl Fn(Conflict) -> bool) -> bool {
        self.certain().any(|(_, conflict)| is_it(conflict))
    }

    /// Those that count, with their beginnings.
    pub(super) fn certain(&self) -> impl Iterator<Item = (Instant, Conflict)> {
        self.seen.iter().filter(|seen| seen.is_certain).map(|seen| (seen.since, seen.what))
    }

    /// When to look whether one is over.
    #[inline]
    fn ends_at(&self) -> Option<Instant> {
        self.seen.iter().filter(|seen| seen.is_certain).map(|seen| seen.last + seen.quiet).min()
    }

    /// Takes out one that is over.
    fn take(&mut self, is_over: impl Fn(&Seen) -> bool) -> Option<Conflict> {
        let at = self.seen.iter().position(is_over)?;
        Some(self.seen.swap_remove(at).what)
    }
}

impl Instance {
    /// The conflicts of the moment, each with its beginning.
    pub fn conflicts(&self) -> impl Iterator<Item = (Instant, Conflict)> {
        self.conflicts.certain()
    }

    /// When to call [`Self::due`] for them, beside its own deadline.
    #[inline]
    pub fn conflicts_end_at(&self) -> Option<Instant> {
        self.conflicts.ends_at()
    }

    /// Another router says what cannot be agreed with; answers whether that has lasted.
    pub(super) fn disagrees(&mut self, now: Instant, what: Conflict, out: &mut Vec<Action>) -> bool {
        let patience = self.patience().max(SHORTEST);
        self.contest(now, what, patience, out)
    }

    /// A host claims an address that we serve, and `insists` when it has not stopped for long. Of a second master that is
    /// known already nothing more need be said.
    pub(super) fn is_claimed(&mut self, now: Instant, what: Conflict, insists: bool, out: &mut Vec<Action>) {
        let is_known = self.conflicts.has(|known| known.word() == what.word());
        let has_second_master = self.conflicts.has(|known| matches!(known, Conflict::SecondMaster(..)));
        if is_known || (insists && !has_second_master) {
            self.contest(now, what, Duration::ZERO, out);
        }
    }

    /// Another virtual router, or one that must not be heard, has this address of ours.
    pub fn is_shared(
        &mut self,
        now: Instant,
        from: IpAddr,
        vrid: Vrid,
        address: IpAddr,
        out: &mut Vec<Action>,
    ) {
        self.disagrees(now, Conflict::ForeignRouter(from, vrid, address), out);
    }

    fn contest(&mut self, now: Instant, what: Conflict, patience: Duration, out: &mut Vec<Action>) -> bool {
        if matches!(self.state(), State::Init | State::Fault) {
            // Another one serves by right.
            return false;
        }
        let certainty = self.conflicts.saw(now, what, patience);
        if certainty == Certainty::SinceNow {
            self.notify(NoticeKind::Conflict { what, state: self.known_state(), is_over: false }, out);
        }
        certainty != Certainty::NotYet
    }

    /// Forgets those that nobody has heard of for long.
    pub(super) fn end_old_conflicts(&mut self, now: Instant, out: &mut Vec<Action>) {
        self.end_conflicts(|seen| now >= seen.last + seen.quiet, out);
    }

    /// We serve no longer: nobody else is one too many.
    pub(super) fn end_conflicts_of_master(&mut self, out: &mut Vec<Action>) {
        self.end_conflicts(|seen| seen.what.is_about_serving(), out);
    }

    /// We take part no longer.
    pub(super) fn end_all_conflicts(&mut self, out: &mut Vec<Action>) {
        self.end_conflicts(|_| true, out);
    }

    fn end_conflicts(&mut self, is_over: impl Fn(&Seen) -> bool, out: &mut Vec<Action>) {
        while let Some(what) = self.conflicts.take(|seen| seen.is_certain && is_over(seen)) {
            self.notify(NoticeKind::Conflict { what, state: self.known_state(), is_over: true }, out);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::super::instance::test_settings;
    use super::*;

    const OTHER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 2));
    const PATIENCE: Duration = Duration::from_secs(3);

    fn at(milliseconds: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(milliseconds)
    }

    fn second_master() -> Conflict {
        Conflict::SecondMaster(OTHER, Priority::DEFAULT)
    }

    /// When it becomes certain, if somebody disagrees at these times.
    fn certain(times: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let mut conflicts = Conflicts::default();
        let mut saw = |time: &u64| conflicts.saw(at(*time), second_master(), PATIENCE) == Certainty::SinceNow;
        times.into_iter().filter(|time| saw(time)).collect()
    }

    #[test]
    fn what_lasts_is_one_conflict_and_a_moment_is_none() {
        assert_eq!(certain([0, 10, 20, 500]), [0_u64; 0]);
        assert_eq!(certain((0..60_000).step_by(100)), [3_000]);
        assert_eq!(certain((0..600_000).step_by(5_000)), [0_u64; 0], "with pauses");
    }

    #[test]
    fn one_is_over_when_it_was_quiet_for_longer_than_the_other_is_between_two_words() {
        for (pause, patience, quiet) in [(1, 3, 10), (60, 120, 120)] {
            let mut conflicts = Conflicts::default();
            for second in (0..=patience).step_by(pause) {
                assert_eq!(conflicts.ends_at(), None);
                conflicts.saw(at(second * 1_000), second_master(), Duration::from_secs(patience));
            }
            assert_eq!(conflicts.ends_at(), Some(at((patience + quiet) * 1_000)));
        }
    }

    #[test]
    fn who_takes_part_no_longer_has_no_conflicts() {
        let mut instance = Instance::new(Arc::new(test_settings()), Instant::ZERO);
        let mut out = Vec::new();
        for time in (0..10_000).step_by(100) {
            assert!(
                !instance.disagrees(at(time), second_master(), &mut out),
                "in INIT others serve by right"
            );
        }
        assert_eq!((instance.conflicts().count(), out.len()), (0, 0));
    }
}
