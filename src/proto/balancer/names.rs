//! What virtual and real servers are called in the log, in FIFOs and in mails.

use std::net::{IpAddr, SocketAddr};

use vrrpd_model::config::virtual_server::{Protocol, Service};
use vrrpd_model::config::{Model, VirtualServer};

use super::plan::{Key, keys};

/// `[10.0.0.1]:tcp:80`, `[GROUP]:0`, `FWM 5`.
pub(super) fn of_virtual_server(key: &Key) -> String {
    match key {
        Key::Address(address, port, protocol) => at(*address, *protocol, *port),
        Key::Fwmark(mark) => format!("FWM {mark}"),
        Key::Group(name, number) => format!("[{name}]:{number}"),
    }
}

/// What people call it: `10.0.0.1:80/tcp`, `fwmark:5`, `group:NAME`, `group:NAME#2` when it is the second one of a group.
pub(super) fn title_of_virtual_server(key: &Key) -> String {
    match key {
        // As the table has it.
        Key::Address(address, port, protocol) => {
            format!("{}/{}", SocketAddr::new(*address, *port), word(Some(protocol.unwrap_or(Protocol::Udp))))
        }
        Key::Fwmark(mark) => format!("fwmark:{mark}"),
        Key::Group(name, 0) => format!("group:{name}"),
        Key::Group(name, number) => format!("group:{name}#{}", number + 1),
    }
}

/// What people call a server of it: `10.0.0.2:80`.
pub(super) fn title_of_member(key: &Key, address: IpAddr, port: u16) -> String {
    let port = match key {
        Key::Address(_, own, _) if port == 0 => *own,
        Key::Address(..) | Key::Fwmark(_) | Key::Group(..) => port,
    };
    SocketAddr::new(address, port).to_string()
}

/// Every virtual server of a configuration with its real servers, as people call them.
pub fn titles(model: &Model) -> impl Iterator<Item = (String, Vec<String>)> {
    model.virtual_servers.iter().zip(keys(model)).map(|(server, key)| {
        let reals = server.real_servers.iter();
        let reals = reals.map(|real| title_of_member(&key, real.address, real.port)).collect();
        (title_of_virtual_server(&key), reals)
    })
}

/// What the name of a real server with this port says besides its address: protocol and, when it has none, port are the
/// virtual server's.
pub(super) fn named(server: &VirtualServer, port: u16) -> (Option<Protocol>, u16) {
    let port = match server.service {
        Service::Address { port: own, .. } if port == 0 => own,
        Service::Address { .. } | Service::Fwmark(_) | Service::Group(_) => port,
    };
    (server.protocol, port)
}

/// `[10.0.0.2]:tcp:80`.
pub(super) fn at(address: IpAddr, protocol: Option<Protocol>, port: u16) -> String {
    format!("[{address}]:{}:{port}", word(protocol))
}

fn word(protocol: Option<Protocol>) -> &'static str {
    match protocol {
        Some(Protocol::Tcp) => "tcp",
        Some(Protocol::Udp) => "udp",
        Some(Protocol::Sctp) => "sctp",
        None => "none",
    }
}
