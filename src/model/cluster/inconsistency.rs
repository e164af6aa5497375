//! The result of a rule that compares nodes.

use std::collections::BTreeSet;
use std::fmt::Display;

use super::node_instance::NodeInstance;

/// Settings of two nodes that do not work together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inconsistency {
    /// Index of the node whose configuration is to be corrected.
    pub node: usize,
    /// Index of the node that it was compared with, unless the inconsistency concerns all others.
    pub other: Option<usize>,
    /// The lint code.
    pub code: &'static str,
    /// The kind of block to correct.
    pub block: Block,
    /// Name of that block on `node`. Empty if the node has no such block.
    pub name: String,
    /// Name of the instance on `other` that cannot hold a common election with the instance `name`.
    pub rival: Option<String>,
    /// The keyword to correct.
    pub keyword: &'static str,
    /// The consequence for the cluster.
    pub effect: Effect,
    /// Whether a VIP has no lasting holder, either at once or after a failover.
    pub loses_vip: bool,
    /// Whether NAT or a secondary address may explain it, which the configurations do not show.
    pub may_be_nat: bool,
    /// Whether one of the two nodes reports a `# vrrpd: allow` comment for it.
    pub is_allowed: bool,
    /// Describes the inconsistency and its remedy. It never contains a secret.
    pub text: String,
    /// A shorter description for `vrrpd nodes`, which otherwise shows `text`.
    pub summary: Option<String>,
}

/// A kind of block in the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Block {
    /// `global_defs`.
    Global,
    /// `vrrp_instance`.
    Instance,
    /// `vrrp_sync_group`.
    SyncGroup,
    /// `virtual_server`.
    VirtualServer,
}

impl Block {
    /// Returns the keyword that opens the block.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Global => "global_defs",
            Self::Instance => "vrrp_instance",
            Self::SyncGroup => "vrrp_sync_group",
            Self::VirtualServer => "virtual_server",
        }
    }
}

/// The consequence of an [`Inconsistency`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Two nodes can be MASTER at the same time.
    SplitBrain,
    /// Two nodes would be MASTER at the same time if they did not need the same etcd lease.
    SplitBrainWithoutLease,
    /// The nodes behave differently where they should not.
    Difference,
    /// The nodes agree, but their priorities are badly chosen.
    PoorPriorities,
    /// The node shares no virtual router with any other.
    NoPartner,
}

impl Inconsistency {
    /// Creates a difference that is to be corrected in the block `name` of `node`.
    pub(super) fn new(
        node: usize,
        other: Option<usize>,
        code: &'static str,
        block: Block,
        name: &str,
        keyword: &'static str,
        text: String,
    ) -> Self {
        Self {
            node,
            other,
            code,
            block,
            name: name.to_owned(),
            rival: None,
            keyword,
            effect: Effect::Difference,
            loses_vip: false,
            may_be_nat: false,
            is_allowed: false,
            text,
            summary: None,
        }
    }

    /// Creates a difference between an instance and its counterpart on the node `other`.
    pub(super) fn of_instance(
        member: NodeInstance<'_>,
        other: usize,
        code: &'static str,
        keyword: &'static str,
        text: String,
    ) -> Self {
        Self::new(member.node, Some(other), code, Block::Instance, &member.instance.name, keyword, text)
    }
}

/// The addresses that one node lists and another does not.
pub(super) struct Missing<'s, T> {
    /// Name of the node that lists the addresses.
    pub(super) has: &'s str,
    /// Name of the node that does not list them.
    pub(super) lacks: &'s str,
    pub(super) addresses: BTreeSet<T>,
}

/// Compares the address lists of the nodes named `a` and `b`. Returns an entry for each node that lacks an address.
pub(super) fn missing_addresses<'s, T: Ord + Copy>(
    a: &'s str,
    on_a: &[T],
    b: &'s str,
    on_b: &[T],
) -> Vec<Missing<'s, T>> {
    let on_a: BTreeSet<T> = on_a.iter().copied().collect();
    let on_b: BTreeSet<T> = on_b.iter().copied().collect();

    let mut missing = Vec::new();
    if !on_a.is_subset(&on_b) {
        missing.push(Missing { has: a, lacks: b, addresses: &on_a - &on_b });
    }
    if !on_b.is_subset(&on_a) {
        missing.push(Missing { has: b, lacks: a, addresses: &on_b - &on_a });
    }
    missing
}

/// Formats addresses in ascending order, without duplicates.
pub(super) fn list<T: Ord + Display>(addresses: impl IntoIterator<Item = T>) -> String {
    let addresses: BTreeSet<T> = addresses.into_iter().collect();
    addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
