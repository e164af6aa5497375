//! The JSON types of `/v1/nodes`: every node of the `nodes` line, the state of its instances, and what is wrong.

use std::collections::HashMap;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::common::Timestamp;
use super::finding::ClusterFinding;
use super::states::InstanceState;
use super::verdict::Verdict;
use super::vip::VipStatus;

/// All nodes, as this node last saw them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterStatus {
    /// Version of the JSON schema.
    pub schema: u8,
    /// The severity of the worst finding.
    pub verdict: Verdict,
    /// One verdict for each virtual router in `instances`.
    #[serde(default)]
    pub vips: Vec<VipStatus>,
    /// The nodes in the order of the `nodes` line.
    pub nodes: Vec<ClusterNode>,
    /// The virtual routers of all nodes, starting with this node's.
    pub instances: Vec<ClusterInstance>,
    /// The findings, most severe first.
    pub findings: Vec<ClusterFinding>,
    /// How many findings and instances of other nodes were left out to limit the size of the reply.
    #[serde(default)]
    pub omitted: usize,
}

/// One node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterNode {
    /// The node's `router_id` or host name, or `None` if it has never replied.
    pub name: Option<String>,
    /// The node's entry in the `nodes` line of the local configuration.
    pub address: SocketAddr,
    /// Whether this is the node that answered the request.
    #[serde(rename = "self")]
    pub is_self: bool,
    /// The node's version of vrrpd, or `None` if it is not known.
    pub version: Option<String>,
    /// When the last valid reply arrived. `None` for this node, and for a node that has never replied.
    pub last_seen: Option<Timestamp>,
    /// Set while the node gives no valid reply to polls. `instances` is then empty.
    pub unknown: Option<UnknownNode>,
    /// The state of each virtual router that the node runs.
    pub instances: Vec<NodeInstance>,
}

/// Why the state of a node is not known.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnknownNode {
    /// Why the last poll gave no valid reply.
    pub reason: String,
    /// When the node's state became unknown.
    pub since: Timestamp,
}

/// The state of a virtual router on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeInstance {
    /// The name of the virtual router in the top-level `instances`. The node's own configuration may use another name.
    pub name: String,
    /// The VRRP state.
    pub state: InstanceState,
    /// The effective priority.
    pub priority: u8,
    /// Whether the instance is in maintenance.
    pub maintenance: bool,
    /// What the instance is waiting for in a takeover, such as `service db to start`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
}

/// A virtual router that one or more nodes run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterInstance {
    /// The instance name, which is unique within the reply.
    pub name: String,
    /// The number of nodes that could take over from the master.
    pub standbys: usize,
}

impl ClusterStatus {
    /// Returns the first `limit` findings of each kind, so that hundreds of one kind cannot hide a different one.
    pub(crate) fn listed_findings(&self, limit: usize) -> Vec<&ClusterFinding> {
        let mut counts = HashMap::new();
        let is_listed = |finding: &&ClusterFinding| {
            let count = counts.entry(finding.kind.clone()).or_insert(0);
            *count += 1;
            *count <= limit
        };
        self.findings.iter().filter(is_listed).collect()
    }
}
