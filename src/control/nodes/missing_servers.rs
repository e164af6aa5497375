//! Finds the virtual servers that one node has and another lacks.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::net::IpAddr;

use vrrpd_model::cluster::{NodeSettings, ServerSettings};

/// The virtual servers and group entries that are lost when VIPs move from one node to another, by their address.
#[derive(Debug)]
pub(super) struct MissingServers<'a>(HashMap<Option<IpAddr>, Vec<&'a str>>);

impl<'a> MissingServers<'a> {
    /// Compares two nodes, apart from the differences that either allows. Returns `None` if their virtual servers are
    /// equal or cannot be compared.
    pub(super) fn between(from: &'a NodeSettings, to: &NodeSettings) -> Option<Self> {
        let (wanted, held) = (from.virtual_servers.as_ref()?, to.virtual_servers.as_ref()?);
        // Another firewall mark, range or group may have replaced them.
        if wanted == held || only_in(held, wanted).any(|(_, service)| address(service).is_none()) {
            return None;
        }
        let allowed = [from, to].map(|settings| settings.allowed_lints.get("servers-differ"));
        let mut names: HashMap<_, Vec<_>> = HashMap::new();
        for (block, service) in only_in(wanted, held) {
            if !allowed.iter().flatten().any(|blocks| blocks.contains(block)) {
                names.entry(address(service)).or_default().push(service);
            }
        }
        Some(Self(names))
    }

    /// Returns the names of those that may be on one of `vips`.
    pub(super) fn on(&self, vips: impl Iterator<Item = IpAddr>) -> Vec<&'a str> {
        let addresses: BTreeSet<_> = vips.map(Some).chain([None]).collect();
        addresses.iter().filter_map(|address| self.0.get(address)).flatten().copied().collect()
    }
}

/// Iterates over the services of `these` that `others` lack, each after the name of its block.
fn only_in<'a>(
    these: &'a [ServerSettings],
    others: &[ServerSettings],
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let blocks: HashSet<&str> = others.iter().map(ServerSettings::name).collect();
    let services: HashSet<&str> = others.iter().flat_map(ServerSettings::services).collect();
    let all = these.iter().flat_map(|one| one.services().map(|service| (one.name(), service)));
    // If either node does not report the entries of a group, its name stands for all of them.
    all.filter(move |(block, service)| {
        !(services.contains(service) || services.contains(block) || blocks.contains(service))
    })
}

/// Returns the address of a service; `None` for a firewall mark, a range or a whole group.
fn address(service: &str) -> Option<IpAddr> {
    service.split_once(' ')?.0.parse().ok()
}
