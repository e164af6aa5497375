//! How long a shutdown waits for each successor, and the order of its actions.

use std::cmp::Reverse;
use std::time::Duration;

use super::action::Action;
use super::group::SyncGroups;
use super::instances::InstanceTable;
use crate::vrrp::{self, Handover, Instance, InstanceId, fast_handover};

/// Returns, by slot, how long a shutdown waits for the successor. The members of a sync group wait equally long.
pub(super) fn successor_waits(instances: &InstanceTable, groups: &SyncGroups) -> Vec<Duration> {
    let own_wait = |instance: &Instance| {
        fast_handover::time_to_successor(instance.election()).min(Handover::MAX_WAIT_AT_STOP)
    };
    let mut waits: Vec<Duration> = instances.iter().map(own_wait).collect();
    for members in groups.member_lists() {
        let longest = members.iter().map(|member| waits[*member]).max().unwrap_or_default();
        for member in members {
            waits[*member] = longest;
        }
    }
    waits
}

/// Sort key for the actions of a shutdown: priority 0 adverts, then removals, then notifications.
///
/// The last instance removes its VIPs first. Removing the primary address of a subnet makes the kernel promote and re-add
/// the secondaries, which takes a second for a thousand instances.
pub(super) fn action_order(action: &Action) -> (u8, Option<Reverse<InstanceId>>) {
    match action {
        Action::Vrrp(_, vrrp::Action::Notify(_)) => (2, None),
        Action::Vrrp(id, action) if !matches!(action, vrrp::Action::Send(_)) => (1, Some(Reverse(*id))),
        Action::Drain(id, _) => (1, Some(Reverse(*id))),
        _ => (0, None),
    }
}
