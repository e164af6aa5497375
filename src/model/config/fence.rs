//! The `fence` block: how to fence a node that may still be running services, before another node starts
//! them.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Directory of the fence agents.
const AGENTS: &str = "/usr/sbin";

/// The fencing settings of a `vrrp_takeover` block: one `fence` block per node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fences {
    /// Name of the local node.
    pub own: String,
    /// The `fence` block of each node.
    pub nodes: Vec<Arc<FenceNode>>,
}

/// A `fence` block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceNode {
    /// Name of the node that this block fences.
    pub name: String,
    /// `agent`: an absolute path, or the name of a fence agent in `/usr/sbin`.
    pub agent: String,
    /// `action`: whether to reboot the node or power it off.
    pub action: FenceAction,
    /// `params`: the fence agent's parameters as names and values, in file order.
    pub params: Vec<(String, String)>,
    /// `timeout`: a fence attempt that takes longer has failed.
    pub timeout: Duration,
}

/// The action that a fence agent performs on a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FenceAction {
    /// Power the node off and on again.
    #[default]
    Reboot,
    /// Power the node off.
    Off,
}

impl Fences {
    /// Returns the `fence` block of the node `name`.
    pub fn of(&self, name: &str) -> Option<&Arc<FenceNode>> {
        self.nodes.iter().find(|node| node.name == name)
    }
}

impl FenceNode {
    /// Whether this block and `other` fence the same machine, judging by their agents and parameters.
    pub fn is_same_machine(&self, other: &Self) -> bool {
        let target = |node: &Self| {
            // `delay` often differs on purpose and does not identify a machine.
            let mut params: Vec<_> =
                node.params.iter().filter(|(name, _)| name != "delay").cloned().collect();
            params.sort_unstable();
            params
        };
        self.program() == other.program() && target(self) == target(other)
    }

    /// Path of the fence agent's executable.
    pub fn program(&self) -> PathBuf {
        // An absolute path replaces the directory.
        Path::new(AGENTS).join(&self.agent)
    }
}
