//! Encodes IPVS commands as netlink attributes.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::virtual_server::{Checksum, Forwarding, Protocol, Tunnel};
use vrrpd_model::units::Family;
use vrrpd_proto::balancer::{DestinationId, DestinationSettings, Selector, ServiceId, ServiceSettings};

use super::constants;
use crate::kernel::netlink::Attributes;

/// Appends the attributes that identify an IPVS service.
fn service_id(list: Attributes, id: &ServiceId) -> Attributes {
    let family = list.value(constants::SVC_AF, address_family(id.family));
    match id.selector {
        Selector::Fwmark(mark) => family.value(constants::SVC_FWMARK, mark.to_ne_bytes()),
        Selector::Address { protocol, address, port } => family
            .value(constants::SVC_PROTOCOL, protocol_number(protocol).to_ne_bytes())
            .value(constants::SVC_ADDR, address_bytes(address))
            .value(constants::SVC_PORT, port.to_be_bytes()),
    }
}

/// The payload of an IPVS command about a service. A command that adds or changes the service needs `settings`.
pub(super) fn service(id: &ServiceId, settings: Option<&ServiceSettings>) -> Attributes {
    Attributes::default().within(constants::ABOUT_SERVICE, |list| {
        let mut list = service_id(list, id);
        let Some(settings) = settings else { return list };
        list = list.text(constants::SVC_SCHED_NAME, &settings.scheduler);
        if let Some(engine) = &settings.engine {
            list = list.text(constants::SVC_PE_NAME, engine);
        }
        // The flags are followed by the mask of the flags to change.
        list.bytes(constants::SVC_FLAGS, [flags(settings), u32::MAX].map(u32::to_ne_bytes).as_flattened())
            .value(constants::SVC_TIMEOUT, seconds(settings.persistence.unwrap_or_default()))
            .value(constants::SVC_NETMASK, granularity(id.family, settings.granularity))
    })
}

fn flags(settings: &ServiceSettings) -> u32 {
    let chosen = settings.scheduler_flags.iter().zip(constants::FLAG_SCHEDULER).filter(|(set, _)| **set);
    let of_scheduler = chosen.fold(0, |flags, (_, flag)| flags | flag);
    let persistent = if settings.persistence.is_some() { constants::FLAG_PERSISTENT } else { 0 };
    let one_packet = if settings.one_packet { constants::FLAG_ONE_PACKET } else { 0 };
    of_scheduler | persistent | one_packet
}

/// Encodes the persistence granularity: an IPv4 mask in network byte order, or an IPv6 prefix length in host
/// byte order.
fn granularity(family: Family, granularity: Option<u32>) -> [u8; 4] {
    match family {
        Family::V4 => granularity.unwrap_or(u32::MAX).to_be_bytes(),
        Family::V6 => granularity.unwrap_or(128).to_ne_bytes(),
    }
}

/// The payload of an IPVS command about a destination of the service `of`. A command that adds or changes the
/// destination needs `settings`.
pub(super) fn destination(
    of: &ServiceId,
    id: &DestinationId,
    settings: Option<&DestinationSettings>,
) -> Attributes {
    service(of, None).within(constants::ABOUT_DEST, |list| {
        let list = list
            .value(constants::DEST_ADDR_FAMILY, address_family(Family::of(id.address)))
            .value(constants::DEST_ADDR, address_bytes(id.address))
            .value(constants::DEST_PORT, id.port.to_be_bytes());
        let Some(settings) = settings else { return list };
        destination_settings(list, settings)
    })
}

fn destination_settings(list: Attributes, settings: &DestinationSettings) -> Attributes {
    let (method, tunnel) = match settings.forwarding {
        Forwarding::Nat => (constants::METHOD_NAT, None),
        Forwarding::Direct => (constants::METHOD_DIRECT, None),
        Forwarding::Tunnel(tunnel) => (constants::METHOD_TUNNEL, Some(tunnel)),
    };
    let shared = list
        .value(constants::DEST_FWD_METHOD, method.to_ne_bytes())
        .value(constants::DEST_WEIGHT, settings.weight.to_ne_bytes());
    let with_tunnel = match tunnel {
        None => shared,
        Some(Tunnel::Ipip) => shared.value(constants::DEST_TUN_TYPE, [constants::TUNNEL_IPIP]),
        Some(Tunnel::Gue { port, checksum }) => shared
            .value(constants::DEST_TUN_TYPE, [constants::TUNNEL_GUE])
            .value(constants::DEST_TUN_PORT, port.to_be_bytes())
            .value(constants::DEST_TUN_FLAGS, checksum_flag(checksum)),
        Some(Tunnel::Gre { checksum }) => shared
            .value(constants::DEST_TUN_TYPE, [constants::TUNNEL_GRE])
            .value(constants::DEST_TUN_FLAGS, checksum_flag(checksum)),
    };
    with_tunnel
        .value(constants::DEST_U_THRESH, settings.upper_threshold.to_ne_bytes())
        .value(constants::DEST_L_THRESH, settings.lower_threshold.to_ne_bytes())
}

fn checksum_flag(checksum: Checksum) -> [u8; 2] {
    let flag = match checksum {
        Checksum::None => 0,
        Checksum::Full => constants::TUNNEL_CHECKSUM,
        Checksum::Remote => constants::TUNNEL_REMOTE_CHECKSUM,
    };
    flag.to_ne_bytes()
}

fn address_family(family: Family) -> [u8; 2] {
    let number = match family {
        Family::V4 => libc::AF_INET,
        Family::V6 => libc::AF_INET6,
    };
    u16::try_from(number).unwrap_or_default().to_ne_bytes()
}

fn protocol_number(protocol: Protocol) -> u16 {
    let number = match protocol {
        Protocol::Tcp => libc::IPPROTO_TCP,
        Protocol::Udp => libc::IPPROTO_UDP,
        Protocol::Sctp => libc::IPPROTO_SCTP,
    };
    u16::try_from(number).unwrap_or_default()
}

/// Encodes an address as 16 bytes; an IPv4 address uses the first four.
fn address_bytes(address: IpAddr) -> [u8; 16] {
    match address {
        IpAddr::V6(address) => address.octets(),
        IpAddr::V4(address) => {
            let mut bytes = [0; 16];
            bytes[..4].copy_from_slice(&address.octets());
            bytes
        }
    }
}

/// Encodes the connection timeouts. Zero leaves a timeout unchanged.
pub(super) fn timeouts(timeouts: &Timeouts) -> Attributes {
    Attributes::default()
        .value(constants::ABOUT_TIMEOUT_TCP, seconds(timeouts.tcp))
        .value(constants::ABOUT_TIMEOUT_TCP_FIN, seconds(timeouts.tcp_fin))
        .value(constants::ABOUT_TIMEOUT_UDP, seconds(timeouts.udp))
}

fn seconds(time: Duration) -> [u8; 4] {
    u32::try_from(time.as_secs()).unwrap_or(u32::MAX).to_ne_bytes()
}

/// The idle timeouts of IPVS connections (`lvs_timeouts`). When setting them, zero leaves a timeout
/// unchanged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeouts {
    pub tcp: Duration,
    /// The timeout for TCP connections after a FIN.
    pub tcp_fin: Duration,
    pub udp: Duration,
}
