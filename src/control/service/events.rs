//! The events that the control process announces on D-Bus and by SNMP.

use vrrpd_proto::balancer::ServerTransition;
use vrrpd_proto::vrrp::{RejectedAdvert, State};

use crate::state::{Identity, InstanceDescription, InstanceTransition, StateCache};

/// An event that is announced by a `VrrpStatusChange` signal.
#[derive(Clone, Copy, Debug)]
pub(crate) enum InstanceEvent {
    /// The instance entered this state.
    Entered(Identity, State),
    /// A reload removed the instance. `reports_deleted` is set if it has `notify_deleted`.
    Removed { identity: Identity, reports_deleted: bool },
}

/// An event that may cause SNMP traps.
#[derive(Clone, Debug)]
pub(crate) enum TrapEvent {
    /// An instance changed its VRRP state. The string names its sync group if all members have now reached
    /// that state.
    Changed(InstanceTransition, Option<String>),
    /// A reload removed this instance.
    Removed(Box<InstanceDescription>),
    /// A real server or a quorum went up or down.
    ServerChanged(ServerTransition),
    /// A VRRP packet was rejected.
    Rejected(RejectedAdvert),
    /// The daemon has stopped its instances.
    InstancesStopped,
    /// The daemon has removed its virtual servers at shutdown. Their last status is still cached.
    ServersStopped,
}

/// Returns the instance's sync group if all its members have now entered the same state.
pub(super) fn group_changed(cache: &StateCache, transition: &InstanceTransition) -> Option<String> {
    let instances = &cache.description().instances;
    let group = cache.instance_of(transition)?.1.group.as_ref()?;
    // Members change state in configuration order, so a search from the end finds an unchanged member
    // soonest.
    let mut members = instances.iter().rev().filter(|instance| instance.group.as_ref() == Some(group));
    let has_changed =
        |name: &str| cache.last_change(name).is_some_and(|last| last.to == transition.state.into());
    members.all(|instance| has_changed(&instance.name)).then(|| group.clone())
}
