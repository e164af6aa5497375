//! One virtual router on all nodes.

use std::net::IpAddr;

use vrrpd_model::cluster::InstanceSettings;
use vrrpd_proto::health::Failure;
use vrrpd_proto::vrrp::State;

use super::report::InstanceReport;

/// An instance on one node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Member<'a> {
    /// The index of the node's view.
    pub(super) node: usize,
    pub(super) report: &'a InstanceReport,
    /// `None` without `nodes`, where there is nothing to compare.
    pub(super) settings: Option<&'a InstanceSettings>,
}

impl Member<'_> {
    pub(super) fn is_master(&self) -> bool {
        self.report.is(State::Master)
    }

    pub(super) fn preempts(&self) -> bool {
        self.settings.is_none_or(InstanceSettings::preempts)
    }

    pub(super) fn has_lease(&self) -> bool {
        self.settings.is_some_and(InstanceSettings::has_lease)
    }

    /// Whether the instance has `drain_connections`, if that is known.
    pub(super) fn has_drain(&self) -> Option<bool> {
        self.settings.map(InstanceSettings::has_drain)
    }

    /// Whether the instance takes part in an election, and could acquire the lease that it needs.
    pub(super) fn can_win(&self) -> bool {
        let needs_etcd = self.settings.is_some_and(InstanceSettings::has_strict_lease);
        self.report.is_electable() && !(needs_etcd && self.report.failing.contains(&Failure::Etcd))
    }

    pub(super) fn vips(&self) -> impl Iterator<Item = IpAddr> {
        self.settings.into_iter().flat_map(InstanceSettings::vips)
    }

    pub(super) fn has_vip(&self, vip: IpAddr) -> bool {
        self.vips().any(|own| own == vip)
    }
}

/// A VIP that another virtual router has too, as after a change of the VRID on one node.
#[derive(Debug)]
pub(super) struct Overlap<'a> {
    pub(super) vip: IpAddr,
    /// The members of the other virtual router.
    pub(super) members: Vec<Member<'a>>,
}

/// A difference in the configuration with which two nodes hold separate elections.
#[derive(Debug)]
pub(super) struct Incompatibility {
    pub(super) nodes: [usize; 2],
    pub(super) description: String,
}

/// The instances of all nodes that have the same VRID and VIPs, and those that have only one of the two.
#[derive(Debug)]
pub(super) struct VirtualRouter<'a> {
    name: &'a str,
    /// At most one instance of each node, in the order of the views.
    members: Vec<Member<'a>>,
    /// The instances of further nodes that share no VIP with the members, but take part in their election.
    election_peers: Vec<Member<'a>>,
    overlaps: Vec<Overlap<'a>>,
    incompatibilities: Vec<Incompatibility>,
}

impl<'a> VirtualRouter<'a> {
    pub(super) fn new(first: Member<'a>) -> Self {
        Self {
            name: &first.report.name,
            members: vec![first],
            election_peers: Vec::new(),
            overlaps: Vec::new(),
            incompatibilities: Vec::new(),
        }
    }

    /// Returns this node's name for the instance, or else that of the first node that has it.
    pub(super) fn name(&self) -> &'a str {
        self.name
    }

    pub(super) fn add_member(&mut self, member: Member<'a>) {
        self.members.retain(|other| other.node != member.node);
        let position = self.members.partition_point(|other| other.node < member.node);
        self.members.insert(position, member);
    }

    pub(super) fn add_election_peer(&mut self, peer: Member<'a>) {
        if self.candidate(peer.node).is_none() {
            self.election_peers.push(peer);
        }
    }

    pub(super) fn add_overlap(&mut self, overlap: Overlap<'a>) {
        self.overlaps.push(overlap);
    }

    pub(super) fn add_incompatibility(&mut self, incompatibility: Incompatibility) {
        self.incompatibilities.push(incompatibility);
    }

    pub(super) fn members(&self) -> impl Iterator<Item = Member<'a>> {
        self.members.iter().copied()
    }

    pub(super) fn member(&self, node: usize) -> Option<Member<'a>> {
        self.members().find(|member| member.node == node)
    }

    pub(super) fn masters(&self) -> impl Iterator<Item = Member<'a>> {
        self.members().filter(Member::is_master)
    }

    /// Iterates over the instances that can win the election, whatever their VIPs are.
    pub(super) fn candidates(&self) -> impl Iterator<Item = Member<'a>> {
        self.members().chain(self.election_peers.iter().copied())
    }

    pub(super) fn candidate(&self, node: usize) -> Option<Member<'a>> {
        self.candidates().find(|candidate| candidate.node == node)
    }

    pub(super) fn overlaps(&self) -> &[Overlap<'a>] {
        &self.overlaps
    }

    /// Iterates over the instances that have one of the VIPs under another VRID.
    pub(super) fn with_other_vrid(&self) -> impl Iterator<Item = Member<'a>> {
        self.overlaps.iter().flat_map(|overlap| &overlap.members).copied()
    }

    pub(super) fn incompatibilities(&self) -> &[Incompatibility] {
        &self.incompatibilities
    }

    pub(super) fn incompatibility(&self, first: usize, second: usize) -> Option<&Incompatibility> {
        let mut all = self.incompatibilities.iter();
        all.find(|found| found.nodes == [first, second] || found.nodes == [second, first])
    }
}
