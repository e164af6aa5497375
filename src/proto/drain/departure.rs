//! Decides whether a master that has released its VIPs drains its connections or resets them.

use vrrpd_model::units::Instant;

use crate::vrrp::{Election, Handover, Reason, State, SwitchoverRole};

/// The state of a master just before an event, which the election forgets when it leaves MASTER.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tenure {
    was_stalled: bool,
    handover: Option<Handover>,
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
    Reset,
}

impl Tenure {
    /// Returns `None` unless the instance is MASTER.
    pub(crate) fn of(election: &Election, now: Instant) -> Option<Self> {
        let tenure = Self { was_stalled: election.is_stalled(now), handover: election.handover() };
        election.is_master().then_some(tenure)
    }

    /// Classifies the event that has made `election` leave MASTER. `has_resigned` is set if it has sent priority 0 in
    /// that event, and `is_degraded` if a tracked object lowers its priority or that of its sync group.
    pub(crate) fn departure(self, election: &Election, has_resigned: bool, is_degraded: bool) -> Departure {
        if self.was_stalled || election.state() == State::Fault {
            return Departure::Reset;
        }

        let is_planned = match (election.reason(), election.switchover_role()) {
            (Reason::Stop, _) => true,
            (Reason::AddressRemoved | Reason::Stalled | Reason::Services | Reason::Lease, _) => false,
            // Another member of the sync group has lost a VIP or a route.
            (Reason::Group, _) if has_resigned => false,
            (_, SwitchoverRole::Leaving { is_release, .. }) => !is_release,
            // `maintenance on --force --release` takes effect without a switchover.
            (Reason::Maintenance, _) => false,
            _ => !is_degraded,
        };
        let has_waited = self.handover.is_some_and(|handover| !handover.is_overlapping());
        if !is_planned {
            Departure::Reset
        } else if has_resigned || has_waited {
            Departure::DrainIfSucceeded { has_waited }
        } else {
            Departure::Drain
        }
    }
}
