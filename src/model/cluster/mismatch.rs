//! The input and the result of a rule that checks whether two instances accept each other's adverts.

use super::node_instance::NodeInstance;
use super::settings::{InstanceSettings, Node};

/// One node's instance of a virtual router.
#[derive(Clone, Copy)]
pub(super) struct Side<'m> {
    pub(super) node: &'m str,
    pub(super) instance: &'m InstanceSettings,
}

impl<'m> Side<'m> {
    pub(super) fn of(nodes: &[Node<'m>], member: NodeInstance<'m>) -> Self {
        Self { node: nodes[member.node].name, instance: member.instance }
    }
}

/// A difference that causes split brain.
pub(super) struct Mismatch {
    pub(super) code: &'static str,
    /// The keyword to correct.
    pub(super) keyword: &'static str,
    /// Describes the difference and its remedy. It never contains a secret.
    pub(super) text: String,
    /// Whether the error is in the first node's configuration. Otherwise it is reported for the second node.
    pub(super) is_on_first: bool,
    /// Whether NAT or a secondary address may explain the difference.
    pub(super) may_be_nat: bool,
}

impl Mismatch {
    pub(super) fn new(code: &'static str, keyword: &'static str, text: String) -> Self {
        Self { code, keyword, text, is_on_first: false, may_be_nat: false }
    }
}
