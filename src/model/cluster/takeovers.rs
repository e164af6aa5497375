//! Compares the services and the `fence` blocks of the instances of a virtual router.

use std::collections::{HashMap, HashSet};

use super::inconsistency::{Inconsistency, list};
use super::node_instance::{InstanceId, NodeInstance};
use super::routers::Router;
use super::settings::Node;
use super::takeover_settings::TakeoverSettings;

/// Limit on the names in a message.
const MAX_LISTED: usize = 8;

/// Compares the `vrrp_takeover` block of each instance with that of the first instance of its virtual router.
pub(super) fn compare(nodes: &[Node<'_>], routers: &[Vec<Router<'_>>], found: &mut Vec<Inconsistency>) {
    let empty = TakeoverSettings::default();
    let mut blocks = Blocks::new(nodes, &empty);

    for router in routers.iter().flatten() {
        let Some((&first, others)) = router.members().split_first() else { continue };
        for &second in others {
            let on_first = blocks.take(first, second.node);
            let on_second = blocks.take(second, first.node);
            let (Some(on_first), Some(on_second)) = (on_first, on_second) else { continue };

            found.extend(missing_services(on_second, on_first));
            found.extend(missing_fences(on_second, on_first));
            // This difference is symmetric, so it is reported only for the later node.
            found.extend(unequal_fences(on_second, on_first));
            found.extend(missing_services(on_first, on_second));
            found.extend(missing_fences(on_first, on_second));
        }
    }
}

/// An instance with its `vrrp_takeover` block.
#[derive(Clone, Copy)]
struct Takeover<'s> {
    node_name: &'s str,
    member: NodeInstance<'s>,
    block: &'s TakeoverSettings,
}

/// The `vrrp_takeover` blocks of all nodes. The members of a sync group share a block, which is compared with each other
/// node only once.
struct Blocks<'s> {
    nodes: &'s [Node<'s>],
    all: Vec<SharedBlock<'s>>,
    /// The position in `all` of each instance's block.
    positions: HashMap<InstanceId<'s>, usize>,
    /// The settings of an instance that has no block.
    empty: &'s TakeoverSettings,
}

struct SharedBlock<'s> {
    settings: &'s TakeoverSettings,
    compared_nodes: HashSet<usize>,
}

impl<'s> Blocks<'s> {
    fn new(nodes: &'s [Node<'s>], empty: &'s TakeoverSettings) -> Self {
        let mut all = Vec::new();
        let mut positions = HashMap::new();
        for (node, Node { settings, .. }) in nodes.iter().enumerate() {
            for block in &settings.takeovers {
                for name in block.members() {
                    positions.insert(InstanceId { node, name }, all.len());
                }
                all.push(SharedBlock { settings: block, compared_nodes: HashSet::new() });
            }
        }
        Self { nodes, all, positions, empty }
    }

    /// Returns the block of `member` for a comparison with `other_node`, or `None` if it was already taken for that node.
    fn take(&mut self, member: NodeInstance<'s>, other_node: usize) -> Option<Takeover<'s>> {
        let node_name = self.nodes[member.node].name;
        let Some(&position) = self.positions.get(&member.id()) else {
            return Some(Takeover { node_name, member, block: self.empty });
        };

        let block = &mut self.all[position];
        if !block.compared_nodes.insert(other_node) {
            return None;
        }
        Some(Takeover { node_name, member, block: block.settings })
    }
}

fn missing_services(ours: Takeover<'_>, theirs: Takeover<'_>) -> Option<Inconsistency> {
    let names = quote("", &theirs.block.service_names() - &ours.block.service_names())?;
    let summary = format!("{} lists {names} in `services` and {} does not", theirs.node_name, ours.node_name);
    Some(difference(ours, theirs, "services-differ", summary, "a failover changes which services run"))
}

fn missing_fences(ours: Takeover<'_>, theirs: Takeover<'_>) -> Option<Inconsistency> {
    let our_fences = ours.block.fences_by_node();
    let missing = theirs.block.fences_by_node().into_keys().filter(|node| !our_fences.contains_key(node));
    let names = quote("fence ", missing)?;

    let summary = format!("{} has {names} and {} does not", theirs.node_name, ours.node_name);
    let consequence = if our_fences.is_empty() {
        "the services can run on both nodes after a crash"
    } else {
        "the services can stay down after a crash"
    };
    Some(difference(ours, theirs, "fencing-differs", summary, consequence))
}

fn unequal_fences(ours: Takeover<'_>, theirs: Takeover<'_>) -> Option<Inconsistency> {
    let their_fences = theirs.block.fences_by_node();
    let mut unequal = Vec::new();
    for (node, our_fence) in ours.block.fences_by_node() {
        if let Some(&their_fence) = their_fences.get(node)
            && their_fence != our_fence
        {
            unequal.push(node);
        }
    }
    let names = quote("fence ", unequal)?;

    let summary = format!(
        "{} and {} have a different `agent` or `params` in {names}",
        theirs.node_name, ours.node_name
    );
    let consequence = "fencing can fail or power off the wrong machine";
    Some(difference(ours, theirs, "fencing-differs", summary, consequence))
}

/// Creates a difference that is to be corrected in `ours`.
fn difference(
    ours: Takeover<'_>,
    theirs: Takeover<'_>,
    code: &'static str,
    summary: String,
    consequence: &str,
) -> Inconsistency {
    let text = format!("{summary}, so {consequence}; use the same vrrp_takeover block on all nodes");
    let difference =
        Inconsistency::of_instance(ours.member, theirs.member.node, code, "virtual_ipaddress", text);
    Inconsistency { summary: Some(summary), ..difference }
}

/// Formats the first few names, each after `prefix`. Returns `None` if there are none.
fn quote<'s>(prefix: &str, names: impl IntoIterator<Item = &'s String>) -> Option<String> {
    let text = list(names.into_iter().take(MAX_LISTED).map(|name| format!("`{prefix}{name}`")));
    if text.is_empty() { None } else { Some(text) }
}
