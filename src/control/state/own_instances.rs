//! Collects what the verification of a move needs to know about this node's instances.

use std::collections::HashMap;

use vrrpd_proto::engine::InstanceStatus;
use vrrpd_proto::track::{ClientProbeState, PauseReason};
use vrrpd_proto::vrrp::Adverts;

use super::cache::StateCache;
use super::description::InstanceDescription;
use crate::nodes::{OwnInstance, OwnProbe, escape};

/// Returns the instances by the names in this node's report.
pub(crate) fn own_instances(cache: &StateCache) -> HashMap<String, OwnInstance> {
    let mut instances = HashMap::new();
    for (described, status) in cache.instances() {
        let outranks_master = match status.adverts {
            Adverts::From(_, priority) => Some(status.priority > priority),
            Adverts::Absent | Adverts::Unknown => None,
        };
        let instance = OwnInstance {
            admin: status.admin_override.as_ref().map(|admin| admin.state).unwrap_or_default(),
            outranks_master,
            preempts: described.preempt,
            preempts_at_once: described.preempts_at_once,
            probe: own_probe(described, status),
        };
        instances.insert(escape(&described.name), instance);
    }
    instances
}

fn own_probe(described: &InstanceDescription, status: &InstanceStatus) -> OwnProbe {
    let Some(timing) = described.client_probe else { return OwnProbe::None };
    match status.client_probe.as_ref().map(|probe| &probe.state) {
        Some(ClientProbeState::Paused(PauseReason::HoldsVip | PauseReason::NoAdverts)) => {
            OwnProbe::Usable(timing)
        }
        Some(ClientProbeState::Paused(reason)) => OwnProbe::Paused(reason.to_string()),
        _ => OwnProbe::Usable(timing),
    }
}
