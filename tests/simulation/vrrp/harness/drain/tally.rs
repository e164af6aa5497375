//! How often each effect of `drain_connections` occurs in the random comparison, and how often it is expected to.
//!
//! The numbers keep an excuse from growing unnoticed, and the benefit from shrinking.

use std::collections::BTreeMap;

/// What the keyword has changed for one connection, or what has followed one drain. `docs/guides/draining.md` and
/// `docs/dev/handover-internals.md` list the costs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
    None,
    Saved,
    ResetAtTimeLimit,
    ResetInFailure,
    ResetAfterStop,
    /// The old master accepted the connection after it had left MASTER, and its drain failed through a further event or
    /// a split brain. Without the keyword, the client would have waited for the successor.
    AcceptedByOldMaster,
    /// The VIP has moved on to a third node, which forwards only to its own predecessor.
    ResetAfterThirdMaster,
    /// After a hiccup, the successor has not forwarded for 3 s. Without the keyword, an idle client would keep the
    /// connection until a later return of the VIP.
    ResetWithoutForwarding,
    /// Two masters have drawn the client back and forth for longer than a hiccup. Their announcements, which
    /// a parting advert shifts, decide which connections break.
    ResetInSplitBrain,
    /// The connection breaks only with the keyword, but the runs had come to differ in their masters by then.
    OtherElections,
    /// The master has announced the VIPs after a drain. A network that learns addresses from IP packets needs that.
    AnnouncedAfterDrain,
    /// It has not, as when the old master was cut off and could not report the end of its drain.
    UnannouncedAfterDrain,
}

/// How many scenarios a comparison runs.
#[derive(Clone, Copy)]
pub(crate) enum Size {
    Sample,
    Soak,
}

/// The expected number of a change, for each [`Size`].
struct Expected {
    change: Change,
    in_sample: u64,
    in_soak: u64,
}

const EXPECTED: [Expected; 11] = [
    Expected { change: Change::Saved, in_sample: 590, in_soak: 14_828 },
    Expected { change: Change::ResetAtTimeLimit, in_sample: 1, in_soak: 21 },
    Expected { change: Change::ResetInFailure, in_sample: 9, in_soak: 141 },
    Expected { change: Change::ResetAfterStop, in_sample: 43, in_soak: 540 },
    Expected { change: Change::AcceptedByOldMaster, in_sample: 2, in_soak: 19 },
    Expected { change: Change::ResetAfterThirdMaster, in_sample: 2, in_soak: 24 },
    Expected { change: Change::ResetWithoutForwarding, in_sample: 0, in_soak: 22 },
    Expected { change: Change::ResetInSplitBrain, in_sample: 0, in_soak: 8 },
    Expected { change: Change::OtherElections, in_sample: 1, in_soak: 20 },
    Expected { change: Change::AnnouncedAfterDrain, in_sample: 262, in_soak: 6_294 },
    Expected { change: Change::UnannouncedAfterDrain, in_sample: 20, in_soak: 509 },
];

#[derive(Debug, Default)]
pub(super) struct Tally(BTreeMap<Change, u64>);

impl Size {
    pub(super) fn scenarios(self) -> u64 {
        match self {
            Self::Sample => 400,
            Self::Soak => 10_000,
        }
    }
}

impl Tally {
    pub(super) fn add(&mut self, changes: Vec<Change>) {
        for change in changes {
            *self.0.entry(change).or_default() += 1;
        }
    }

    /// Allows a difference of 3% and 2, because a change in the timing makes a lossy network lose other packets.
    pub(super) fn assert_is_as_expected(&self, size: Size) {
        let mut differences = Vec::new();
        for Expected { change, in_sample, in_soak } in EXPECTED {
            let expected = match size {
                Size::Sample => in_sample,
                Size::Soak => in_soak,
            };
            let found = self.0.get(&change).copied().unwrap_or_default();
            if found.abs_diff(expected) > expected * 3 / 100 + 2 {
                differences.push(format!("{change:?}: {found} instead of {expected}"));
            }
        }
        assert!(differences.is_empty(), "unexpected numbers:\n{}", differences.join("\n"));
    }
}
