//! The input of the cluster lints.

use vrrpd_model::config::Model;

/// One node of a cluster, with its configuration.
#[derive(Clone, Copy, Debug)]
pub struct Member<'m> {
    /// Name of the node.
    pub name: &'m str,
    /// The node's configuration.
    pub model: &'m Model,
}
