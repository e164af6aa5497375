//! Finds the interface names of two nodes that cannot belong to the same links.

use std::collections::BTreeMap;
use std::net::IpAddr;

use rustc_hash::FxHashMap;
use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::IfName;

use super::Finding;
use super::peers::Peer;

/// The interfaces that two nodes use for the same VIP, or for the adverts of the same virtual router.
struct Usage<'c, 'm> {
    first: &'c Peer<'m>,
    second: &'c Peer<'m>,
    on_first: &'m IfName,
    on_second: &'m IfName,
}

/// Adds at most one finding for each pair of nodes. Nodes may name a link differently, but must do so consistently.
pub(super) fn compare(routers: &[Vec<Peer<'_>>], found: &mut Vec<(usize, Finding)>) {
    let mut by_nodes: BTreeMap<(usize, usize), Vec<Usage<'_, '_>>> = BTreeMap::new();
    for peers in routers {
        let Some(first) = peers.iter().min_by_key(|peer| peer.node) else { continue };
        for second in peers.iter().filter(|peer| peer.node != first.node) {
            add_usages(first, second, by_nodes.entry((first.node, second.node)).or_default());
        }
    }
    found.extend(by_nodes.values().filter_map(|usages| find_conflict(usages)));
}

fn add_usages<'c, 'm>(first: &'c Peer<'m>, second: &'c Peer<'m>, usages: &mut Vec<Usage<'c, 'm>>) {
    if let (Some(on_first), Some(on_second)) = (&first.instance.interface, &second.instance.interface) {
        usages.push(Usage { first, second, on_first, on_second });
    }

    let of_first: FxHashMap<IpAddr, &IfName> = vip_interfaces(first.instance).collect();
    for (vip, on_second) in vip_interfaces(second.instance) {
        if let Some(&on_first) = of_first.get(&vip) {
            usages.push(Usage { first, second, on_first, on_second });
        }
    }
}

fn vip_interfaces(instance: &VrrpInstance) -> impl Iterator<Item = (IpAddr, &IfName)> {
    let vips = instance.all_addresses();
    vips.filter_map(|vip| Some((vip.prefix.address(), vip.dev.as_ref().or(instance.interface.as_ref())?)))
}

fn find_conflict(usages: &[Usage<'_, '_>]) -> Option<(usize, Finding)> {
    let mut to_second: FxHashMap<&IfName, &IfName> = FxHashMap::default();
    let mut to_first: FxHashMap<&IfName, &IfName> = FxHashMap::default();
    for &Usage { first, second, on_first, on_second } in usages {
        let (a, b) = (first.name, second.name);
        let known_on_second = *to_second.entry(on_first).or_insert(on_second);
        let known_on_first = *to_first.entry(on_second).or_insert(on_first);

        let conflict = if known_on_second != on_second {
            format!("{b} uses both {known_on_second} and {on_second} where {a} uses {on_first}")
        } else if known_on_first != on_first {
            format!("{a} uses both {known_on_first} and {on_first} where {b} uses {on_second}")
        } else if on_first != on_second && to_second.get(on_second) == Some(&on_first) {
            format!("{on_first} and {on_second} are swapped between {a} and {b}")
        } else {
            continue;
        };

        let text = format!(
            "{conflict}, so one node has a VIP or its adverts on the wrong link; correct `interface` or `dev`"
        );
        return Some((
            second.node,
            Finding::of_instance(&second.instance.name, "interfaces-differ", "interface", text),
        ));
    }
    None
}
