//! Finds the virtual servers that one node has and another lacks.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::net::IpAddr;

use vrrpd_model::cluster::{NodeSettings, ServerSettings};

/// The names of the virtual servers that are lost when VIPs move from one node to another, by their address. Firewall
/// marks and groups have none.
#[derive(Debug)]
pub(super) struct MissingServers<'a>(HashMap<Option<IpAddr>, Vec<&'a str>>);

impl<'a> MissingServers<'a> {
    /// Compares two nodes, apart from the differences that either allows. Returns `None` if their virtual servers are
    /// equal or cannot be compared.
    pub(super) fn between(from: &'a NodeSettings, to: &NodeSettings) -> Option<Self> {
        let (wanted, held) = (from.virtual_servers.as_ref()?, to.virtual_servers.as_ref()?);
        // Another firewall mark or group may have replaced them.
        if wanted == held || only_in(held, wanted).any(|one| one.address().is_none()) {
            return None;
        }
        let allowed = [from, to].map(|settings| settings.allowed_lints.get("servers-differ"));
        let mut names: HashMap<_, Vec<_>> = HashMap::new();
        for server in only_in(wanted, held) {
            if !allowed.iter().flatten().any(|blocks| blocks.contains(server.name())) {
                names.entry(server.address()).or_default().push(server.name());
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

fn only_in<'a>(
    these: &'a [ServerSettings],
    others: &[ServerSettings],
) -> impl Iterator<Item = &'a ServerSettings> {
    let others: HashSet<&str> = others.iter().map(ServerSettings::name).collect();
    these.iter().filter(move |one| !others.contains(one.name()))
}
