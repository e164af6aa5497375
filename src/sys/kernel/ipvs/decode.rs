//! Decodes the netlink attributes of IPVS replies. Entries that cannot be decoded are skipped.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use vrrpd_model::config::virtual_server::{Checksum, Forwarding, Protocol, Tunnel};
use vrrpd_model::units::Family;
use vrrpd_proto::balancer::{
    DestinationId, DestinationSettings, Selector, ServiceId, ServiceSettings, Traffic,
};

use super::constants;
use crate::kernel::netlink::attribute;

/// Decodes an IPVS service from the attributes of a netlink reply.
pub(super) fn service(reply: &[u8]) -> Option<(ServiceId, ServiceSettings)> {
    let attributes = attribute(reply, constants::ABOUT_SERVICE)?;
    let family = family(attributes, constants::SVC_AF)?;
    let selector = match number(attributes, constants::SVC_FWMARK) {
        Some(mark) => Selector::Fwmark(mark),
        None => Selector::Address {
            protocol: protocol(short(attributes, constants::SVC_PROTOCOL)?)?,
            address: address(attributes, constants::SVC_ADDR, family)?,
            port: port(attributes, constants::SVC_PORT)?,
        },
    };
    let flags = number(attributes, constants::SVC_FLAGS)?;
    let persistent = flags & constants::FLAG_PERSISTENT != 0;
    let timeout = Duration::from_secs(number(attributes, constants::SVC_TIMEOUT)?.into());
    let settings = ServiceSettings {
        scheduler: text(attributes, constants::SVC_SCHED_NAME).unwrap_or_default(),
        scheduler_flags: constants::FLAG_SCHEDULER.map(|flag| flags & flag != 0),
        one_packet: flags & constants::FLAG_ONE_PACKET != 0,
        persistence: persistent.then_some(timeout),
        granularity: granularity(attributes, family),
        engine: text(attributes, constants::SVC_PE_NAME),
    };
    Some((ServiceId { family, selector }, settings))
}

/// The persistence granularity; `None` for a full-length mask, which treats each client separately.
fn granularity(attributes: &[u8], family: Family) -> Option<u32> {
    let bytes = value(attributes, constants::SVC_NETMASK)?;
    let (granularity, whole) = match family {
        Family::V4 => (u32::from_be_bytes(bytes), u32::MAX),
        Family::V6 => (u32::from_ne_bytes(bytes), 128),
    };
    (granularity != whole).then_some(granularity)
}

/// Decodes a destination from the attributes of a reply. `service` is the address family of its service.
pub(super) fn destination(reply: &[u8], service: Family) -> Option<(DestinationId, DestinationSettings)> {
    let attributes = attribute(reply, constants::ABOUT_DEST)?;
    // Kernels before 3.18 omit the family, since they support only that of the service.
    let family = family(attributes, constants::DEST_ADDR_FAMILY).unwrap_or(service);
    let id = DestinationId {
        address: address(attributes, constants::DEST_ADDR, family)?,
        port: port(attributes, constants::DEST_PORT)?,
    };
    let settings = DestinationSettings {
        forwarding: match number(attributes, constants::DEST_FWD_METHOD)? & constants::METHOD_MASK {
            constants::METHOD_NAT => Forwarding::Nat,
            constants::METHOD_TUNNEL => Forwarding::Tunnel(tunnel(attributes)?),
            _ => Forwarding::Direct,
        },
        weight: number(attributes, constants::DEST_WEIGHT)?,
        upper_threshold: number(attributes, constants::DEST_U_THRESH)?,
        lower_threshold: number(attributes, constants::DEST_L_THRESH)?,
    };
    Some((id, settings))
}

/// Decodes the counters of an IPVS service. They are zero on kernels before 4.1, which lack 64-bit
/// statistics.
pub(super) fn service_traffic(reply: &[u8]) -> Traffic {
    let attributes = attribute(reply, constants::ABOUT_SERVICE).unwrap_or_default();
    Traffic { counts: counts(attributes, constants::SVC_STATS64), connections: [0; 3] }
}

