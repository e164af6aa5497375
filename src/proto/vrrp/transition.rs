//! An election's last change of state. Other state machines decide by this type; [`Reason`] is its form for output.

use std::net::IpAddr;
use std::time::Duration;

use super::leave::{LeaveCause, Left, Winner};
use super::reason::Reason;
use super::state::Peer;
use super::switchover_role::{MovePurpose, SwitchoverRole};

/// A change of an instance's state, with its cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Transition {
    /// The instance is new, or has entered its first state.
    Started,
    TookOver(TakeoverKind),
    /// The instance has left MASTER, for any state.
    Left(Left),
    /// A master has removed its VIPs for its services' sake, and keeps advertising.
    Withheld(WithholdCause),
    /// The instance has entered FAULT from another state than MASTER.
    Faulted,
    Recovered,
    /// The instance has been shut down in another state than MASTER.
    Stopped,
}

/// What has made a backup MASTER.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TakeoverKind {
    /// The instance owns the address, and has just started.
    Owner,
    /// The timer of another member of the sync group has expired.
    WithGroup,
    Preemption(Peer),
    /// The master with this address has sent priority 0.
    Resignation(IpAddr),
    MasterDown {
        silence: Duration,
        last_master: Option<IpAddr>,
    },
}

/// Why a master has removed its VIPs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WithholdCause {
    Move(MovePurpose),
    /// The services are stopping for this router, which has won the election.
    Challenger(Peer),
    Services,
}

impl WithholdCause {
    /// `challenger` is the master for which the services are stopping, if any.
    pub(super) fn new(role: SwitchoverRole, challenger: Option<Peer>) -> Self {
        match (role.purpose(), challenger) {
            (Some(purpose), _) => Self::Move(purpose),
            (None, Some(challenger)) => Self::Challenger(challenger),
            (None, None) => Self::Services,
        }
    }
}

impl Transition {
    /// Returns the router to which the instance has given up its VIPs because of that router's priority.
    pub(crate) fn outranked_by(self) -> Option<Peer> {
        match self {
            Self::Left(left) => match left.cause {
                LeaveCause::Outranked(Winner { peer, .. }) | LeaveCause::LeaseRequested(peer) => Some(peer),
                LeaveCause::Shutdown
                | LeaveCause::Fault
                | LeaveCause::Maintenance
                | LeaveCause::Succeeded(_)
                | LeaveCause::Released
                | LeaveCause::Stalled(_)
                | LeaveCause::LeaseEnded
                | LeaveCause::ServicesFailed
                | LeaveCause::ResourceRemoved
                | LeaveCause::GroupResigned
                | LeaveCause::GroupLeft => None,
            },
            Self::Withheld(WithholdCause::Challenger(peer)) => Some(peer),
            Self::Withheld(WithholdCause::Move(_) | WithholdCause::Services) => None,
            Self::Started | Self::TookOver(_) | Self::Faulted | Self::Recovered | Self::Stopped => None,
        }
    }

    /// Whether the instance has replaced a master that fell silent.
    pub(crate) fn follows_silence(self) -> bool {
        matches!(self, Self::TookOver(TakeoverKind::MasterDown { last_master: Some(_), .. }))
    }

    /// Returns the reason for status output, notify scripts and the history.
    pub(super) fn reason(self) -> Reason {
        match self {
            Self::Started | Self::TookOver(TakeoverKind::Owner) => Reason::Start,
            Self::TookOver(TakeoverKind::WithGroup) => Reason::Group,
            Self::TookOver(TakeoverKind::Preemption(peer)) => Reason::Preempted(peer.address, peer.priority),
            Self::TookOver(TakeoverKind::Resignation(from)) => Reason::Release(from),
            Self::TookOver(TakeoverKind::MasterDown { silence, last_master }) => {
                Reason::MasterDown(silence, last_master)
            }
            Self::Left(left) => reason_for_leaving(left),
            Self::Withheld(WithholdCause::Move(purpose)) => reason_for_move(Some(purpose), None),
            Self::Withheld(WithholdCause::Challenger(peer)) => {
                Reason::HigherPriority(peer.address, peer.priority)
            }
            Self::Withheld(WithholdCause::Services) => Reason::Services,
            Self::Faulted => Reason::Fault,
            Self::Recovered => Reason::Recovered,
            Self::Stopped => Reason::Stop,
        }
    }
}

fn reason_for_leaving(left: Left) -> Reason {
    let purpose = left.role.purpose();
    match left.cause {
        LeaveCause::Shutdown => Reason::Stop,
        LeaveCause::Fault => Reason::Fault,
        LeaveCause::Outranked(Winner { peer, .. }) | LeaveCause::LeaseRequested(peer) => {
            Reason::HigherPriority(peer.address, peer.priority)
        }
        LeaveCause::Succeeded(master) => reason_for_move(purpose, Some(master.peer)),
        LeaveCause::Released => reason_for_move(purpose, None),
        // No operator has given a command in an automatic switchover.
        LeaveCause::Maintenance | LeaveCause::GroupLeft if purpose == Some(MovePurpose::Failover) => {
            Reason::ClientProbe(None)
        }
        LeaveCause::Maintenance => Reason::Maintenance,
        LeaveCause::GroupLeft | LeaveCause::GroupResigned => Reason::Group,
        LeaveCause::Stalled(_) => Reason::Stalled,
        LeaveCause::LeaseEnded => Reason::Lease,
        LeaveCause::ServicesFailed => Reason::Services,
        LeaveCause::ResourceRemoved => Reason::AddressRemoved,
    }
}

/// `new_master` is `None` if no router has advertised yet.
fn reason_for_move(purpose: Option<MovePurpose>, new_master: Option<Peer>) -> Reason {
    match (purpose, new_master) {
        (Some(MovePurpose::Failover), _) => Reason::ClientProbe(new_master.map(Into::into)),
        (Some(MovePurpose::Maintenance), Some(peer)) => Reason::MaintenanceMove(peer.address, peer.priority),
        (Some(MovePurpose::Maintenance), None) => Reason::Maintenance,
        (Some(MovePurpose::Switchover) | None, _) => Reason::Switchover(new_master.map(Into::into)),
    }
}
