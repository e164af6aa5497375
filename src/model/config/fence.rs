//! `fence`: which node is switched off how, before services start that it may still run.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Where fence agents stand.
const AGENTS: &str = "/usr/sbin";

/// All `fence` blocks of a takeover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fences {
    /// Name of this node among them.
    pub own: String,
    /// One for each node.
    pub nodes: Vec<Arc<FenceNode>>,
}

/// A `fence` block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceNode {
    /// The node that it is for.
    pub name: String,
    /// `agent`: a path, or a name that fence agents have.
    pub agent: String,
    /// `action`.
    pub action: FenceAction,
    /// `params`: names and values, in file order.
    pub params: Vec<(String, String)>,
    /// `timeout`: a try that takes longer has failed.
    pub timeout: Duration,
}

/// What is done to a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FenceAction {
    /// It is switched off, and on again.
    #[default]
    Reboot,
    /// It stays off.
    Off,
}

impl Fences {
    /// That of a node.
    pub fn of(&self, name: &str) -> Option<&Arc<FenceNode>> {
        self.nodes.iter().find(|node| node.name == name)
    }
}

impl FenceNode {
    /// Whether its agent switches off the same machine as that of another node.
    pub fn is_same_machine(&self, other: &Self) -> bool {
        let target = |node: &Self| {
            // It often differs on purpose, and names no machine.
            let mut params: Vec<_> =
                node.params.iter().filter(|(name, _)| name != "delay").cloned().collect();
            params.sort_unstable();
            params
        };
        self.program() == other.program() && target(self) == target(other)
    }

    /// What is executed.
    pub fn program(&self) -> PathBuf {
        if self.agent.starts_with('/') {
            self.agent.clone().into()
        } else {
            [AGENTS, &self.agent].iter().collect()
        }
    }
}
