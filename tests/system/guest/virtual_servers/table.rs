//! Formats an IPVS table like `ipvsadm -Ln`: a line per service, and an indented line per real server.

use vrrpd::config::model::virtual_server::{Checksum, Forwarding, Protocol, Tunnel};
use vrrpd::units::Family;
use vrrpd_proto::balancer::{DestinationId, DestinationSettings, Selector, TableEntry};

pub(crate) fn lines(table: &[TableEntry]) -> Vec<String> {
    let entry = |entry: &TableEntry| {
        let destinations = entry.destinations.iter().map(|(id, settings)| destination(id, settings));
        std::iter::once(service(entry)).chain(destinations).collect::<Vec<_>>()
    };
    sorted(table.iter().flat_map(entry).collect())
}

fn service(entry: &TableEntry) -> String {
    let settings = &entry.settings;
    let mut words = match entry.id.selector {
        Selector::Address { protocol, address, port } => {
            let protocol = match protocol {
                Protocol::Tcp => "TCP",
                Protocol::Udp => "UDP",
                Protocol::Sctp => "SCTP",
            };
            format!("{protocol} {} {}", std::net::SocketAddr::new(address, port), settings.scheduler)
        }
        Selector::Fwmark(mark) if entry.id.family == Family::V6 => {
            format!("FWM {mark} IPv6 {}", settings.scheduler)
        }
        Selector::Fwmark(mark) => format!("FWM {mark} {}", settings.scheduler),
    };
    if let Some(time) = settings.persistence {
        words += &format!(" persistent {}", time.as_secs());
    }
    if let Some(mask) = settings.granularity {
        words += &format!(" mask {}", std::net::Ipv4Addr::from_bits(mask));
    }
    if let Some(engine) = &settings.engine {
        words += &format!(" pe {engine}");
    }
    for (flag, number) in settings.scheduler_flags.iter().zip(1..) {
        words += &if *flag { format!(" flag-{number}") } else { String::new() };
    }
    words + if settings.one_packet { " ops" } else { "" }
}

fn destination(id: &DestinationId, settings: &DestinationSettings) -> String {
    let checksum = |checksum| match checksum {
        Checksum::None => "",
        Checksum::Full => " csum",
        Checksum::Remote => " remcsum",
    };
    let by = match settings.forwarding {
        Forwarding::Nat => "Masq".to_owned(),
        Forwarding::Direct => "Route".to_owned(),
        Forwarding::Tunnel(Tunnel::Ipip) => "Tunnel".to_owned(),
        Forwarding::Tunnel(Tunnel::Gue { port, checksum: sum }) => {
            format!("Tunnel gue {port}{}", checksum(sum))
        }
        Forwarding::Tunnel(Tunnel::Gre { checksum: sum }) => format!("Tunnel gre{}", checksum(sum)),
    };
    let limits = match (settings.upper_threshold, settings.lower_threshold) {
        (0, 0) => String::new(),
        (upper, lower) => format!(" between {lower} and {upper}"),
    };
    let address = std::net::SocketAddr::new(id.address, id.port);
    format!("  {address} {by} {}{limits}", settings.weight)
}

/// Sorts the services and their real servers, which the kernel lists in its own order.
pub(crate) fn sorted(lines: Vec<String>) -> Vec<String> {
    let mut services: Vec<Vec<String>> = Vec::new();
    for line in lines {
        match services.last_mut() {
            Some(service) if line.starts_with(' ') => service.push(line),
            _ => services.push(vec![line]),
        }
    }
    services.iter_mut().for_each(|service| service[1..].sort_unstable());
    services.sort_unstable();
    services.concat()
}

pub(crate) fn indented(lines: &[String]) -> String {
    lines.iter().map(|line| format!("    {line}")).collect::<Vec<_>>().join("\n")
}
