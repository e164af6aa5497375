//! Resolves static addresses, routes and rules, and their track groups.

use std::sync::Arc;

use vrrpd_model::config::{Statics, TrackInterface, VrrpInstance};
use vrrpd_model::units::{IfName, Weight};

use crate::draft::{StaticsDraft, TrackGroupDraft};

/// Builds the static entries. The members of an entry's `track_group` start tracking the entry's interface.
pub(super) fn complete(
    draft: StaticsDraft,
    groups: &[TrackGroupDraft],
    instances: &mut [Arc<VrrpInstance>],
) -> Statics {
    let StaticsDraft { addresses, routes, rules, tracked_interfaces } = draft;
    for (name, dev) in &tracked_interfaces {
        let members = groups.iter().filter(|group| group.name == *name).flat_map(|group| &group.members);
        for member in members {
            for instance in instances.iter_mut().filter(|instance| instance.name == member.value) {
                require_interface(Arc::make_mut(instance), dev);
            }
        }
    }
    Statics { addresses, routes, rules }
}

/// Makes the instance enter FAULT while `dev` is down, unless it already does.
fn require_interface(instance: &mut VrrpInstance, dev: &IfName) {
    let needs =
        |tracked: &TrackInterface| tracked.name == *dev && tracked.weight.is_fault() && !tracked.reverse;
    let own = instance.interface.as_ref() == Some(dev) && !instance.dont_track_primary;
    if !own && !instance.track_interfaces.iter().any(needs) {
        let tracked = TrackInterface { name: dev.clone(), weight: Weight::FAULT, reverse: false };
        instance.track_interfaces.push(tracked);
    }
}
