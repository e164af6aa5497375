//! Finds an instance whose `drain_connections` differs from that of another node.

use super::inconsistency::Inconsistency;
use super::node_instance::NodeInstance;
use super::routers::Router;
use super::settings::Node;

/// Compares each instance of a virtual router with the one that drains longest.
pub(super) fn compare(nodes: &[Node<'_>], router: &Router<'_>, found: &mut Vec<Inconsistency>) {
    let seconds = |member: &&NodeInstance<'_>| member.instance.drain_seconds;
    let Some(longest) = router.members().iter().max_by_key(seconds) else { return };
    let Some(most) = longest.instance.drain_seconds else { return };
    let has = nodes[longest.node].name;

    for &member in router.members() {
        let other = nodes[member.node].name;
        let (summary, consequence) = match member.instance.drain_seconds {
            Some(own) if own == most => continue,
            Some(own) => (
                format!("`drain_connections` is {most} on {has} and {own} on {other}"),
                format!("a connection to {other} breaks already {own} s after a planned move"),
            ),
            None => (
                format!("{has} has `drain_connections` and {other} does not"),
                "a planned move breaks all connections".to_owned(),
            ),
        };
        let text = format!("{summary}, so {consequence}; use the same `drain_connections` on all nodes");
        let difference =
            Inconsistency::of_instance(member, longest.node, "drain-differs", "drain_connections", text);
        found.push(Inconsistency { summary: Some(summary), ..difference });
    }
}
