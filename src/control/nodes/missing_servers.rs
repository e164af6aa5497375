//! Finds the virtual servers that one node has and another lacks.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;

use vrrpd_model::cluster::{NodeSettings, ServerSettings};
use vrrpd_model::config::virtual_server::Protocol;

/// The virtual servers and group entries that are lost when VIPs move from one node to another, by their address.
#[derive(Debug)]
pub(super) struct MissingServers(HashMap<Option<IpAddr>, Vec<String>>);

impl MissingServers {
    /// Compares two nodes, apart from the differences that either allows. Returns `None` if their virtual servers are
    /// equal or cannot be compared.
    pub(super) fn between(from: &NodeSettings, to: &NodeSettings) -> Option<Self> {
        let (wanted, held) = (from.virtual_servers.as_ref()?, to.virtual_servers.as_ref()?);
        // Another firewall mark, range or group may have replaced them.
        if wanted == held || only_in(held, wanted).any(|(_, service)| address(service).is_none()) {
            return None;
        }
        let allowed = [from, to].map(|settings| settings.allowed_lints.get("servers-differ"));
        let mut names: HashMap<_, Vec<_>> = HashMap::new();
        for (server, service) in only_in(wanted, held) {
            if !allowed.iter().flatten().any(|blocks| blocks.contains(server.name())) {
                let protocol = server.protocol().map(|one| format!(" ({})", one.name())).unwrap_or_default();
                names.entry(address(service)).or_default().push(format!("{service}{protocol}"));
            }
        }
        Some(Self(names))
    }

    /// Returns the names of those that may be on one of `vips`.
    pub(super) fn on(&self, vips: impl Iterator<Item = IpAddr>) -> Vec<&str> {
        let addresses: BTreeSet<_> = vips.map(Some).chain([None]).collect();
        addresses.iter().filter_map(|address| self.0.get(address)).flatten().map(String::as_str).collect()
    }
}

/// Iterates over the services of `these` that `others` lack, each after its virtual server.
fn only_in<'a>(
    these: &'a [ServerSettings],
    others: &[ServerSettings],
) -> impl Iterator<Item = (&'a ServerSettings, &'a str)> {
    let (mut blocks, mut services) = (Names::default(), Names::default());
    for server in others {
        blocks.insert(server.name(), server.protocol());
        for service in server.services() {
            services.insert(service, server.protocol());
        }
    }
    let all = these.iter().flat_map(|server| server.services().map(move |service| (server, service)));
    // If either node does not report the entries of a group, its name stands for all of them.
    all.filter(move |(server, service)| {
        let has = |names: &Names<'_>, name| names.contains(name, server.protocol());
        !(has(&services, service) || has(&services, server.name()) || has(&blocks, service))
    })
}

/// The names of virtual servers or services with their protocols. An unknown protocol matches any.
#[derive(Default)]
struct Names<'a>(HashMap<&'a str, BTreeSet<Option<Protocol>>>);

impl<'a> Names<'a> {
    fn insert(&mut self, name: &'a str, protocol: Option<Protocol>) {
        self.0.entry(name).or_default().insert(protocol);
    }

    fn contains(&self, name: &str, protocol: Option<Protocol>) -> bool {
        self.0
            .get(name)
            .is_some_and(|known| protocol.is_none() || known.contains(&protocol) || known.contains(&None))
    }
}

/// Returns the address of a service; `None` for a firewall mark, a range or a whole group.
fn address(service: &str) -> Option<IpAddr> {
    service.split_once(' ')?.0.parse().ok()
}
