//! The settings of a `vrrp_takeover` block that nodes compare. Nodes exchange them as JSON, so a new field needs a default.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::config::{FenceNode, VrrpTakeover};
use crate::units::stable_hash;

/// The standard parameters with which fence agents address a machine. Any other parameter may be a secret.
const DEVICE_PARAMS: [&str; 7] = ["ip", "ipaddr", "ipport", "nodename", "plug", "port", "uuid"];

/// The services and the fencing of a `vrrp_takeover` block.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TakeoverSettings {
    members: Vec<String>,
    services: Vec<String>,
    fences: Vec<FenceSettings>,
}

/// A `fence` block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FenceSettings {
    node: String,
    /// A hash of the agent's file name and the [`DEVICE_PARAMS`].
    device: u64,
    /// A hash that also covers the credentials, or 0. Never serialized, because a password could be guessed from it.
    #[serde(skip)]
    secrets: u64,
}

impl TakeoverSettings {
    pub(super) fn of(takeover: &VrrpTakeover) -> Self {
        let mut fences = Vec::new();
        for fence in fence_blocks(takeover) {
            let device = hash(fence, |name| DEVICE_PARAMS.contains(&name));
            fences.push(FenceSettings { node: fence.name.clone(), device, secrets: 0 });
        }

        Self {
            members: takeover.members.clone(),
            services: takeover.services().map(|service| service.name.clone()).collect(),
            fences,
        }
    }

    /// Extracts settings that also compare the fence agents' credentials. All nodes of a comparison must have them.
    pub fn with_secrets(takeover: &VrrpTakeover) -> Self {
        let mut settings = Self::of(takeover);
        for (compared, fence) in settings.fences.iter_mut().zip(fence_blocks(takeover)) {
            // `delay` often differs on purpose.
            compared.secrets = hash(fence, |name| name != "delay");
        }
        settings
    }

    pub(super) fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let fenced = self.fences.iter_mut().map(|fence| &mut fence.node);
        self.members.iter_mut().chain(&mut self.services).chain(fenced)
    }

    /// Returns the names of the instances that the block applies to.
    pub fn members(&self) -> &[String] {
        &self.members
    }

    pub(super) fn service_names(&self) -> BTreeSet<&String> {
        self.services.iter().collect()
    }

    pub(super) fn fences_by_node(&self) -> BTreeMap<&String, &FenceSettings> {
        self.fences.iter().map(|fence| (&fence.node, fence)).collect()
    }
}

fn fence_blocks(takeover: &VrrpTakeover) -> &[Arc<FenceNode>] {
    match &takeover.fence {
        Some(fences) => &fences.nodes,
        None => &[],
    }
}

/// Hashes the file name of a fence agent and the selected parameters, regardless of their order.
fn hash(fence: &FenceNode, is_selected: impl Fn(&str) -> bool) -> u64 {
    let file_name = fence.agent.rsplit('/').next().unwrap_or_default();
    let sorted_params: BTreeSet<_> = fence.params.iter().collect();

    let mut words = vec![file_name];
    for (name, value) in sorted_params {
        if is_selected(name.as_str()) {
            words.push(name.as_str());
            words.push(value.as_str());
        }
    }
    stable_hash(words.iter().flat_map(|word| word.bytes().chain([0])))
}
