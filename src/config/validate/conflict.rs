//! Finds instances that would use the same VRID on the same link.

use std::net::IpAddr;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use vrrpd_model::config::{Transport, VrrpInstance};
use vrrpd_model::units::{Family, IfName, Vrid};

use crate::context::Context;

/// Returns the indexes of conflicting instances as `(later, earlier)`. A macvlan or ipvlan is on the same
/// link as its parent.
pub(super) fn find(instances: &[Arc<VrrpInstance>], context: &Context<'_>) -> Vec<(usize, usize)> {
    let mut links: FxHashMap<(Vrid, Family, IfName, IpAddr), usize> = FxHashMap::default();
    let mut dialogs: FxHashMap<(Vrid, Family, IpAddr, IpAddr), Vec<usize>> = FxHashMap::default();
    let mut found = Vec::new();
    for (index, instance) in instances.iter().enumerate() {
        match (&instance.transport, &instance.interface, instance.source) {
            (Transport::Multicast { group }, Some(interface), _) => {
                let link = context.host.link(interface);
                let base = link.as_ref().and_then(|link| link.base.as_ref()).unwrap_or(interface);
                let key = (instance.vrid, instance.family, base.clone(), *group);
                let earlier = *links.entry(key).or_insert(index);
                if earlier != index && link.is_some() {
                    found.push((index, earlier));
                }
            }
            (Transport::Unicast(unicast), _, Some(source)) => {
                let mut collides = None;
                for peer in &unicast.peers {
                    let known =
                        dialogs.entry((instance.vrid, instance.family, source, peer.address)).or_default();
                    let same = |other: &&usize| same_interface(instance, &instances[**other]);
                    collides = collides.or(known.iter().find(same).copied());
                    known.push(index);
                }
                found.extend(collides.map(|earlier| (index, earlier)));
            }
            (Transport::Multicast { .. }, None, _) | (Transport::Unicast(_), _, None) => {}
        }
    }
    found
}

/// Whether both instances have the same interface, or at least one has none.
fn same_interface(one: &VrrpInstance, other: &VrrpInstance) -> bool {
    one.interface.is_none() || other.interface.is_none() || one.interface == other.interface
}
