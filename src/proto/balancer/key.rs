//! The identity of a virtual server, from which its names are derived.

use std::collections::HashMap;
use std::net::IpAddr;

use vrrpd_model::config::virtual_server::{Protocol, Service};
use vrrpd_model::config::{Model, VirtualServer};

/// The parts of a virtual server's name. Its IPv4 and IPv6 variants can have the same key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Key {
    Address(IpAddr, u16, Option<Protocol>),
    Fwmark(u32),
    /// A group name, and the number of earlier virtual servers that use the group.
    Group(String, usize),
}

/// The key of each virtual server in `model`.
pub(super) fn keys(model: &Model) -> impl Iterator<Item = Key> {
    let mut groups = Groups::default();
    model.virtual_servers.iter().map(move |server| groups.key(server))
}

/// How many virtual servers have used each group so far.
#[derive(Default)]
pub(super) struct Groups(HashMap<String, usize>);

impl Groups {
    /// The key of the next virtual server.
    pub(super) fn key(&mut self, server: &VirtualServer) -> Key {
        match &server.service {
            Service::Address { address, port } => Key::Address(*address, *port, server.protocol),
            Service::Fwmark(mark) => Key::Fwmark(*mark),
            Service::Group(name) => {
                let count = self.0.entry(name.clone()).or_default();
                *count += 1;
                Key::Group(name.clone(), *count - 1)
            }
        }
    }
}
