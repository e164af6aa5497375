//! Applies the nodes' `# vrrpd: allow` comments to the inconsistencies between them.

use std::collections::HashMap;

use super::inconsistency::{Block, Inconsistency};
use super::node_instance::InstanceId;
use super::routers::Router;
use super::settings::Node;

/// Marks the inconsistencies that a comment allows. It may be on either node, because the order of the nodes decides for
/// which one an inconsistency is reported.
pub(super) fn mark(nodes: &[Node<'_>], routers: &[Vec<Router<'_>>], found: &mut [Inconsistency]) {
    if nodes.iter().all(|node| node.settings.allowed_lints.is_empty()) {
        return;
    }

    let mut router_of = HashMap::new();
    for router in routers.iter().flatten() {
        for member in router.members() {
            router_of.insert(member.id(), router);
        }
    }

    for inconsistency in found {
        let router = if inconsistency.block == Block::Instance {
            router_of.get(&InstanceId { node: inconsistency.node, name: &inconsistency.name }).copied()
        } else {
            None
        };
        inconsistency.is_allowed = is_allowed_on(nodes, inconsistency.node, inconsistency, router)
            || inconsistency.other.is_some_and(|other| is_allowed_on(nodes, other, inconsistency, router));
    }
}

/// Whether `node` has a comment that allows an inconsistency. `router` is the virtual router that it concerns, if any.
fn is_allowed_on(
    nodes: &[Node<'_>],
    node: usize,
    inconsistency: &Inconsistency,
    router: Option<&Router<'_>>,
) -> bool {
    // Each node may have its own name for the instance.
    let name = match router.and_then(|router| router.instance_on(node)) {
        Some(instance) => &instance.name,
        None => &inconsistency.name,
    };

    let allowed = &nodes[node].settings.allowed_lints;
    if name.is_empty() {
        allowed.allows_anywhere(inconsistency.code)
    } else {
        allowed.allows(inconsistency.code, name)
    }
}
