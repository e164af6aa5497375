//! Finds the differences between instances that do not keep them from holding a common election.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::inconsistency::{Inconsistency, list};
use super::routers::Router;
use super::settings::{InstanceSettings, Node};
use super::{leases, split_brain};
use crate::text::seconds;
use crate::units::Version;

/// Limit on the VIPs that identify a virtual router in a message, which is repeated for each of its rivals.
const MAX_LISTED_VIPS: usize = 64;
/// Limit on the rivals that are reported for one VRID. It bounds the memory that another node's report can cost.
const MAX_RIVALS: usize = 16;

/// Reports distinct multicast virtual routers among `routers`, which all have the same VRID.
pub(super) fn shared_vrid(nodes: &[Node<'_>], routers: &[Router<'_>], found: &mut Vec<Inconsistency>) {
    let mut multicast_routers =
        routers.iter().filter(|router| router.members().iter().any(|(_, one)| one.is_multicast()));
    let Some(earliest) = multicast_routers.next() else { return };
    let Some(&(first, one)) = earliest.members().first() else { return };
    let rivals = multicast_routers.filter(|router| !router.shares_node_with(earliest));
    let vips = |instance: &InstanceSettings| {
        let listed = list(instance.vips().take(MAX_LISTED_VIPS));
        if listed.is_empty() { "no VIP".to_owned() } else { listed }
    };
    for &rival @ (node, other) in rivals.filter_map(|router| router.members().first()).take(MAX_RIVALS) {
        let text = format!(
            "VRID {} is used for {} on {} and for {} on {}, so on one LAN only one of them is MASTER; use separate \
             VRIDs, or the same VIPs",
            one.vrid,
            vips(one),
            nodes[first].name,
            vips(other),
            nodes[node].name
        );
        found.push(Inconsistency::of_instance(rival, first, "number-shared", "virtual_router_id", text));
    }
}

/// Compares each instance of a virtual router with the first.
pub(super) fn compare(nodes: &[Node<'_>], router: &Router<'_>, found: &mut Vec<Inconsistency>) {
    let Some((&(first, one), others)) = router.members().split_first() else { return };
    for &member @ (node, other) in others {
        let (a, b) = (nodes[first].name, nodes[node].name);
        let difference = |code, keyword, text| Inconsistency::of_instance(member, first, code, keyword, text);
        let are_v3 = one.version() == Version::V3 && other.version() == Version::V3;
        if are_v3 && other.advert_interval != one.advert_interval {
            let text = format!(
                "`advert_int` is {} on {a} and {} on {b}, so the failover time depends on which node is MASTER",
                seconds(one.advert_interval.duration()),
                seconds(other.advert_interval.duration())
            );
            found.push(difference("interval-differs", "advert_int", text));
        }
        if other.is_multicast()
            && let Some(address) = split_brain::shared_source(one, other)
        {
            let text = format!(
                "{a} and {b} both have `mcast_src_ip {address}`, and a node that has this address drops the other's \
                 adverts; use each node's own address"
            );
            found.push(difference("peers-one-sided", "mcast_src_ip", text));
        }
        for (keyword, noun, theirs, ours) in [
            ("virtual_ipaddress", "address", &one.addresses, &other.addresses),
            ("virtual_ipaddress_excluded", "excluded address", &one.excluded, &other.excluded),
        ] {
            let [theirs, ours] =
                [theirs, ours].map(|vips| vips.iter().copied().collect::<BTreeSet<IpAddr>>());
            for (has, lacks, missing) in [(a, b, &theirs - &ours), (b, a, &ours - &theirs)] {
                if missing.is_empty() {
                    continue;
                }
                let plural = if missing.len() == 1 { "" } else { "es" };
                let missing = list(missing);
                let text = format!(
                    "`{keyword}` lists {missing} on {has} but not on {lacks}; use the same VIPs on all nodes"
                );
                let summary = Some(format!("{has} has the {noun}{plural} {missing} and {lacks} does not"));
                found.push(Inconsistency { summary, ..difference("addresses-differ", keyword, text) });
            }
        }
    }
    leases::compare(nodes, router.members(), found);
}