/// Decodes the counters of an IPVS destination.
pub(super) fn destination_traffic(reply: &[u8]) -> Traffic {
    let attributes = attribute(reply, constants::ABOUT_DEST).unwrap_or_default();
    let kinds = [constants::DEST_ACTIVE_CONNS, constants::DEST_INACT_CONNS, constants::DEST_PERSIST_CONNS];
    let connections = kinds.map(|kind| number(attributes, kind).unwrap_or_default());
    Traffic { counts: counts(attributes, constants::DEST_STATS64), connections }
}

/// Decodes the `IPVS_STATS_ATTR_*` attributes, which are numbered from 1 in the order of [`Traffic::counts`].
fn counts(attributes: &[u8], kind: u16) -> [u64; 10] {
    let attributes = attribute(attributes, kind).unwrap_or_default();
    std::array::from_fn(|index| {
        let kind = u16::try_from(index + 1).unwrap_or_default();
        value(attributes, kind).map_or(0, u64::from_ne_bytes)
    })
}

fn tunnel(attributes: &[u8]) -> Option<Tunnel> {
    let flags = short(attributes, constants::DEST_TUN_FLAGS).unwrap_or_default();
    let checksum = if flags & constants::TUNNEL_REMOTE_CHECKSUM != 0 {
        Checksum::Remote
    } else if flags & constants::TUNNEL_CHECKSUM != 0 {
        Checksum::Full
    } else {
        Checksum::None
    };
    // Kernels before 5.3 omit the tunnel type, since they support only IPIP.
    match value(attributes, constants::DEST_TUN_TYPE).map_or(constants::TUNNEL_IPIP, u8::from_ne_bytes) {
        constants::TUNNEL_IPIP => Some(Tunnel::Ipip),
        constants::TUNNEL_GUE => {
            Some(Tunnel::Gue { port: port(attributes, constants::DEST_TUN_PORT)?, checksum })
        }
        constants::TUNNEL_GRE => Some(Tunnel::Gre { checksum }),
        _ => None,
    }
}

fn family(attributes: &[u8], kind: u16) -> Option<Family> {
    match i32::from(short(attributes, kind)?) {
        libc::AF_INET => Some(Family::V4),
        libc::AF_INET6 => Some(Family::V6),
        _ => None,
    }
}

fn protocol(number: u16) -> Option<Protocol> {
    match i32::from(number) {
        libc::IPPROTO_TCP => Some(Protocol::Tcp),
        libc::IPPROTO_UDP => Some(Protocol::Udp),
        libc::IPPROTO_SCTP => Some(Protocol::Sctp),
        _ => None,
    }
}

pub(super) fn address(attributes: &[u8], kind: u16, family: Family) -> Option<IpAddr> {
    match family {
        Family::V4 => value::<4>(attributes, kind).map(|bytes| Ipv4Addr::from(bytes).into()),
        Family::V6 => value::<16>(attributes, kind).map(|bytes| Ipv6Addr::from(bytes).into()),
    }
}

fn port(attributes: &[u8], kind: u16) -> Option<u16> {
    value(attributes, kind).map(u16::from_be_bytes)
}

pub(super) fn short(attributes: &[u8], kind: u16) -> Option<u16> {
    value(attributes, kind).map(u16::from_ne_bytes)
}

/// A 32-bit attribute in host byte order.
pub(super) fn number(attributes: &[u8], kind: u16) -> Option<u32> {
    value(attributes, kind).map(u32::from_ne_bytes)
}

pub(super) fn text(attributes: &[u8], kind: u16) -> Option<String> {
    let bytes = attribute(attributes, kind)?.split(|byte| *byte == 0).next()?;
    Some(String::from_utf8_lossy(bytes).into_owned())
}

/// Returns the first `LENGTH` bytes of the netlink attribute of type `kind`, or `None` if it is missing or shorter.
pub(super) fn value<const LENGTH: usize>(attributes: &[u8], kind: u16) -> Option<[u8; LENGTH]> {
    attribute(attributes, kind)?.first_chunk().copied()
}
