//! A virtual router: the instances on several nodes that hold a common election.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::node_instance::NodeInstance;
use super::settings::InstanceSettings;
use crate::units::{IfName, is_link_local};

/// Limit on the virtual routers with the same VIP that are examined for one instance. It keeps the comparison linear
/// when thousands of VLANs or VRFs reuse one VIP.
pub(super) const MAX_CANDIDATES: usize = 32;

/// How well an instance matches a virtual router. The greater value is the better match, and the first field decides first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Affinity {
    /// The number of common VIPs that are not link-local.
    distinctive_vips: usize,
    same_interface: bool,
}

/// A virtual router across the cluster.
#[derive(Debug, Default)]
pub struct Router<'s> {
    members: Vec<NodeInstance<'s>>,
    /// The VIPs of all members, including the excluded ones, each with the members that list it.
    vips: BTreeMap<IpAddr, Vec<NodeInstance<'s>>>,
    /// Whether a VIP is not link-local. Routers often use the same link-local VIP, such as fe80::1, on every link.
    has_distinctive_vip: bool,
}

impl<'s> Router<'s> {
    /// Returns the instances that form the virtual router: at least one, at most one of each node, in node order.
    pub fn members(&self) -> &[NodeInstance<'s>] {
        &self.members
    }

    /// Whether both virtual routers have an instance on the same node. With the same VRID they are then on
    /// different links, because a node cannot use one VRID twice on a link.
    pub(super) fn shares_node_with(&self, other: &Self) -> bool {
        self.members.iter().any(|member| other.has_node(member.node))
    }

    pub(super) fn add(&mut self, member: NodeInstance<'s>) {
        self.members.push(member);
        for vip in member.instance.vips() {
            self.vips.entry(vip).or_default().push(member);
            self.has_distinctive_vip |= !is_link_local(vip);
        }
    }

    pub(super) fn has_node(&self, node: usize) -> bool {
        self.instance_on(node).is_some()
    }

    pub(super) fn instance_on(&self, node: usize) -> Option<&'s InstanceSettings> {
        let position = self.members.binary_search_by_key(&node, |member| member.node).ok()?;
        Some(self.members[position].instance)
    }

    /// Iterates over the VIPs of all members, in ascending order.
    pub(super) fn vips(&self) -> impl Iterator<Item = IpAddr> {
        self.vips.keys().copied()
    }

    pub(super) fn interface(&self) -> Option<&'s IfName> {
        self.members.first()?.instance.interface.as_ref()
    }

    /// Returns the members that list `vip`.
    pub(super) fn members_with(&self, vip: IpAddr) -> &[NodeInstance<'s>] {
        self.vips.get(&vip).map_or(&[], Vec::as_slice)
    }

    /// Whether one node lists `vip` in both virtual routers, which shows that the reuse is deliberate.
    pub(super) fn reuses_on_one_node(&self, other: &Self, vip: IpAddr) -> bool {
        let nodes: BTreeSet<usize> = self.members_with(vip).iter().map(|member| member.node).collect();
        other.members_with(vip).iter().any(|member| nodes.contains(&member.node))
    }

    /// Whether both virtual routers have VIPs that are not link-local, and none of those in common.
    pub(super) fn is_distinct_from(&self, other: &Self) -> bool {
        if !self.has_distinctive_vip || !other.has_distinctive_vip {
            return false;
        }

        let (fewer, more) = if self.vips.len() < other.vips.len() { (self, other) } else { (other, self) };
        fewer.vips.keys().all(|vip| is_link_local(*vip) || !more.vips.contains_key(vip))
    }

    /// Rates how well an instance with the same VRID matches this virtual router. Returns `None` if it belongs to another.
    pub(super) fn affinity(&self, instance: &InstanceSettings) -> Option<Affinity> {
        let mut distinctive_vips = 0;
        let mut shares_link_local = false;
        for vip in instance.vips() {
            if !self.vips.contains_key(&vip) {
                continue;
            }
            if is_link_local(vip) {
                shares_link_local = true;
            } else {
                distinctive_vips += 1;
            }
        }

        let same_interface = self.interface() == instance.interface.as_ref();
        let is_match = if distinctive_vips > 0 {
            true
        } else if shares_link_local {
            same_interface || (!self.has_distinctive_vip && instance.vips().all(is_link_local))
        } else {
            self.vips.is_empty() && instance.vips().next().is_none()
        };
        if !is_match {
            return None;
        }
        Some(Affinity { distinctive_vips, same_interface })
    }
}
