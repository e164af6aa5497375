//! Matches the instances of several nodes to the virtual routers that they form.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::net::IpAddr;

use super::node_instance::NodeInstance;
use super::routers::{MAX_CANDIDATES, Router};
use super::settings::{InstanceSettings, Node, RouterId};
use crate::units::IfName;

/// Returns the virtual routers of a cluster, in groups that have the same VRID and address family.
pub(super) fn routers_by_vrid<'s>(nodes: &[Node<'s>]) -> Vec<Vec<Router<'s>>> {
    let mut groups: BTreeMap<RouterId, Vec<Router<'s>>> = BTreeMap::new();
    for (node, Node { settings, .. }) in nodes.iter().enumerate() {
        let mut instances: BTreeMap<RouterId, Vec<&InstanceSettings>> = BTreeMap::new();
        for instance in &settings.instances {
            instances.entry(instance.router_id()).or_default().push(instance);
        }

        for (id, instances) in instances {
            add_node(groups.entry(id).or_default(), node, &instances);
        }
    }
    groups.into_values().collect()
}

/// Adds each instance of one node to the best match among `routers`, or as a new one. All have the same VRID.
fn add_node<'s>(routers: &mut Vec<Router<'s>>, node: usize, instances: &[&'s InstanceSettings]) {
    let mut index = RouterIndex::new(routers);
    for &instance in instances {
        let member = NodeInstance { node, instance };
        let candidates = index.candidates(routers, member);
        if let Some(position) = best_match(routers, &candidates, instance) {
            routers[position].add(member);
        } else {
            let mut router = Router::default();
            router.add(member);
            routers.push(router);
        }
    }
}

/// Returns the position of the candidate that matches `instance` best. The earliest candidate wins a tie.
fn best_match(
    routers: &[Router<'_>],
    candidates: &BTreeSet<usize>,
    instance: &InstanceSettings,
) -> Option<usize> {
    let mut best = None;
    let mut best_affinity = None;
    for &position in candidates {
        let affinity = routers[position].affinity(instance);
        // `None` is less than every `Some`, so a candidate without an affinity never wins.
        if affinity > best_affinity {
            best = Some(position);
            best_affinity = affinity;
        }
    }
    best
}

/// Looks up the positions of virtual routers by VIP, while the instances of one node are added.
struct RouterIndex<'s> {
    positions: HashMap<Key<'s>, VecDeque<usize>>,
}

impl<'s> RouterIndex<'s> {
    fn new(routers: &[Router<'s>]) -> Self {
        let mut positions: HashMap<Key<'s>, VecDeque<usize>> = HashMap::new();
        for (position, router) in routers.iter().enumerate() {
            for key in keys(router.vips(), router.interface()) {
                positions.entry(key).or_default().push_back(position);
            }
        }
        Self { positions }
    }

    /// Returns the positions of a limited number of virtual routers that `member` may belong to.
    fn candidates(&mut self, routers: &[Router<'s>], member: NodeInstance<'s>) -> BTreeSet<usize> {
        let NodeInstance { node, instance } = member;
        let mut candidates = BTreeSet::new();
        for key in keys(instance.vips(), instance.interface.as_ref()) {
            let Some(positions) = self.positions.get_mut(&key) else { continue };

            // Virtual routers that already have an instance of this node would use up the limit.
            while let Some(&first) = positions.front()
                && routers[first].has_node(node)
            {
                positions.pop_front();
            }
            for &position in positions.iter().take(MAX_CANDIDATES) {
                if !routers[position].has_node(node) {
                    candidates.insert(position);
                }
            }

            // Rating a candidate takes time linear in the instance's VIPs.
            if candidates.len() > 2 * MAX_CANDIDATES {
                break;
            }
        }
        candidates
    }
}

/// What an instance must have in common with a virtual router to match it.
#[derive(PartialEq, Eq, Hash)]
enum Key<'s> {
    Vip(IpAddr),
    VipOnInterface(IpAddr, Option<&'s IfName>),
    NoVip,
    NoVipOnInterface(Option<&'s IfName>),
}

fn keys(vips: impl Iterator<Item = IpAddr>, interface: Option<&IfName>) -> Vec<Key<'_>> {
    let mut keys = Vec::new();
    for vip in vips {
        keys.push(Key::Vip(vip));
        keys.push(Key::VipOnInterface(vip, interface));
    }
    if keys.is_empty() {
        return vec![Key::NoVip, Key::NoVipOnInterface(interface)];
    }
    keys
}
