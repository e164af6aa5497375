//! Collects what the verification of a move needs to know about this node's instances.

use std::collections::HashMap;

use vrrpd_proto::engine::InstanceStatus;
use vrrpd_proto::track::ClientProbeState;
use vrrpd_proto::vrrp::AdvertStatus;

use super::cache::StateCache;
use super::description::InstanceDescription;
use crate::api::{Drain, DrainRole};
use crate::nodes::{OwnInstance, OwnProbe, escape};

/// Returns the instances by the names in this node's report.
pub(super) fn own_instances(cache: &StateCache) -> HashMap<String, OwnInstance> {
    let mut instances = HashMap::new();
    for (described, status) in cache.instances() {
        let unserving = status.admin_override.as_ref().filter(|admin| admin.is_unserving());
        let own_priority = if unserving.is_some() { described.priority } else { status.priority.get() };
        let outranks_master = match status.adverts {
            AdvertStatus::From(_, priority) => Some(own_priority > priority.get()),
            AdvertStatus::Absent | AdvertStatus::Unknown => None,
        };
        let drain = status.drain.as_ref().map(|drain| Drain::of(**drain, cache.clock()));
        let instance = OwnInstance {
            admin: status.admin_override.as_ref().map(|admin| admin.state).unwrap_or_default(),
            is_unserving: unserving.is_some(),
            awaits_own_test: unserving.is_some_and(|admin| admin.info.own_test_failed),
            outranks_master,
            preempts_at_once: described.preempts_at_once,
            has_master_scripts: described.has_master_scripts,
            is_draining: drain.is_some_and(|drain| drain.role == DrainRole::Draining),
            probe: own_probe(described, status),
            has_failover: described.has_failover,
            is_master_unheard: status.is_master_unheard && outranks_master.is_none(),
        };
        instances.insert(escape(&described.name), instance);
    }
    instances
}

fn own_probe(described: &InstanceDescription, status: &InstanceStatus) -> OwnProbe {
    let Some(timing) = described.client_probe else { return OwnProbe::None };
    match status.client_probe.as_ref().map(|probe| &probe.state) {
        Some(ClientProbeState::Paused(reason)) if !reason.awaits_master() => {
            OwnProbe::Paused(reason.to_string())
        }
        _ => OwnProbe::Usable(timing),
    }
}
