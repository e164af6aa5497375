//! Finds the differences between instances that do not keep them from holding a common election.

use std::net::IpAddr;

use super::inconsistency::{Inconsistency, Missing, list, missing_addresses};
use super::node_instance::NodeInstance;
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
    let mut multicast_routers = routers.iter().filter(|router| uses_multicast(router));
    let Some(earliest) = multicast_routers.next() else { return };
    let Some(&first) = earliest.members().first() else { return };

    let rivals = multicast_routers.filter(|router| !router.shares_node_with(earliest));
    for router in rivals.take(MAX_RIVALS) {
        let Some(&rival) = router.members().first() else { continue };
        let text = format!(
            "VRID {} is used for {} on {} and for {} on {}, so on one LAN only one of them is MASTER; use separate \
             VRIDs, or the same VIPs",
            first.instance.vrid,
            describe_vips(first.instance),
            nodes[first.node].name,
            describe_vips(rival.instance),
            nodes[rival.node].name
        );
        found.push(Inconsistency::of_instance(rival, first.node, "number-shared", "virtual_router_id", text));
    }
}

fn uses_multicast(router: &Router<'_>) -> bool {
    router.members().iter().any(|member| member.instance.is_multicast())
}

fn describe_vips(instance: &InstanceSettings) -> String {
    let listed = list(instance.vips().take(MAX_LISTED_VIPS));
    if listed.is_empty() { "no VIP".to_owned() } else { listed }
}

/// Compares each instance of a virtual router with the first.
pub(super) fn compare(nodes: &[Node<'_>], router: &Router<'_>, found: &mut Vec<Inconsistency>) {
    let Some((&first, others)) = router.members().split_first() else { return };
    for &second in others {
        found.extend(v3_interval(nodes, first, second));
        found.extend(multicast_source(nodes, first, second));
        compare_vips(nodes, first, second, found);
    }
    leases::compare(nodes, router.members(), found);
}

fn v3_interval(
    nodes: &[Node<'_>],
    first: NodeInstance<'_>,
    second: NodeInstance<'_>,
) -> Option<Inconsistency> {
    let are_v3 = first.instance.version() == Version::V3 && second.instance.version() == Version::V3;
    if !are_v3 || first.instance.advert_interval == second.instance.advert_interval {
        return None;
    }

    let text = format!(
        "`advert_int` is {} on {} and {} on {}, so the failover time depends on which node is MASTER",
        seconds(first.instance.advert_interval.duration()),
        nodes[first.node].name,
        seconds(second.instance.advert_interval.duration()),
        nodes[second.node].name
    );
    Some(Inconsistency::of_instance(second, first.node, "interval-differs", "advert_int", text))
}

fn multicast_source(
    nodes: &[Node<'_>],
    first: NodeInstance<'_>,
    second: NodeInstance<'_>,
) -> Option<Inconsistency> {
    if !second.instance.is_multicast() {
        return None;
    }

    let address = split_brain::shared_source(first.instance, second.instance)?;
    let text = format!(
        "{} and {} both have `mcast_src_ip {address}`, and a node that has this address drops the other's \
         adverts; use each node's own address",
        nodes[first.node].name, nodes[second.node].name
    );
    Some(Inconsistency::of_instance(second, first.node, "peers-one-sided", "mcast_src_ip", text))
}

fn compare_vips(
    nodes: &[Node<'_>],
    first: NodeInstance<'_>,
    second: NodeInstance<'_>,
    found: &mut Vec<Inconsistency>,
) {
    let a = nodes[first.node].name;
    let b = nodes[second.node].name;
    for missing in missing_addresses(a, &first.instance.addresses, b, &second.instance.addresses) {
        found.push(missing_vips(first, second, "virtual_ipaddress", "address", missing));
    }
    for missing in missing_addresses(a, &first.instance.excluded, b, &second.instance.excluded) {
        found.push(missing_vips(first, second, "virtual_ipaddress_excluded", "excluded address", missing));
    }
}

/// Reports a difference in the block `keyword` between two instances, for the second one.
fn missing_vips(
    first: NodeInstance<'_>,
    second: NodeInstance<'_>,
    keyword: &'static str,
    noun: &str,
    missing: Missing<'_, IpAddr>,
) -> Inconsistency {
    let Missing { has, lacks, addresses } = missing;
    let plural = if addresses.len() == 1 { "" } else { "es" };
    // A VIP is not lost if the other node lists it in the other block.
    let loses_vip =
        [first, second].iter().any(|member| !addresses.is_subset(&member.instance.vips().collect()));
    let vips = list(addresses);

    let text =
        format!("`{keyword}` lists {vips} on {has} but not on {lacks}; use the same VIPs on all nodes");
    Inconsistency {
        summary: Some(format!("{has} has the {noun}{plural} {vips} and {lacks} does not")),
        loses_vip,
        ..Inconsistency::of_instance(second, first.node, "addresses-differ", keyword, text)
    }
}
