//! What a plan needs to know besides the two configurations. Names are those of the running configuration.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_proto::health::Failure;
use vrrpd_proto::vrrp::State;

/// The result of each check in [`changed_probes`](super::changed_probes) that could be tried. An error has no secret.
pub type ProbeResults = BTreeMap<String, Result<(), String>>;

/// The state of this node and its peers.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// The state of each instance.
    pub states: HashMap<String, State>,
    /// The instances in maintenance.
    pub maintenance: HashSet<String>,
    /// The number of instances under `maintenance on --all`, or 0. It includes those that the models omit.
    pub node_maintenance: usize,
    /// The `vrrp_takeover` blocks with a service that is not known to be stopped.
    pub active_takeovers: HashSet<String>,
    pub probes: ProbeResults,
    pub cluster: ClusterFacts,
    /// The lints that the new configuration has on its own.
    pub lints: Vec<NewLint>,
    /// Whether the reload is to be applied despite failing probes and edits that cannot be tried.
    pub is_forced: bool,
}

/// What the reports of the other nodes show. Empty without `nodes`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterFacts {
    /// The peers of each instance that has any. Empty unless every node has answered.
    pub peers: BTreeMap<String, Peers>,
    /// How the new configuration differs from those of the other nodes, and which of them have not answered.
    pub disagreements: Vec<String>,
    /// The lints that result from the priorities of the other nodes. Empty unless every node has answered.
    pub lints: Vec<NewLint>,
    /// The instances whose adverts every peer would accept, by their new names. Empty unless every node has answered.
    pub compatible: HashSet<String>,
    /// The instances that the edit separates from a running node, by their new names.
    pub rivals: BTreeMap<String, Rival>,
    /// The nodes that follow each instance as their master, or that are its master.
    pub partners: BTreeMap<String, Vec<Partner>>,
}

/// Another node that is or would become MASTER regardless of an instance on this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rival {
    pub node: String,
    /// The setting that keeps the two nodes from holding a common election, with its values.
    pub difference: String,
}

/// Another node that evidently holds a common election with an instance before the reload, and is not in maintenance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Partner {
    pub node: String,
    /// The source address of that node's adverts.
    pub source: Option<IpAddr>,
}

/// A warning of the group `failover` that the running configuration does not have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewLint {
    /// The block or file that it concerns.
    pub(super) name: String,
    pub(super) message: String,
}

impl NewLint {
    /// Creates the warning with a lint's `code`. `text` must contain no secret.
    pub fn new(code: &str, name: &str, text: &str) -> Self {
        Self { name: name.to_owned(), message: format!("{text} [{code}]") }
    }
}

/// The other nodes of one virtual router.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peers {
    /// This node's effective priority.
    pub own_priority: u8,
    /// The effective priority of the master, if that is another node.
    pub master_priority: Option<u8>,
    /// Whether a backup could hold the VIPs.
    pub has_standby: bool,
    /// Whether this node exchanges adverts with none of the others before the reload.
    pub is_isolated: bool,
    /// The backups that would preempt a lower priority, whether or not they are fit to hold the VIPs.
    pub preempting: Vec<PreemptingBackup>,
    /// Why the remaining nodes cannot hold the VIPs, such as `lb2 is in maintenance`.
    pub obstacles: Vec<String>,
    /// What is failing on the nodes that are in FAULT outside maintenance, such as `check haproxy`.
    pub faults: Vec<Failure>,
}

/// Another node that is BACKUP and takes part in the election.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreemptingBackup {
    pub node: String,
    pub priority: u8,
}

impl ClusterFacts {
    /// The facts of a node with `nodes` that could not poll the others.
    pub fn unavailable() -> Self {
        Self {
            disagreements: vec!["the nodes could not be compared; see `vrrpd nodes`".to_owned()],
            ..Self::default()
        }
    }
}

impl Facts {
    pub(super) fn is(&self, instance: &str, state: State) -> bool {
        self.states.get(instance) == Some(&state)
    }
}
