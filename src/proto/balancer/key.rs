//! The identity of a virtual server, from which its names are derived.

use std::collections::HashMap;
use std::net::IpAddr;

use vrrpd_model::config::virtual_server::{Protocol, Service};
use vrrpd_model::config::{Model, VirtualServer};

/// The address, firewall mark or group that identifies a virtual server. An IPv4 and an IPv6 virtual server
/// can have the same key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Key {
    Address(IpAddr, u16, Option<Protocol>),
    Fwmark(u32),
    /// The name of a `virtual_server_group`, and how many earlier virtual servers in the configuration use
    /// that group.
    Group(String, usize),
}

pub(super) fn keys(model: &Model) -> impl Iterator<Item = Key> {
    let mut groups = Groups::default();
    model.virtual_servers.iter().map(move |server| groups.key(server))
}

/// How many virtual servers have used each `virtual_server_group` so far.
#[derive(Default)]
pub(super) struct Groups(HashMap<String, usize>);

impl Groups {
    /// Returns the identifying [`Key`] of `server`. Call it for each virtual server in configuration order.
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
