//! The virtual IPs of a configuration, which are normally missing on a backup node.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::Model;
use vrrpd_model::config::virtual_server::{GroupEntry, Service};

/// The addresses of all VRRP instances and virtual servers. Cheap to clone.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Vips(Arc<[RangeInclusive<IpAddr>]>);

impl Vips {
    /// Collects the VIPs of a configuration. Addresses of virtual servers are included because a `quorum_up`
    /// script or a separate VRRP daemon may manage them.
    pub fn of<'s>(model: &Model, services: impl Iterator<Item = &'s Service>) -> Self {
        let servers = services.filter_map(|service| match *service {
            Service::Address { address, .. } => Some(address),
            Service::Fwmark(_) | Service::Group(_) => None,
        });
        let entries = model.virtual_server_groups.iter().flat_map(|group| &group.entries);
        let groups = entries.filter_map(|entry| match *entry {
            GroupEntry::Range { first, last, .. } => Some(first..=last),
            GroupEntry::Fwmark { .. } => None,
        });
        let addresses = model.global.balancing.instance_vips.iter().copied().chain(servers);
        Self(addresses.map(|address| address..=address).chain(groups).collect())
    }

    pub(super) fn contains(&self, address: IpAddr) -> bool {
        self.0.iter().any(|range| range.contains(&address))
    }
}
