//! Finds the instance that has a VIP.

use std::collections::HashMap;
use std::net::IpAddr;

use super::model::Model;
use super::probe::{Probe, ProbeHost};

/// The VIPs of a configuration. An election group is a sync group, or an instance outside any: its VIPs are always
/// on one node.
#[derive(Debug)]
pub struct VipIndex<'m> {
    /// The election group of each member of a sync group.
    groups: HashMap<&'m str, ElectionGroup<'m>>,
    /// The instance that has a VIP in an election group. Several groups can have the same VIP, as on different links.
    in_election_group: HashMap<(IpAddr, ElectionGroup<'m>), &'m str>,
    /// The first instance that has each VIP.
    first: HashMap<IpAddr, &'m str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum ElectionGroup<'m> {
    Instance(&'m str),
    SyncGroup(&'m str),
}

/// A VIP, with the name of its instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InstanceVip<'m> {
    /// The address.
    pub vip: IpAddr,
    /// Name of the `vrrp_instance` block.
    pub instance: &'m str,
}

impl<'m> VipIndex<'m> {
    /// Indexes the VIPs of all instances.
    pub fn new(model: &'m Model) -> Self {
        let mut index =
            Self { groups: HashMap::new(), in_election_group: HashMap::new(), first: HashMap::new() };
        for group in &model.sync_groups {
            for member in &group.members {
                index.groups.insert(member, ElectionGroup::SyncGroup(&group.name));
            }
        }

        for instance in &model.instances {
            let group = index.election_group_of(&instance.name);
            for vip in instance.all_addresses() {
                index.in_election_group.entry((vip.prefix.address(), group)).or_insert(&instance.name);
                index.first.entry(vip.prefix.address()).or_insert(&instance.name);
            }
        }
        index
    }

    /// Whether any instance has `address` as a VIP.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.first.contains_key(&address)
    }

    /// Returns `address` if it is a VIP of `instance`, or of another member of its sync group.
    pub fn own_vip(&self, instance: &'m str, address: IpAddr) -> Option<InstanceVip<'m>> {
        let instance = self.in_election_group.get(&(address, self.election_group_of(instance)))?;
        Some(InstanceVip { vip: address, instance })
    }

    /// Returns a destination of `probe` that is a VIP which can be on another node than the VIPs of `instance`.
    pub fn foreign_vip(&self, instance: &'m str, probe: &Probe) -> Option<InstanceVip<'m>> {
        for &address in probe.hosts().iter().flat_map(ProbeHost::addresses) {
            if let Some(other) = self.first.get(&address)
                && self.own_vip(instance, address).is_none()
            {
                return Some(InstanceVip { vip: address, instance: other });
            }
        }
        None
    }

    fn election_group_of(&self, instance: &'m str) -> ElectionGroup<'m> {
        self.groups.get(instance).copied().unwrap_or(ElectionGroup::Instance(instance))
    }
}
