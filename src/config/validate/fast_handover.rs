//! Determines the instances to which `fast_handover` applies.

use std::sync::Arc;

use rustc_hash::FxHashSet;
use vrrpd_model::config::{SyncGroup, VrrpInstance, VrrpTakeover};

/// Extends the keyword to whole sync groups, which release their VIPs together. Disables it for instances with a
/// `vrrp_takeover`, whose services and lease must be released before another node may start.
pub(super) fn resolve(instances: &mut [Arc<VrrpInstance>], groups: &[SyncGroup], takeovers: &[VrrpTakeover]) {
    let with_keyword = instances.iter().filter(|instance| instance.fast_handover);
    let mut enabled: FxHashSet<String> = with_keyword.map(|instance| instance.name.clone()).collect();
    for group in groups {
        if group.members.iter().any(|member| enabled.contains(member)) {
            enabled.extend(group.members.iter().cloned());
        }
    }
    for member in takeovers.iter().flat_map(|takeover| &takeover.members) {
        enabled.remove(member);
    }

    for instance in instances {
        Arc::make_mut(instance).fast_handover = enabled.contains(&instance.name);
    }
}
