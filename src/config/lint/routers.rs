//! Matches the instances of several nodes to the virtual routers that they form.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{Family, Vrid};

use super::Member;
use super::subnets::is_link_local;

/// An instance, with the index of its node.
pub(super) type NodeInstance<'m> = (usize, &'m VrrpInstance);

/// A virtual router across the cluster. It has at most one instance of each node, in node order.
pub(super) struct Router<'m> {
    pub(super) members: Vec<NodeInstance<'m>>,
    /// The VIPs of all members, including the excluded ones.
    vips: BTreeSet<IpAddr>,
}

impl<'m> Router<'m> {
    /// Whether both virtual routers have an instance on the same node. With the same VRID they are then on
    /// different links, because a node cannot use one VRID twice on a link.
    pub(super) fn shares_node_with(&self, other: &Self) -> bool {
        self.members.iter().any(|(node, _)| other.has_node(*node))
    }

    fn has_node(&self, node: usize) -> bool {
        self.members.binary_search_by_key(&node, |(node, _)| *node).is_ok()
    }

    /// Iterates over the members that list `vip`.
    fn holders(&self, vip: IpAddr) -> impl Iterator<Item = NodeInstance<'m>> {
        self.members.iter().copied().filter(move |(_, one)| vips(one).any(|own| own == vip))
    }

    /// Whether one node lists `vip` in both virtual routers, which shows that the reuse is deliberate.
    fn reuses_on_one_node(&self, other: &Self, vip: IpAddr) -> bool {
        self.holders(vip).any(|(node, _)| other.holders(vip).any(|(same, _)| same == node))
    }

    /// Whether both virtual routers have VIPs that are not link-local, and none of those in common.
    fn is_distinct_from(&self, other: &Self) -> bool {
        let has_distinctive = |router: &Self| router.vips.iter().any(|vip| !is_link_local(*vip));
        has_distinctive(self)
            && has_distinctive(other)
            && self.vips.intersection(&other.vips).all(|vip| is_link_local(*vip))
    }

    /// Rates how well an instance with the same VRID matches this virtual router. Returns `None` if it belongs to another.
    fn affinity(&self, instance: &VrrpInstance) -> Option<(usize, bool)> {
        let same_interface = self.members.first().is_some_and(|(_, one)| one.interface == instance.interface);
        // Routers often use the same link-local VIP, such as fe80::1, on every link.
        let is_distinctive = |vip: &IpAddr| !is_link_local(*vip);
        let shared = || vips(instance).filter(|vip| self.vips.contains(vip));
        let distinctive = shared().filter(is_distinctive).count();
        let has_no_other =
            || !vips(instance).chain(self.vips.iter().copied()).any(|vip| is_distinctive(&vip));
        let matches = distinctive > 0
            || (shared().next().is_some() && (same_interface || has_no_other()))
            || (self.vips.is_empty() && vips(instance).next().is_none());
        matches.then_some((distinctive, same_interface))
    }
}

/// Returns the virtual routers of a cluster, in groups that have the same VRID and address family.
pub(super) fn by_vrid<'m>(nodes: &[Member<'m>]) -> Vec<Vec<Router<'m>>> {
    let mut groups: BTreeMap<(Vrid, Family), Vec<Router<'m>>> = BTreeMap::new();
    for (node, member) in nodes.iter().enumerate() {
        for instance in &member.model.instances {
            let routers = groups.entry((instance.vrid, instance.family)).or_default();
            let candidates = routers.iter_mut().rev().filter(|router| !router.has_node(node));
            let rated = candidates.filter_map(|router| Some((router.affinity(instance)?, router)));
            match rated.max_by_key(|(affinity, _)| *affinity) {
                Some((_, router)) => {
                    router.members.push((node, instance));
                    router.vips.extend(vips(instance));
                }
                None => {
                    routers.push(Router { members: vec![(node, instance)], vips: vips(instance).collect() })
                }
            }
        }
    }
    groups.into_values().collect()
}

/// A VIP that two nodes hold through virtual routers with separate elections.
pub(super) struct ContestedVip<'m> {
    pub(super) vip: IpAddr,
    pub(super) first: NodeInstance<'m>,
    pub(super) second: NodeInstance<'m>,
}

/// Finds the virtual routers in which different nodes list the same VIP. Each elects its own MASTER, so the VIP is on two nodes.
pub(super) fn contested_vips<'m>(groups: &[Vec<Router<'m>>]) -> Vec<ContestedVip<'m>> {
    let mut holders: HashMap<IpAddr, Vec<(&Router<'m>, NodeInstance<'m>)>> = HashMap::new();
    let mut contested = Vec::new();
    for router in groups.iter().flatten() {
        let mut found = None;
        for &vip in &router.vips {
            let Some(holder) = router.holders(vip).next() else { continue };
            let others = holders.entry(vip).or_default();
            let rival = others.iter().find(|(other, (_, instance))| {
                let same_link = !is_link_local(vip)
                    || (instance.interface == holder.1.interface && !router.is_distinct_from(other));
                same_link && !router.reuses_on_one_node(other, vip)
            });
            if let Some(&(_, rival)) = rival {
                let (first, second) = if rival.0 < holder.0 { (rival, holder) } else { (holder, rival) };
                found.get_or_insert(ContestedVip { vip, first, second });
            }
            others.push((router, holder));
        }
        contested.extend(found);
    }
    contested
}

fn vips(instance: &VrrpInstance) -> impl Iterator<Item = IpAddr> {
    instance.all_addresses().map(|address| address.prefix.address())
}
