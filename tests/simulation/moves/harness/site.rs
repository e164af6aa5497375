//! The faults that only clients and polls meet.

use std::collections::{BTreeMap, BTreeSet};

use vrrpd_control::nodes::NodeReport;
use vrrpd_simulate::lan::Random;

/// What happens to the polls that one node sends to another.
#[derive(Clone, Debug)]
pub(crate) enum PollFault {
    /// They time out.
    Blocked,
    /// This many per thousand time out.
    Lossy(u64),
    /// A cache answers them with this report.
    Repeated(Box<NodeReport>),
}

pub(super) enum PollResult {
    Report(Box<NodeReport>),
    Refused,
    Silent,
}

#[derive(Default)]
pub(crate) struct Site {
    /// The nodes that answer no client, although their service runs.
    pub(crate) broken: BTreeSet<usize>,
    /// The nodes whose service fails every request, also at their own address.
    pub(crate) failing: BTreeSet<usize>,
    /// The nodes whose probes fail although clients are answered.
    pub(crate) faulty_observers: BTreeSet<usize>,
    /// The faults by the polling and the polled node.
    pub(crate) polls: BTreeMap<(usize, usize), PollFault>,
}

impl Site {
    pub(super) fn answers(&self, holder: usize, observer: usize) -> bool {
        self.serves_clients(holder) && !self.faulty_observers.contains(&observer)
    }

    pub(crate) fn serves_clients(&self, node: usize) -> bool {
        !self.broken.contains(&node) && !self.failing.contains(&node)
    }

    /// Returns the result of a poll, or `None` if the poll reaches the node `to`.
    pub(super) fn intercept(&self, from: usize, to: usize, random: &mut Random) -> Option<PollResult> {
        match self.polls.get(&(from, to))? {
            PollFault::Blocked => Some(PollResult::Silent),
            PollFault::Lossy(permille) => random.chance(*permille).then_some(PollResult::Silent),
            PollFault::Repeated(report) => Some(PollResult::Report(report.clone())),
        }
    }
}
