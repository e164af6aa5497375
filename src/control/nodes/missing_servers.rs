//! Finds the virtual servers that one node has and another lacks.
//!
//! The lint `servers-differ` compares blocks by name, and reports any difference. This module compares the traffic that
//! they receive, so that renaming a group or adding a real server does not prevent a move.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;

use vrrpd_model::cluster::{NodeSettings, ServerSettings};
use vrrpd_model::config::virtual_server::Protocol;

/// Limit on the ranges and marks with which each missing service is compared, so that the time stays linear.
const MAX_BROAD_SERVICES: usize = 64;

/// The virtual servers and group entries that are lost when VIPs move from one node to another, by their address.
#[derive(Debug)]
pub(super) struct MissingServers(HashMap<Option<IpAddr>, Vec<String>>);

impl MissingServers {
    /// Compares two nodes, apart from the differences that either allows. Returns `None` if their virtual servers are
    /// equal or cannot be compared.
    pub(super) fn between(from: &NodeSettings, to: &NodeSettings) -> Option<Self> {
        let wanted = from.virtual_servers.as_ref()?;
        let held = to.virtual_servers.as_ref()?;
        if wanted == held {
            return None;
        }

        // A range or mark that only `to` has may receive the traffic of a service that `to` lacks.
        let mut broad_services = only_in(held, wanted);
        broad_services.retain(|service| service.address().is_none());
        broad_services.truncate(MAX_BROAD_SERVICES);

        let mut names: HashMap<_, Vec<_>> = HashMap::new();
        for service in only_in(wanted, held) {
            let is_covered = broad_services.iter().any(|other| other.covers(&service));
            if !is_covered && !service.is_allowed_by(from) && !service.is_allowed_by(to) {
                names.entry(service.address()).or_default().push(service.describe());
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

/// A virtual server, or one entry of its group.
struct Service<'a> {
    server: &'a ServerSettings,
    /// The address and port, range, mark or group, in the syntax of the configuration.
    name: &'a str,
    traffic: Option<Traffic>,
}

/// The traffic that a service receives.
#[derive(Clone, Copy)]
enum Traffic {
    Addresses { first: IpAddr, last: IpAddr, port: u16 },
    FirewallMark,
}

impl Traffic {
    /// Parses one of [`ServerSettings::services`]. The reports of other nodes have only this text.
    fn parse(name: &str) -> Option<Self> {
        match name.split_once(' ')? {
            ("fwmark", _) => Some(Self::FirewallMark),
            (addresses, port) => {
                let (first, last) = addresses.split_once('-').unwrap_or((addresses, addresses));
                Some(Self::Addresses {
                    first: first.parse().ok()?,
                    last: last.parse().ok()?,
                    port: port.parse().ok()?,
                })
            }
        }
    }
}

impl Service<'_> {
    /// Returns the only address; `None` for a firewall mark or a range.
    fn address(&self) -> Option<IpAddr> {
        match self.traffic? {
            Traffic::Addresses { first, last, .. } if first == last => Some(first),
            _ => None,
        }
    }

    /// Whether this service receives the traffic of `other`, or the reports cannot show that it does not.
    fn covers(&self, other: &Self) -> bool {
        match (self.traffic, other.traffic) {
            // The number of a mark is local to a node's firewall.
            (Some(Traffic::FirewallMark), Some(Traffic::FirewallMark)) => true,
            (
                Some(Traffic::Addresses { first, last, port }),
                Some(Traffic::Addresses { first: other_first, last: other_last, port: other_port }),
            ) => {
                let has_protocol =
                    other.server.protocol().is_none() || self.server.protocol() == other.server.protocol();
                has_protocol && port == other_port && first <= other_first && other_last <= last
            }
            _ => false,
        }
    }

    fn is_allowed_by(&self, settings: &NodeSettings) -> bool {
        settings.allowed_lints.allows("servers-differ", self.server.name())
    }

    fn describe(&self) -> String {
        match self.server.protocol() {
            Some(protocol) => format!("{} ({})", self.name, protocol.name()),
            None => self.name.to_owned(),
        }
    }
}

/// Returns the services of `these` that `others` lack.
fn only_in<'a>(these: &'a [ServerSettings], others: &[ServerSettings]) -> Vec<Service<'a>> {
    let mut services = Names::default();
    for server in others {
        for service in server.services() {
            services.insert(service, server.protocol());
        }
    }

    let mut missing = Vec::new();
    for server in these {
        let protocol = server.protocol();
        for name in server.services() {
            if !services.contains(name, protocol) {
                missing.push(Service { server, name, traffic: Traffic::parse(name) });
            }
        }
    }
    missing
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
