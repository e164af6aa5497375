//! Applies the nodes' `# vrrpd: allow` comments to the inconsistencies between them.

use std::collections::HashMap;

use super::inconsistency::{Block, Inconsistency};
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
        router_of.extend(router.members().iter().map(|(node, one)| ((*node, one.name.as_str()), router)));
    }
    for one in found {
        let router = router_of.get(&(one.node, one.name.as_str())).filter(|_| one.block == Block::Instance);
        let allows = |node: usize| {
            let counterpart = router.and_then(|router| router.members().iter().find(|(of, _)| *of == node));
            let name = counterpart.map_or(&one.name, |(_, instance)| &instance.name);
            let blocks = nodes[node].settings.allowed_lints.get(one.code);
            blocks.is_some_and(|blocks| name.is_empty() || blocks.contains(name))
        };
        one.is_allowed = allows(one.node) || one.other.is_some_and(allows);
    }
}
