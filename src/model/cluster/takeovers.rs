//! Compares the services and the `fence` blocks of the instances of a virtual router.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use serde::{Deserialize, Serialize};

use super::inconsistency::{Inconsistency, list};
use super::routers::{NodeInstance, Router};
use super::settings::Node;
use crate::config::{FenceNode, VrrpTakeover};
use crate::units::stable_hash;

/// Limit on the names in a message.
const MAX_LISTED: usize = 8;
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
struct FenceSettings {
    node: String,
    /// A hash of the agent's file name and the [`DEVICE_PARAMS`].
    device: u64,
    /// A hash that also covers the credentials, or 0. Never serialized, because a password could be guessed from it.
    #[serde(skip)]
    secrets: u64,
}

impl TakeoverSettings {
    pub(super) fn of(takeover: &VrrpTakeover) -> Self {
        let fences = takeover.fence.iter().flat_map(|fences| &fences.nodes).map(|fence| FenceSettings {
            node: fence.name.clone(),
            device: hash(fence, |name| DEVICE_PARAMS.contains(&name)),
            secrets: 0,
        });
        Self {
            members: takeover.members.clone(),
            services: takeover.services().map(|service| service.name.clone()).collect(),
            fences: fences.collect(),
        }
    }

    /// Extracts settings that also compare the fence agents' credentials. All nodes of a comparison must have them.
    pub fn with_secrets(takeover: &VrrpTakeover) -> Self {
        let mut settings = Self::of(takeover);
        let blocks = takeover.fence.iter().flat_map(|fences| &fences.nodes);
        for (compared, fence) in settings.fences.iter_mut().zip(blocks) {
            // `delay` often differs on purpose.
            compared.secrets = hash(fence, |name| name != "delay");
        }
        settings
    }

    pub(super) fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let fenced = self.fences.iter_mut().map(|fence| &mut fence.node);
        self.members.iter_mut().chain(&mut self.services).chain(fenced)
    }

    fn service_names(&self) -> BTreeSet<&String> {
        self.services.iter().collect()
    }

    fn fences_by_node(&self) -> BTreeMap<&String, &FenceSettings> {
        self.fences.iter().map(|fence| (&fence.node, fence)).collect()
    }
}

/// Hashes the file name of a fence agent and the selected parameters, regardless of their order.
fn hash(fence: &FenceNode, is_selected: impl Fn(&str) -> bool) -> u64 {
    let params: BTreeSet<_> = fence.params.iter().filter(|(name, _)| is_selected(name.as_str())).collect();
    let params = params.into_iter().flat_map(|(name, value)| [name.as_str(), value.as_str()]);
    stable_hash(fence.agent.rsplit('/').take(1).chain(params).flat_map(|word| word.bytes().chain([0])))
}

/// Compares the `vrrp_takeover` block of each instance with that of the first instance of its virtual router.
pub(super) fn compare(nodes: &[Node<'_>], routers: &[Vec<Router<'_>>], found: &mut Vec<Inconsistency>) {
    let mut blocks = vec![HashMap::new(); nodes.len()];
    for (node, Node { settings, .. }) in nodes.iter().enumerate() {
        for (index, block) in settings.takeovers.iter().flatten().enumerate() {
            for member in &block.members {
                blocks[node].insert(member.as_str(), (index, block));
            }
        }
    }
    let empty = TakeoverSettings::default();
    let mut compared = HashSet::new();
    // The members of a sync group share a block, which is compared with each other node only once.
    let mut take_block = |(node, instance): NodeInstance<'_>, other: usize| {
        let Some(&(index, block)) = blocks[node].get(instance.name.as_str()) else { return Some(&empty) };
        compared.insert((node, index, other)).then_some(block)
    };
    for router in routers.iter().flatten() {
        let mut known = router.members().iter().filter(|(node, _)| nodes[*node].settings.takeovers.is_some());
        let Some(&first) = known.next() else { continue };
        for &second in known {
            if let (Some(one), Some(other)) = (take_block(first, second.0), take_block(second, first.0)) {
                compare_blocks(nodes, (first, one), (second, other), found);
            }
        }
    }
}

/// An instance with its `vrrp_takeover` block.
type Side<'s> = (NodeInstance<'s>, &'s TakeoverSettings);

fn compare_blocks<'s>(nodes: &[Node<'_>], first: Side<'s>, second: Side<'s>, found: &mut Vec<Inconsistency>) {
    for (((other, _), theirs), (member, ours)) in [(first, second), (second, first)] {
        let (has, lacks) = (nodes[other].name, nodes[member.0].name);
        let mut add = |code: &'static str, summary: String, consequence: &str| {
            let text = format!("{summary}, so {consequence}; use the same vrrp_takeover block on all nodes");
            let difference = Inconsistency::of_instance(member, other, code, "virtual_ipaddress", text);
            found.push(Inconsistency { summary: Some(summary), ..difference });
        };
        if let Some(names) = quote("", &theirs.service_names() - &ours.service_names()) {
            let summary = format!("{has} lists {names} in `services` and {lacks} does not");
            add("services-differ", summary, "a failover changes which services run");
        }
        let (theirs, ours) = (theirs.fences_by_node(), ours.fences_by_node());
        if let Some(names) = quote("fence ", theirs.keys().copied().filter(|node| !ours.contains_key(node))) {
            let consequence = if ours.is_empty() {
                "the services can run on both nodes after a crash"
            } else {
                "the services can stay down after a crash"
            };
            add("fencing-differs", format!("{has} has {names} and {lacks} does not"), consequence);
        }
        let unequal = ours.values().filter(|one| theirs.get(&one.node).is_some_and(|their| their != *one));
        // This difference is symmetric, so it is reported only for the later node.
        if let Some(names) = quote("fence ", unequal.map(|one| &one.node)).filter(|_| other < member.0) {
            let summary = format!("{has} and {lacks} have a different `agent` or `params` in {names}");
            add("fencing-differs", summary, "fencing can fail or power off the wrong machine");
        }
    }
}

/// Formats the first few names, each after `prefix`. Returns `None` if there are none.
fn quote<'s>(prefix: &str, names: impl IntoIterator<Item = &'s String>) -> Option<String> {
    let text = list(names.into_iter().take(MAX_LISTED).map(|name| format!("`{prefix}{name}`")));
    (!text.is_empty()).then_some(text)
}
