//! The settings of a virtual server that nodes compare. Nodes exchange them as JSON, so a new field needs a default.

use std::borrow::Borrow;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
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
    /// The sorted entries of its `virtual_server_group`. Empty without one.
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
        let groups = LazyCell::new(|| entries_by_group(model));
        servers.map(move |server| Self::of(server.borrow(), &groups))
    }

    fn of(server: &VirtualServer, groups: &HashMap<&str, &[GroupEntry]>) -> Self {
        let group = match &server.service {
            Service::Group(name) => groups.get(name.as_str()).copied().unwrap_or_default(),
            Service::Address { .. } | Service::Fwmark(_) => &[],
        };
        let has_address = matches!(server.service, Service::Address { .. })
            || group.iter().any(|entry| entry.address_count() > 0);
        let protocol = if has_address { Some(server.effective_protocol()) } else { None };
        let entries: BTreeSet<String> = group.iter().flat_map(service_names).collect();

        Self {
            name: server.service.block_name(),
            real_servers: hash_real_servers(server),
            entries: entries.into_iter().collect(),
            protocol,
        }
    }

    /// Returns what follows `virtual_server` in the configuration.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the protocol; `None` for firewall marks.
    pub fn protocol(&self) -> Option<Protocol> {
        self.protocol
    }

    /// Iterates over the entries of its group, written like [`Self::name`]. Without any, it yields that name.
    pub fn services(&self) -> impl Iterator<Item = &str> {
        let names = if self.entries.is_empty() { std::slice::from_ref(&self.name) } else { &self.entries };
        names.iter().map(String::as_str)
    }

    pub(super) fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        std::iter::once(&mut self.name).chain(&mut self.entries)
    }

    /// Names what differs between two nodes' virtual servers of one name, of which there is one for each protocol.
    pub(super) fn difference(ours: &[&Self], theirs: &[&Self]) -> Option<&'static str> {
        let our_hashes = hashes_by_protocol(ours);
        let their_hashes = hashes_by_protocol(theirs);
        if !our_hashes.keys().eq(their_hashes.keys()) {
            return Some("protocols");
        }
        if our_hashes != their_hashes {
            return Some("real servers");
        }

        if ours.first()?.entries != theirs.first()?.entries {
            return Some("`virtual_server_group` entries");
        }
        None
    }
}

/// Groups the hashes of the real servers by protocol.
fn hashes_by_protocol(servers: &[&ServerSettings]) -> BTreeMap<Option<Protocol>, BTreeSet<u64>> {
    let mut hashes: BTreeMap<_, BTreeSet<u64>> = BTreeMap::new();
    for server in servers {
        hashes.entry(server.protocol).or_default().insert(server.real_servers);
    }
    hashes
}

fn hash_real_servers(server: &VirtualServer) -> u64 {
    let sorted: BTreeSet<SocketAddr> =
        server.real_servers.iter().map(|real| SocketAddr::new(real.address, real.port)).collect();
    stable_hash(sorted.iter().flat_map(|real| format!("{real} ").into_bytes()))
}

fn entries_by_group(model: &Model) -> HashMap<&str, &[GroupEntry]> {
    let mut entries = HashMap::new();
    for group in &model.virtual_server_groups {
        // Of two groups with one name, the first applies.
        entries.entry(group.name.as_str()).or_insert(group.entries.as_slice());
    }
    entries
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
