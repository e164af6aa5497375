//! The settings of a virtual server that nodes compare. Nodes exchange them as JSON, so a new field needs a default.

use std::borrow::Borrow;
use std::cell::LazyCell;
use std::collections::{BTreeSet, HashMap};
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::config::virtual_server::{GroupEntry, Protocol, Service, addresses_between};
use crate::config::{Model, VirtualServer};
use crate::units::stable_hash;

/// A range of up to this many addresses is compared address by address. Longer ones would make the report too large.
const MAX_LISTED_ADDRESSES: u128 = 32;

/// A `virtual_server`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerSettings {
    name: String,
    /// A hash of the real servers' addresses and ports, of which there can be too many to send.
    real_servers: u64,
    /// The sorted entries of its `virtual_server_group`. Empty without one, and from a version that does not report them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    entries: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    protocol: Option<Protocol>,
}

impl ServerSettings {
    /// Extracts the settings of each virtual server. `model` supplies the `virtual_server_group` blocks.
    pub fn of_each(
        servers: impl Iterator<Item = impl Borrow<VirtualServer>>,
        model: &Model,
    ) -> impl Iterator<Item = Self> {
        let groups: LazyCell<HashMap<_, _>, _> = LazyCell::new(|| {
            // Of two groups with one name, the first applies.
            let groups = model.virtual_server_groups.iter().rev();
            groups.map(|group| (group.name.as_str(), group.entries.as_slice())).collect()
        });
        servers.map(move |server| Self::of(server.borrow(), &groups))
    }

    fn of(server: &VirtualServer, groups: &HashMap<&str, &[GroupEntry]>) -> Self {
        let real_servers: BTreeSet<SocketAddr> =
            server.real_servers.iter().map(|real| SocketAddr::new(real.address, real.port)).collect();
        let group = match &server.service {
            Service::Group(name) => groups.get(name.as_str()).copied().unwrap_or_default(),
            Service::Address { .. } | Service::Fwmark(_) => &[],
        };
        let has_address = matches!(server.service, Service::Address { .. })
            || group.iter().any(|entry| entry.address_count() > 0);
        Self {
            name: server.service.block_name(),
            real_servers: stable_hash(real_servers.iter().flat_map(|real| format!("{real} ").into_bytes())),
            entries: Vec::from_iter(group.iter().flat_map(service_names).collect::<BTreeSet<_>>()),
            protocol: has_address.then(|| server.effective_protocol()),
        }
    }

    /// Returns what follows `virtual_server` in the configuration.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the protocol; `None` for firewall marks, and from a version that does not report it.
    pub fn protocol(&self) -> Option<Protocol> {
        self.protocol
    }

    /// Iterates over the entries of its group, written like [`Self::name`]. Without any, it yields that name.
    pub fn services(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(String::as_str).chain(self.entries.is_empty().then(|| self.name()))
    }

    pub(super) fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        std::iter::once(&mut self.name).chain(&mut self.entries)
    }

    /// Names what differs between two nodes' virtual servers of one name, of which there is one for each protocol.
    pub(super) fn difference(ours: &[&Self], theirs: &[&Self]) -> Option<&'static str> {
        let all = || ours.iter().chain(theirs);
        let has_protocols = all().all(|one| one.protocol.is_some());
        let protocol = |one: &&Self| one.protocol.filter(|_| has_protocols);
        let protocols = |servers: &[&Self]| BTreeSet::from_iter(servers.iter().map(protocol));
        let real_servers = |servers: &[&Self]| {
            BTreeSet::from_iter(servers.iter().map(|one| (protocol(one), one.real_servers)))
        };
        if protocols(ours) != protocols(theirs) {
            Some("protocols")
        } else if real_servers(ours) != real_servers(theirs) {
            Some("real servers")
        } else {
            let has_entries = all().all(|one| !one.entries.is_empty());
            (has_entries && ours.first()?.entries != theirs.first()?.entries)
                .then_some("`virtual_server_group` entries")
        }
    }
}

fn service_names(entry: &GroupEntry) -> Vec<String> {
    match *entry {
        GroupEntry::Range { first, last, port } if entry.address_count() > MAX_LISTED_ADDRESSES => {
            vec![format!("{first}-{last} {port}")]
        }
        GroupEntry::Range { first, last, port } => addresses_between(first, last)
            .map(|address| Service::Address { address, port }.block_name())
            .collect(),
        GroupEntry::Fwmark { mark, .. } => vec![Service::Fwmark(mark).block_name()],
    }
}
