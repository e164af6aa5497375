//! Decides whether a master that has released its VIPs drains its connections or resets them.

use vrrpd_model::units::Instant;

use super::grace::Health;
use crate::vrrp::{Election, Handover, Reason, State, SwitchoverRole};

/// The state of a master just before an event, which the election forgets when it leaves MASTER.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tenure {
    was_stalled: bool,
    handover: Option<Handover>,
}

/// The condition of an instance and its sync group when it leaves MASTER.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Condition {
    /// Whether a tracked object lowers the priority of any member, even if it is recovering.
    is_degraded: bool,
    health: Health,
}

/// What happens to the connections of a former master.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Departure {
    /// Another node is MASTER already.
    Drain,
    /// The instance has sent priority 0. It drains, but resets its connections if no successor advertises.
    /// `has_waited` is set if `fast_handover` has already waited as long as a shutdown allows.
    DrainIfSucceeded {
        has_waited: bool,
    },
    /// The instance has failed or was stalled. It drains if it is healthy at the end of the grace period.
    Grace(Health),
    Reset,
}

impl Condition {
    pub(crate) fn add_member(&mut self, has_penalty: bool, health: Health) {
        self.is_degraded |= has_penalty;
        self.health = self.health.max(health);
    }
}

impl Tenure {
    /// Returns `None` unless the instance is MASTER.
    pub(crate) fn of(election: &Election, now: Instant) -> Option<Self> {
        let tenure = Self { was_stalled: election.is_stalled(now), handover: election.handover() };
        election.is_master().then_some(tenure)
    }

    /// Classifies the event that has made `election` leave MASTER. `has_resigned` is set if it has sent priority 0 in
    /// that event.
    pub(crate) fn departure(
        self,
        election: &Election,
        has_resigned: bool,
        condition: Condition,
    ) -> Departure {
        if self.is_final(election, has_resigned) {
            return Departure::Reset;
        }
        if self.has_failed(election, condition) {
            let health = condition.health;
            return if health == Health::Lost { Departure::Reset } else { Departure::Grace(health) };
        }

        let has_waited = self.handover.is_some_and(|handover| !handover.is_overlapping());
        if has_resigned || has_waited { Departure::DrainIfSucceeded { has_waited } } else { Departure::Drain }
    }

    /// Whether the connections cannot continue, or the operator does not want them to.
    fn is_final(self, election: &Election, has_resigned: bool) -> bool {
        match (election.reason(), election.switchover_role()) {
            // A successor of a stalled master would not learn that it drains.
            (Reason::Stop, _) => self.was_stalled,
            (Reason::AddressRemoved | Reason::Services | Reason::Lease, _) => true,
            // Another member of the sync group has lost a VIP or a route.
            (Reason::Group, _) if has_resigned => true,
            (_, SwitchoverRole::Leaving { is_release, .. }) => is_release,
            // `maintenance on --force --release` takes effect without a switchover.
            (Reason::Maintenance, _) => true,
            _ => false,
        }
    }

    fn has_failed(self, election: &Election, condition: Condition) -> bool {
        if self.was_stalled || election.reason() == Reason::Stalled || election.state() == State::Fault {
            return true;
        }
        let is_commanded = election.reason() == Reason::Stop
            || matches!(election.switchover_role(), SwitchoverRole::Leaving { .. });
        condition.is_degraded && !is_commanded
    }
}
