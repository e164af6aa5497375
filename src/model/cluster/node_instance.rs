//! Refers to an instance on one node of a cluster.

use super::settings::InstanceSettings;

/// An instance, with the index of its node.
#[derive(Clone, Copy, Debug)]
pub struct NodeInstance<'s> {
    /// Index of the node in the list that was compared.
    pub node: usize,
    /// The settings of the instance on that node.
    pub instance: &'s InstanceSettings,
}

/// Identifies an instance within the cluster, as the key of a map or set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct InstanceId<'s> {
    pub(super) node: usize,
    pub(super) name: &'s str,
}

impl<'s> NodeInstance<'s> {
    pub(super) fn id(self) -> InstanceId<'s> {
        InstanceId { node: self.node, name: &self.instance.name }
    }
}
