//! Groups the reported instances into virtual routers.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;

use vrrpd_model::cluster::{Comparison, InstanceSettings};
use vrrpd_model::units::Vrid;

use super::cluster::Cluster;
use super::router::{Member, Overlap, VirtualRouter};

/// The virtual routers of this node in configuration order, followed by those that only other nodes have.
#[derive(Debug)]
pub(super) struct RouterTable<'a> {
    routers: Vec<VirtualRouter<'a>>,
    /// For each node, the index in `routers` of each instance name.
    positions: Vec<HashMap<&'a str, usize>>,
}

/// Where the comparison has placed an instance.
#[derive(Clone, Copy)]
struct Match<'a> {
    /// The index among the comparison's virtual routers.
    router: usize,
    settings: &'a InstanceSettings,
}

/// Identifies an election by what its adverts show.
#[derive(PartialEq, Eq, Hash)]
struct Election {
    vrid: Vrid,
    master: IpAddr,
}

impl Election {
    fn of(member: Member<'_>, cluster: &Cluster<'_>) -> Option<Self> {
        let master = if member.is_master() { cluster.source(member) } else { member.report.master? };
        Some(Self { vrid: member.settings?.vrid, master })
    }
}

impl<'a> RouterTable<'a> {
    /// `compared` has the index in `cluster` of each node of `comparison`.
    pub(super) fn new(cluster: &'a Cluster<'a>, comparison: &Comparison<'a>, compared: &[usize]) -> Self {
        let mut table = Self { routers: Vec::new(), positions: vec![HashMap::new(); cluster.nodes().len()] };
        table.add_members(cluster, comparison, compared);
        table.add_overlaps(comparison, compared);
        table.add_election_peers(cluster);
        table
    }

    pub(super) fn routers(&self) -> &[VirtualRouter<'a>] {
        &self.routers
    }

    pub(super) fn router_mut(&mut self, position: usize) -> &mut VirtualRouter<'a> {
        &mut self.routers[position]
    }

    /// Returns the index of the virtual router that `node` calls `name`.
    pub(super) fn position(&self, node: usize, name: &str) -> Option<usize> {
        self.positions[node].get(name).copied()
    }

    fn add_members(&mut self, cluster: &Cluster<'a>, comparison: &Comparison<'a>, compared: &[usize]) {
        let mut matches = vec![HashMap::new(); cluster.nodes().len()];
        for (index, router) in comparison.routers().enumerate() {
            for member in router.members() {
                let found = Match { router: index, settings: member.instance };
                matches[compared[member.node]].insert(member.instance.name.as_str(), found);
            }
        }

        let mut local_first = compared.to_vec();
        local_first.sort_by_key(|node| !cluster.is_local(*node));
        let mut positions = HashMap::new();
        for node in local_first {
            let Some(node_report) = cluster.report(node) else { continue };
            for report in &node_report.instances {
                let Some(found) = matches[node].get(report.name.as_str()) else { continue };
                let position = *positions.entry(found.router).or_insert(self.routers.len());
                self.insert(position, Member { node, report, settings: Some(found.settings) });
            }
        }
    }

    fn insert(&mut self, position: usize, member: Member<'a>) {
        match self.routers.get_mut(position) {
            Some(router) => router.add_member(member),
            None => self.routers.push(VirtualRouter::new(member)),
        }
        self.positions[member.node].insert(&member.report.name, position);
    }

    fn add_overlaps(&mut self, comparison: &Comparison<'_>, compared: &[usize]) {
        for contested in comparison.contested_vips() {
            let positions = [contested.first, contested.second]
                .map(|member| self.position(compared[member.node], &member.instance.name));
            let [Some(first), Some(second)] = positions else { continue };
            for [own, other] in [[first, second], [second, first]] {
                let members = self.routers[other].members().collect();
                self.routers[own].add_overlap(Overlap { vip: contested.vip, members });
            }
        }
    }

    /// Adds to this node's virtual routers the instances that have other VIPs, but the same VRID and master.
    fn add_election_peers(&mut self, cluster: &Cluster<'_>) {
        let mut unmatched: HashMap<Election, BTreeMap<usize, Member<'a>>> = HashMap::new();
        let foreign = self.routers.iter().filter(|router| cluster.local_member(router).is_none());
        for member in foreign.flat_map(VirtualRouter::members) {
            if let Some(election) = Election::of(member, cluster) {
                unmatched.entry(election).or_default().insert(member.node, member);
            }
        }

        for router in &mut self.routers {
            if let Some(own) = cluster.local_member(router)
                && let Some(election) = Election::of(own, cluster)
                && let Some(peers) = unmatched.get(&election)
            {
                for peer in peers.values() {
                    router.add_election_peer(*peer);
                }
            }
        }
    }
}
