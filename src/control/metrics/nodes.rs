//! The metrics of the nodes in the `nodes` line. Label values come from this node's configuration, so a peer cannot add series.

use std::collections::HashSet;

use super::exposition::Exposition;
use crate::api::ClusterStatus;

pub(super) fn write(out: &mut Exposition, cluster: &ClusterStatus) {
    let peers = || cluster.nodes.iter().filter(|node| !node.is_self);
    let mut family = out.gauge("vrrpd_node_reachable", "Whether the other node replied to the last poll.");
    for node in peers() {
        family.sample(&[("node", &node.address.to_string())], u8::from(node.unknown.is_none()));
    }
    let help = "Unix time of the other node's last valid reply.";
    let mut family = out.gauge("vrrpd_node_last_seen_timestamp_seconds", help);
    for node in peers() {
        if let Some(at) = node.last_seen {
            family.sample(&[("node", &node.address.to_string())], at.0.timestamp());
        }
    }
    let own = cluster.nodes.iter().filter(|node| node.is_self).flat_map(|node| &node.instances);
    let own: HashSet<&str> = own.map(|instance| instance.name.as_str()).collect();
    let mut family =
        out.gauge("vrrpd_instance_standbys", "Number of nodes that could take over from the MASTER.");
    for instance in cluster.instances.iter().filter(|instance| own.contains(instance.name.as_str())) {
        family.sample(&[("name", &instance.name)], instance.standbys);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_support::cluster::{hostile, unknown_node};

    #[test]
    fn nodes_are_labeled_by_address_and_a_peer_adds_no_series() {
        let mut cluster = hostile();
        cluster.nodes.push(unknown_node());
        let mut out = Exposition::default();
        write(&mut out, &cluster);
        let text = out.into_text();
        assert_eq!(
            text.lines().filter(|line| !line.starts_with('#')).collect::<Vec<_>>(),
            [
                "vrrpd_node_reachable{node=\"192.0.2.2:9165\"} 1",
                "vrrpd_node_reachable{node=\"192.0.2.3:9165\"} 0",
                "vrrpd_node_last_seen_timestamp_seconds{node=\"192.0.2.2:9165\"} 1799999998",
                "vrrpd_instance_standbys{name=\"web\"} 0",
                "vrrpd_instance_standbys{name=\"db\"} 1",
            ]
        );
    }
}
