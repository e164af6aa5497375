//! The names of virtual and real servers. Logs, FIFOs and emails use keepalived's format; status output and
//! commands use a shorter display name, the title.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};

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

/// The name of a virtual server in keepalived's format: `[10.0.0.1]:tcp:80`, `[GROUP]:0` or `FWM 5`.
pub(super) fn of_virtual_server(key: &Key) -> String {
    match key {
        Key::Address(address, port, protocol) => endpoint(*address, *protocol, *port),
        Key::Fwmark(mark) => format!("FWM {mark}"),
        Key::Group(name, number) => format!("[{name}]:{number}"),
    }
}

/// The display name of a virtual server: `10.0.0.1:80/tcp`, `fwmark:5`, `group:NAME`, or `group:NAME#2` for
/// the second one that uses the group.
pub(super) fn title_of_virtual_server(key: &Key) -> String {
    match key {
        Key::Address(address, port, protocol) => {
            let protocol = protocol_name(Some(protocol.unwrap_or_default()));
            format!("{}/{protocol}", SocketAddr::new(*address, *port))
        }
        Key::Fwmark(mark) => format!("fwmark:{mark}"),
        Key::Group(name, 0) => format!("group:{name}"),
        Key::Group(name, number) => format!("group:{name}#{}", number + 1),
    }
}

/// The display name of one virtual server, without its position among those that share a group.
pub fn title(server: &VirtualServer) -> String {
    title_of_virtual_server(&Groups::default().key(server))
}

/// The display name of each virtual server in `model`, with those of its real servers.
pub fn titles(model: &Model) -> impl Iterator<Item = (String, Vec<String>)> {
    let mut groups = Groups::default();
    model.virtual_servers.iter().map(move |server| {
        let reals = server.real_servers.iter();
        let reals =
            reals.map(|real| SocketAddr::new(real.address, shown_port(server, real.port)).to_string());
        (title_of_virtual_server(&groups.key(server)), reals.collect())
    })
}

/// Returns the port in the names of a real or sorry server. Port 0 is replaced by the virtual server's port.
pub(super) fn shown_port(server: &VirtualServer, port: u16) -> u16 {
    match server.service {
        Service::Address { port: own, .. } if port == 0 => own,
        Service::Address { .. } | Service::Fwmark(_) | Service::Group(_) => port,
    }
}

/// Formats an endpoint as keepalived does: `[10.0.0.2]:tcp:80`.
pub(super) fn endpoint(address: IpAddr, protocol: Option<Protocol>, port: u16) -> String {
    format!("[{address}]:{}:{port}", protocol_name(protocol))
}

pub(super) fn protocol_name(protocol: Option<Protocol>) -> &'static str {
    match protocol {
        Some(Protocol::Tcp) => "tcp",
        Some(Protocol::Udp) => "udp",
        Some(Protocol::Sctp) => "sctp",
        None => "none",
    }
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
