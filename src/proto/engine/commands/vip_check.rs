//! Checks by its adverts that the peer that takes over in a switchover has all VIPs of this node.

use std::net::IpAddr;

use vrrpd_model::units::{Instant, Priority};

use super::message::IncompletePeer;
use super::view::ElectionGroup;
use crate::vrrp::{Instance, Peer, State, SwitchoverRole};

/// The check for one switchover.
#[derive(Debug)]
pub(super) struct VipCheck {
    /// This node's priority before the switchover.
    own_priority: Priority,
    /// Set while a peer has taken over only some members of the sync group: when the others count as missing there.
    deadline: Option<Instant>,
}

impl VipCheck {
    pub(super) fn new(group: ElectionGroup<'_>) -> Self {
        Self { own_priority: group.priority(), deadline: None }
    }

    pub(super) fn own_priority(&self) -> Priority {
        self.own_priority
    }

    /// Returns until when the switchover must wait for the adverts of further members, if it must.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Returns the peer that is taking over, once it is known to lack a VIP.
    pub(super) fn examine(&mut self, now: Instant, group: ElectionGroup<'_>) -> Option<IncompletePeer> {
        for instance in group.instances().filter(|instance| group.needs_all_vips(instance)) {
            if let Some(Peer { address, priority }) = successor(instance)
                && !instance.unlisted_vips().is_empty()
            {
                return Some(IncompletePeer {
                    address,
                    priority,
                    missing: instance.unlisted_vips().to_vec(),
                });
            }
        }

        let missing = vips_without_master(group);
        let Some((address, priority)) = group.current_master().filter(|_| !missing.is_empty()) else {
            self.deadline = None;
            return None;
        };

        // A peer on which the members are in no sync group takes them over one by one.
        let deadline = *self.deadline.get_or_insert(now + group.election_timeout());
        (now >= deadline).then_some(IncompletePeer { address, priority, missing })
    }
}

/// Returns the peer that has advertised as the next master of `instance`.
fn successor(instance: &Instance) -> Option<Peer> {
    match instance.election().switchover_role() {
        SwitchoverRole::Refused(address, priority) => Some(Peer { address, priority }),
        _ => instance.election().backup().active_master(),
    }
}

/// Returns the VIPs of the sync group members that have left MASTER, and for which no peer has advertised.
fn vips_without_master(group: ElectionGroup<'_>) -> Vec<IpAddr> {
    let mut vips = Vec::new();
    if group.allows_other_groups() {
        return vips;
    }

    for instance in group.instances() {
        if instance.state() == State::Backup && !instance.election().backup().follows_a_master() {
            vips.extend(instance.settings().all_addresses().map(|vip| vip.prefix.address()));
        }
    }
    vips
}
