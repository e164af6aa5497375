//! Decides whether a node that has left MASTER drains its connections or resets them.

use std::time::Duration;

use super::health::Health;
use crate::vrrp::{Election, Handover, LeaveCause, Left, MovePurpose, SwitchoverRole};

/// How long after the end of the longest skew time the first advert of a busy successor may arrive.
const SUCCESSOR_DELAY: Duration = Duration::from_millis(250);

/// What happens to the connections of an old master.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Departure {
    Drain(DrainStart),
    /// The connections cannot continue, or the operator does not want them to.
    Reset,
}

/// The situation in which a drain begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DrainStart {
    /// A command has moved the VIPs.
    Commanded(Successor),
    /// A healthy node has lost an election, or a client probe has made it switch over.
    Preempted(Successor),
    /// The instance has failed or was stalled, and may take the VIPs back.
    Failed { health: Health, has_successor: bool },
}

/// How far another node has replaced a healthy master.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Successor {
    Present,
    /// The instance has sent priority 0. The connections are reset unless a successor advertises within this time.
    DueWithin(Duration),
}

/// The condition of an instance's election group when the instance leaves MASTER.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct GroupCondition {
    /// Whether a tracked object lowers the priority of any member, even if it is recovering.
    is_degraded: bool,
    /// That of the worst member.
    health: Health,
    /// A successor takes over all members together, after the longest of their skew times.
    successor_wait: Duration,
}

/// How a [`LeaveCause`] bears on the connections.
enum Outlook {
    /// They cannot continue, or the operator does not want them to.
    Reset,
    /// The node has failed, but may recover.
    Failure,
    /// A command has moved the VIPs. The service may have closed its listening socket on purpose, so a failing check
    /// means nothing.
    Command,
    /// The node has lost an election, or has switched over by itself. That is a failure if a tracked object has lowered its priority.
    Election,
}

impl GroupCondition {
    pub(crate) fn new(health: Health) -> Self {
        Self { health, ..Self::default() }
    }

    pub(crate) fn add_member(&mut self, member: &Election, has_penalty: bool) {
        self.is_degraded |= has_penalty;
        self.successor_wait = self.successor_wait.max(member.successor_wait());
    }
}

impl Departure {
    /// `has_successor` is set if the instance now follows another master.
    pub(crate) fn after(left: Left, group: GroupCondition, has_successor: bool) -> Self {
        let start = match outlook(left) {
            Outlook::Reset => return Self::Reset,
            Outlook::Command if !left.was_stalled => DrainStart::Commanded(successor(left, group)),
            Outlook::Election if !left.was_stalled && !group.is_degraded => {
                DrainStart::Preempted(successor(left, group))
            }
            Outlook::Failure | Outlook::Command | Outlook::Election => {
                if group.health == Health::Lost {
                    return Self::Reset;
                }
                DrainStart::Failed { health: group.health, has_successor }
            }
        };
        Self::Drain(start)
    }
}

fn successor(left: Left, group: GroupCondition) -> Successor {
    if left.has_waited {
        // `fast_handover` has already waited as long as a shutdown allows.
        Successor::DueWithin(
            group.successor_wait.saturating_sub(Handover::MAX_WAIT_AT_STOP) + SUCCESSOR_DELAY,
        )
    } else if left.has_resigned {
        Successor::DueWithin(group.successor_wait + SUCCESSOR_DELAY)
    } else {
        Successor::Present
    }
}

fn outlook(left: Left) -> Outlook {
    let is_moving = matches!(left.role, SwitchoverRole::Leaving { .. });
    let is_automatic = left.role.purpose() == Some(MovePurpose::Failover);
    let is_release = matches!(left.role, SwitchoverRole::Leaving { is_release: true, .. });

    match left.cause {
        // The successor of a stalled master would not learn that it drains.
        LeaveCause::Shutdown if left.was_stalled => Outlook::Reset,
        LeaveCause::Shutdown => Outlook::Command,

        LeaveCause::ResourceRemoved | LeaveCause::ServicesFailed | LeaveCause::LeaseEnded => Outlook::Reset,
        LeaveCause::GroupResigned if left.has_resigned => Outlook::Reset,

        LeaveCause::Fault | LeaveCause::Stalled(_) if is_release => Outlook::Reset,
        LeaveCause::Fault | LeaveCause::Stalled(_) => Outlook::Failure,

        // Without a switchover, as in `maintenance on --force --release`, no successor is prepared.
        LeaveCause::Maintenance if !is_moving => Outlook::Reset,

        LeaveCause::Maintenance
        | LeaveCause::Outranked(_)
        | LeaveCause::Succeeded(_)
        | LeaveCause::Released
        | LeaveCause::LeaseRequested(_)
        | LeaveCause::GroupResigned
        | LeaveCause::GroupLeft => {
            if is_release {
                Outlook::Reset
            } else if is_moving && !is_automatic {
                Outlook::Command
            } else {
                Outlook::Election
            }
        }
    }
}

/// Whether a failure of a tracked object, which could turn out to be a hiccup, may have made the instance leave MASTER.
pub(crate) fn may_follow_failure(left: Left) -> bool {
    match left.cause {
        LeaveCause::Fault
        | LeaveCause::Outranked(_)
        | LeaveCause::LeaseRequested(_)
        | LeaveCause::GroupResigned => true,
        LeaveCause::GroupLeft => left.role.purpose() != Some(MovePurpose::Failover),
        LeaveCause::Shutdown
        | LeaveCause::Maintenance
        | LeaveCause::Succeeded(_)
        | LeaveCause::Released
        | LeaveCause::Stalled(_)
        | LeaveCause::LeaseEnded
        | LeaveCause::ServicesFailed
        | LeaveCause::ResourceRemoved => false,
    }
}
