//! Why and how an instance leaves MASTER. `Election::leave` is the only way out of that state.

use vrrpd_model::units::AdvertInterval;

use super::handover::Handover;
use super::state::Peer;
use super::switchover_role::SwitchoverRole;
use super::wait::Wait;

/// What makes a master give up its VIPs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LeaveCause {
    /// The daemon stops, or a reload removes the instance.
    Shutdown,
    /// An interface or a tracked object without a weight has failed.
    Fault,
    /// The instance may no longer be MASTER, because it is in maintenance or must abstain from the election.
    Maintenance,
    /// Another router has won the election.
    Outranked(Winner),
    /// A router has taken over in a switchover, or after the priority 0 of `fast_handover`.
    Succeeded(Winner),
    /// A switchover releases the VIPs before any router has taken over.
    Released,
    /// This host was stalled, and has been replaced. `None` if the length of the stall shows that, instead of an advert.
    Stalled(Option<Winner>),
    /// A node with a higher priority has requested the etcd lease, and cannot advertise until it has that.
    LeaseRequested(Peer),
    LeaseEnded,
    /// The services of the instance's `vrrp_takeover` block cannot run on this node.
    ServicesFailed,
    /// Another program has removed a VIP, route or rule.
    ResourceRemoved,
    /// Another member of the sync group has lost a VIP, route or rule, so the whole group resigns.
    GroupResigned,
    /// Another member of the sync group has left MASTER for any other cause.
    GroupLeft,
}

/// The router to which a master yields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Winner {
    pub(super) peer: Peer,
    pub(super) interval: AdvertInterval,
    /// Whether that router starts its services only after this node's priority 0 advert.
    pub(super) awaits_resignation: bool,
}

/// Whether a master sends priority 0 when it leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Farewell {
    Silent,
    /// It does, except during `vrrp_startup_delay`.
    Resignation,
    /// It does, on any interface that can still carry the advert.
    ResignationOnRemainingLink,
}

/// The state that follows MASTER.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NextState {
    Init,
    Fault,
    /// The instance becomes MASTER again after this wait, unless a peer does.
    Backup(Wait),
}

/// How an instance has left MASTER.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Left {
    pub(crate) cause: LeaveCause,
    /// Whether the instance sent priority 0 as it left.
    pub(crate) has_resigned: bool,
    /// Whether it had missed so many adverts that a peer may have taken over.
    pub(crate) was_stalled: bool,
    /// Whether `fast_handover` had already sent priority 0, and waited in vain for a successor.
    pub(crate) has_waited: bool,
    /// The instance's part in a command at that time.
    pub(crate) role: SwitchoverRole,
}

impl Winner {
    pub(super) fn new(peer: Peer, interval: AdvertInterval) -> Self {
        Self { peer, interval, awaits_resignation: false }
    }
}

impl LeaveCause {
    /// Returns the router whose advert has shown that it is MASTER.
    pub(super) fn winner(self) -> Option<Winner> {
        match self {
            Self::Outranked(master) | Self::Succeeded(master) => Some(master),
            Self::Stalled(master) => master,
            Self::Shutdown
            | Self::Fault
            | Self::Maintenance
            | Self::Released
            | Self::LeaseRequested(_)
            | Self::LeaseEnded
            | Self::ServicesFailed
            | Self::ResourceRemoved
            | Self::GroupResigned
            | Self::GroupLeft => None,
        }
    }

    pub(super) fn farewell(self, is_handing_over: bool, is_stalled: bool) -> Farewell {
        match self {
            // During a handover, a priority 0 advert would restart the backups' skew time.
            Self::Shutdown | Self::Fault | Self::Maintenance if is_handing_over => Farewell::Silent,
            Self::Fault | Self::Maintenance => Farewell::ResignationOnRemainingLink,

            // A peer that is MASTER already needs no priority 0.
            Self::Outranked(master) | Self::Succeeded(master) | Self::Stalled(Some(master)) => {
                if master.awaits_resignation { Farewell::Resignation } else { Farewell::Silent }
            }
            Self::Stalled(None) | Self::GroupLeft => Farewell::Silent,
            Self::LeaseEnded if is_stalled => Farewell::Silent,

            Self::Shutdown
            | Self::Released
            | Self::LeaseRequested(_)
            | Self::LeaseEnded
            | Self::ServicesFailed
            | Self::ResourceRemoved
            | Self::GroupResigned => Farewell::Resignation,
        }
    }

    /// `handover` is the `fast_handover` that was in progress.
    pub(super) fn next_state(self, handover: Option<Handover>) -> NextState {
        match self {
            Self::Shutdown => NextState::Init,
            Self::Fault => NextState::Fault,
            Self::Outranked(_) | Self::Succeeded(_) | Self::Stalled(Some(_)) => {
                let has_resigned_too = handover.is_some_and(Handover::has_successor_resigned);
                NextState::Backup(if has_resigned_too { Wait::Skew } else { Wait::MasterDown })
            }
            Self::Released => NextState::Backup(Wait::Successor),
            Self::LeaseRequested(_) => NextState::Backup(Wait::Challenger),
            Self::LeaseEnded | Self::ResourceRemoved | Self::GroupResigned => NextState::Backup(Wait::Skew),
            Self::Maintenance | Self::Stalled(None) | Self::ServicesFailed | Self::GroupLeft => {
                NextState::Backup(Wait::MasterDown)
            }
        }
    }
}
