//! Matches the instances of several nodes to the virtual routers that they form.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::net::IpAddr;

use super::settings::{InstanceSettings, Node};
use crate::units::{Family, IfName, Vrid, is_link_local};

/// Limit on the virtual routers with the same VIP that are examined for one instance. It keeps the comparison linear
/// when thousands of VLANs or VRFs reuse one VIP.
const MAX_CANDIDATES: usize = 32;

/// An instance, with the index of its node.
pub type NodeInstance<'s> = (usize, &'s InstanceSettings);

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
        self.members.iter().any(|(node, _)| other.has_node(*node))
    }

    fn add(&mut self, member: NodeInstance<'s>) {
        self.members.push(member);
        for vip in member.1.vips() {
            self.vips.entry(vip).or_default().push(member);
            self.has_distinctive_vip |= !is_link_local(vip);
        }
    }

    fn has_node(&self, node: usize) -> bool {
        self.members.binary_search_by_key(&node, |(node, _)| *node).is_ok()
    }

    fn interface(&self) -> Option<&'s IfName> {
        self.members.first().and_then(|(_, one)| one.interface.as_ref())
    }

    /// Iterates over the nodes that list `vip`.
    fn nodes_with(&self, vip: IpAddr) -> impl Iterator<Item = usize> {
        self.vips.get(&vip).into_iter().flatten().map(|(node, _)| *node)
    }

    /// Whether one node lists `vip` in both virtual routers, which shows that the reuse is deliberate.
    fn reuses_on_one_node(&self, other: &Self, vip: IpAddr) -> bool {
        let nodes: BTreeSet<usize> = self.nodes_with(vip).collect();
        other.nodes_with(vip).any(|node| nodes.contains(&node))
    }

    /// Whether both virtual routers have VIPs that are not link-local, and none of those in common.
    fn is_distinct_from(&self, other: &Self) -> bool {
        let (fewer, more) = if self.vips.len() < other.vips.len() { (self, other) } else { (other, self) };
        self.has_distinctive_vip
            && other.has_distinctive_vip
            && fewer.vips.keys().all(|vip| is_link_local(*vip) || !more.vips.contains_key(vip))
    }

    /// Rates how well an instance with the same VRID matches this virtual router. Returns `None` if it belongs to another.
    fn affinity(&self, instance: &InstanceSettings) -> Option<(usize, bool)> {
        let same_interface = self.interface() == instance.interface.as_ref();
        let shared = || instance.vips().filter(|vip| self.vips.contains_key(vip));
        let distinctive = shared().filter(|vip| !is_link_local(*vip)).count();
        let has_no_other = || !self.has_distinctive_vip && instance.vips().all(is_link_local);
        let matches = distinctive > 0
            || (shared().next().is_some() && (same_interface || has_no_other()))
            || (self.vips.is_empty() && instance.vips().next().is_none());
        matches.then_some((distinctive, same_interface))
    }
}

/// What an instance must have in common with a virtual router to match it. A VIP of `None` stands for having no VIPs.
#[derive(PartialEq, Eq, Hash)]
enum Key<'s> {
    Vip(Option<IpAddr>),
    VipOnInterface(Option<IpAddr>, Option<&'s IfName>),
}

fn keys(vips: impl Iterator<Item = IpAddr>, interface: Option<&IfName>) -> impl Iterator<Item = Key<'_>> {
    let mut vips = vips.peekable();
    let no_vip = vips.peek().is_none().then_some(None);
    vips.map(Some).chain(no_vip).flat_map(move |vip| [Key::Vip(vip), Key::VipOnInterface(vip, interface)])
}

/// Returns the virtual routers of a cluster, in groups that have the same VRID and address family.
pub(super) fn by_vrid<'s>(nodes: &[Node<'s>]) -> Vec<Vec<Router<'s>>> {
    let mut groups: BTreeMap<(Vrid, Family), Vec<Router<'s>>> = BTreeMap::new();
    for (node, Node { settings, .. }) in nodes.iter().enumerate() {
        let mut instances: BTreeMap<_, Vec<&InstanceSettings>> = BTreeMap::new();
        for instance in &settings.instances {
            instances.entry((instance.vrid, instance.family)).or_default().push(instance);
        }
        for (key, instances) in instances {
            add_node(groups.entry(key).or_default(), node, &instances);
        }
    }
    groups.into_values().collect()
}

