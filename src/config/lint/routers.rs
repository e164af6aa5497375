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

impl Router<'_> {
    /// Whether both virtual routers have an instance on the same node. They are then on different links, because a
    /// node cannot use one VRID or one VIP twice on a link.
    pub(super) fn shares_node_with(&self, other: &Self) -> bool {
        self.members.iter().any(|(node, _)| other.has_node(*node))
    }

    fn has_node(&self, node: usize) -> bool {
        self.members.binary_search_by_key(&node, |(node, _)| *node).is_ok()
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

/// Finds the virtual routers that have a VIP in common but no node. Each elects its own MASTER, so the VIP is on two nodes.
pub(super) fn contested_vips<'m>(groups: &[Vec<Router<'m>>]) -> Vec<ContestedVip<'m>> {
    let mut holders: HashMap<IpAddr, Vec<(&Router<'m>, NodeInstance<'m>)>> = HashMap::new();
    let mut contested = Vec::new();
    for router in groups.iter().flatten() {
        let mut found = None;
        for &vip in &router.vips {
            let holder = router.members.iter().find(|(_, one)| vips(one).any(|own| own == vip));
            let Some(&holder) = holder else { continue };
            let others = holders.entry(vip).or_default();
            let rival = others.iter().find(|(other, (_, instance))| {
                let same_link = !is_link_local(vip) || instance.interface == holder.1.interface;
                same_link && !router.shares_node_with(other)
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
