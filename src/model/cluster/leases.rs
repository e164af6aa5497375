//! Compares the etcd leases of the instances of a virtual router.

use super::inconsistency::Inconsistency;
use super::node_instance::NodeInstance;
use super::settings::{InstanceSettings, LeaseSettings, Node};

/// Whether two instances need the same lease to become MASTER, even while etcd is down.
pub(super) fn share_strict_lease(first: &InstanceSettings, second: &InstanceSettings) -> bool {
    first.has_strict_lease() && first.lease == second.lease
}

/// Finds the instances of one virtual router that do not use the same etcd lease as the others.
pub(super) fn compare(nodes: &[Node<'_>], members: &[NodeInstance<'_>], found: &mut Vec<Inconsistency>) {
    let first_lease = members.iter().find_map(|member| Some((member, member.instance.lease.as_ref()?)));
    let Some((leased, LeaseSettings { name: expected, .. })) = first_lease else { return };

    for &member in members {
        let node = nodes[member.node].name;
        let difference = match &member.instance.lease {
            Some(lease) if lease.name == *expected => continue,
            Some(lease) => format!("{node} has a separate lease in `{}`", lease.name),
            None => format!("{node} has none"),
        };
        let text = format!(
            "{} has a `lease` in vrrp_takeover `{expected}` and {difference}, so both can hold the VIP at once; use \
             the same vrrp_takeover block on all nodes",
            nodes[leased.node].name
        );
        found.push(Inconsistency::of_instance(
            member,
            leased.node,
            "lease-differs",
            "virtual_ipaddress",
            text,
        ));
    }
}