/// Adds each instance of one node to the best match among `routers`, or as a new one. All have the same VRID.
fn add_node<'s>(routers: &mut Vec<Router<'s>>, node: usize, instances: &[&'s InstanceSettings]) {
    let mut index: HashMap<Key<'s>, VecDeque<usize>> = HashMap::new();
    for (position, router) in routers.iter().enumerate() {
        for key in keys(router.vips.keys().copied(), router.interface()) {
            index.entry(key).or_default().push_back(position);
        }
    }
    for &instance in instances {
        let mut candidates = BTreeSet::new();
        for key in keys(instance.vips(), instance.interface.as_ref()) {
            let Some(positions) = index.get_mut(&key) else { continue };
            while positions.front().is_some_and(|first| routers[*first].has_node(node)) {
                positions.pop_front();
            }
            let first = positions.iter().copied().take(MAX_CANDIDATES);
            candidates.extend(first.filter(|position| !routers[*position].has_node(node)));
            // Rating a candidate takes time linear in the instance's VIPs.
            if candidates.len() > 2 * MAX_CANDIDATES {
                break;
            }
        }
        let rate = |position: usize| Some((routers[position].affinity(instance)?, Reverse(position)));
        let best = candidates.into_iter().filter_map(rate).max();
        let position = best.map_or(routers.len(), |(_, Reverse(position))| position);
        if position == routers.len() {
            routers.push(Router::default());
        }
        routers[position].add((node, instance));
    }
}

/// A VIP that two nodes list in virtual routers with separate elections.
#[derive(Clone, Copy, Debug)]
pub struct ContestedVip<'s> {
    /// The address that both virtual routers have.
    pub vip: IpAddr,
    /// The instance on the earlier node.
    pub first: NodeInstance<'s>,
    /// The instance on the later node.
    pub second: NodeInstance<'s>,
}

/// Finds the virtual routers in which different nodes list the same VIP. Each elects its own MASTER, so the VIP is on two nodes.
///
/// Each entry adds a virtual router that the earlier entries lack, so the list stays short however many VIPs are shared.
pub(super) fn contested_vips<'s>(groups: &[Vec<Router<'s>>]) -> Vec<ContestedVip<'s>> {
    let mut listed: HashMap<Key<'s>, Vec<(usize, &Router<'s>, NodeInstance<'s>)>> = HashMap::new();
    let mut contested = Vec::new();
    let mut reported = HashSet::new();
    for (position, router) in groups.iter().flatten().enumerate() {
        let mut link_locals = 0;
        for (&vip, members) in &router.vips {
            let Some(&member) = members.first() else { continue };
            let key = if is_link_local(vip) {
                // Each of them may cost a comparison of all VIPs.
                link_locals += 1;
                if link_locals > MAX_CANDIDATES {
                    continue;
                }
                Key::VipOnInterface(Some(vip), member.1.interface.as_ref())
            } else {
                Key::Vip(Some(vip))
            };
            let others = listed.entry(key).or_default();
            let is_rival = |other: &Router<'s>| {
                !(router.reuses_on_one_node(other, vip)
                    || is_link_local(vip) && router.is_distinct_from(other))
            };
            let is_new = |other: &usize| !reported.contains(&position) || !reported.contains(other);
            let mut candidates = others.iter().take(MAX_CANDIDATES).filter(|(other, ..)| is_new(other));
            if let Some(&(other, _, rival)) = candidates.find(|(_, other, _)| is_rival(other)) {
                let (first, second) = if rival.0 < member.0 { (rival, member) } else { (member, rival) };
                contested.push(ContestedVip { vip, first, second });
                reported.extend([position, other]);
            }
            others.push((position, router, member));
        }
    }
    contested
}
