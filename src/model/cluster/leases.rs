//! Compares the etcd leases of the instances of a virtual router.

use super::inconsistency::Inconsistency;
use super::routers::NodeInstance;
use super::settings::{InstanceSettings, Node};

/// Whether two instances need the same lease to become MASTER, even while etcd is down.
pub(super) fn share_strict_lease(one: &InstanceSettings, other: &InstanceSettings) -> bool {
    one.lease.as_ref().is_some_and(|lease| lease.is_strict) && one.lease == other.lease
}

/// Finds the instances of one virtual router that do not use the same etcd lease as the others.
pub(super) fn compare(nodes: &[Node<'_>], members: &[NodeInstance<'_>], found: &mut Vec<Inconsistency>) {
    let leased = members.iter().find_map(|(node, one)| Some((*node, &one.lease.as_ref()?.name)));
    let Some((other, expected)) = leased else { return };
    for &member @ (node, instance) in members {
        let difference = match &instance.lease {
            Some(lease) if lease.name == *expected => continue,
            Some(lease) => format!("{} has a separate lease in `{}`", nodes[node].name, lease.name),
            None => format!("{} has none", nodes[node].name),
        };
        let text = format!(
            "{} has a `lease` in vrrp_takeover `{expected}` and {difference}, so both can hold the VIP at once; use \
             the same vrrp_takeover block on all nodes",
            nodes[other].name
        );
        found.push(Inconsistency::of_instance(member, other, "lease-differs", "virtual_ipaddress", text));
    }
}
