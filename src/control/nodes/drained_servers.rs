//! Finds the real servers that `vrrpd server` has drained on only some nodes. A move of the VIP would undo such a drain.

use std::collections::HashSet;

use vrrpd_model::text::name_argument;
use vrrpd_proto::vrrp::NodeAlert;

use super::cluster::Cluster;
use super::report::DrainedServer;
use crate::api::{ClusterFinding, FindingKind};

/// Limit on the findings. A command prints all of them.
const MAX_FINDINGS: usize = 20;

/// Returns a finding for each real server that is drained on one node and not on another.
pub(super) fn findings(cluster: &Cluster<'_>) -> Vec<ClusterFinding> {
    let mut lists = Vec::new();
    for node in cluster.nodes() {
        if let Some(drained) = cluster.report(node).and_then(|report| report.drained_servers.as_ref()) {
            lists.push((node, drained));
        }
    }

    let mut findings = Vec::new();
    for &(undrained_on, own_list) in &lists {
        let mut known: HashSet<&DrainedServer> = own_list.iter().collect();
        for &(drained_on, list) in &lists {
            for server in list {
                if findings.len() < MAX_FINDINGS && known.insert(server) {
                    findings.push(finding(cluster, server, drained_on, undrained_on));
                }
            }
        }
    }
    findings
}

fn finding(
    cluster: &Cluster<'_>,
    server: &DrainedServer,
    drained_on: usize,
    undrained_on: usize,
) -> ClusterFinding {
    let DrainedServer { virtual_server, real_server } = server;
    let (drained, undrained) = (cluster.label(drained_on), cluster.label(undrained_on));
    let command = format!("vrrpd server {} {}", name_argument(virtual_server), name_argument(real_server));

    let message = format!(
        "real server {real_server} of {virtual_server} is drained on {drained} but not on {undrained}, so it gets \
         new connections while {undrained} is MASTER"
    );
    ClusterFinding {
        remedy: Some(format!("Run `{command} drain` on {undrained}, or `{command} ready` on {drained}.")),
        peer: cluster.peer([drained_on, undrained_on]),
        alert: Some(NodeAlert::ConfigDrift),
        ..ClusterFinding::new(FindingKind::ConfigDrift, format!("virtual server {virtual_server}"), message)
    }
}
