//! What is in the table, from the attributes of IPVS. Whatever cannot be read is left out.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use vrrpd_model::config::virtual_server::{Checksum, Forwarding, Protocol, Tunnel};
use vrrpd_model::units::Family;
use vrrpd_proto::balancer::{
    DestinationId, DestinationSettings, Selector, ServiceId, ServiceSettings, Traffic,
};

use super::generic::attribute;
use super::numbers;

/// A service, by the attributes of an answer.
pub(super) fn service(answer: &[u8]) -> Option<(ServiceId, ServiceSettings)> {
    let of = attribute(answer, numbers::ABOUT_SERVICE)?;
    let family = family(of, numbers::SVC_AF)?;
    let selector = match number(of, numbers::SVC_FWMARK) {
        Some(mark) => Selector::Fwmark(mark),
        None => Selector::Address {
            protocol: protocol(short(of, numbers::SVC_PROTOCOL)?)?,
            address: address(of, numbers::SVC_ADDR, family)?,
            port: port(of, numbers::SVC_PORT)?,
        },
    };
    let flags = number(of, numbers::SVC_FLAGS)?;
    let persistent = flags & numbers::FLAG_PERSISTENT != 0;
    let timeout = Duration::from_secs(number(of, numbers::SVC_TIMEOUT)?.into());
    let settings = ServiceSettings {
        scheduler: text(of, numbers::SVC_SCHED_NAME).unwrap_or_default(),
        scheduler_flags: numbers::FLAG_SCHEDULER.map(|flag| flags & flag != 0),
        one_packet: flags & numbers::FLAG_ONE_PACKET != 0,
        persistence: persistent.then_some(timeout),
        granularity: granularity(of, family),
        engine: text(of, numbers::SVC_PE_NAME),
    };
    Some((ServiceId { family, selector }, settings))
}

/// `None` where every client counts by itself.
fn granularity(of: &[u8], family: Family) -> Option<u32> {
    let bytes = value(of, numbers::SVC_NETMASK)?;
    let (granularity, whole) = match family {
        Family::V4 => (u32::from_be_bytes(bytes), u32::MAX),
        Family::V6 => (u32::from_ne_bytes(bytes), 128),
    };
    (granularity != whole).then_some(granularity)
}

/// A real server of a service of this family, by the attributes of an answer.
pub(super) fn destination(answer: &[u8], service: Family) -> Option<(DestinationId, DestinationSettings)> {
    let of = attribute(answer, numbers::ABOUT_DEST)?;
    // Kernels before 3.18 know only those of the service's own family and say none.
    let family = family(of, numbers::DEST_ADDR_FAMILY).unwrap_or(service);
    let id = DestinationId {
        address: address(of, numbers::DEST_ADDR, family)?,
        port: port(of, numbers::DEST_PORT)?,
    };
    let settings = DestinationSettings {
        forwarding: match number(of, numbers::DEST_FWD_METHOD)? & numbers::METHOD_MASK {
            numbers::METHOD_NAT => Forwarding::Nat,
            numbers::METHOD_TUNNEL => Forwarding::Tunnel(tunnel(of)?),
            _ => Forwarding::Direct,
        },
        weight: number(of, numbers::DEST_WEIGHT)?,
        upper_threshold: number(of, numbers::DEST_U_THRESH)?,
        lower_threshold: number(of, numbers::DEST_L_THRESH)?,
    };
    Some((id, settings))
}

/// What was counted for a service; zeros where the kernel does not say (before 4.1).
pub(super) fn service_traffic(answer: &[u8]) -> Traffic {
    let of = attribute(answer, numbers::ABOUT_SERVICE).unwrap_or_default();
    Traffic { counts: counts(of, numbers::SVC_STATS64), connections: [0; 3] }
}

/// The same for a real server.
pub(super) fn destination_traffic(answer: &[u8]) -> Traffic {
    let of = attribute(answer, numbers::ABOUT_DEST).unwrap_or_default();
    let kinds = [numbers::DEST_ACTIVE_CONNS, numbers::DEST_INACT_CONNS, numbers::DEST_PERSIST_CONNS];
    let connections = kinds.map(|kind| number(of, kind).unwrap_or_default());
    Traffic { counts: counts(of, numbers::DEST_STATS64), connections }
}

/// `IPVS_STATS_ATTR_*`, which begin with 1 and stand in the order of [`Traffic::counts`].
fn counts(of: &[u8], kind: u16) -> [u64; 10] {
    let of = attribute(of, kind).unwrap_or_default();
    std::array::from_fn(|place| {
        let kind = u16::try_from(place + 1).unwrap_or_default();
        value(of, kind).map_or(0, u64::from_ne_bytes)
    })
}

fn tunnel(of: &[u8]) -> Option<Tunnel> {
    let flags = short(of, numbers::DEST_TUN_FLAGS).unwrap_or_default();
    let checksum = if flags & numbers::TUNNEL_REMOTE_CHECKSUM != 0 {
        Checksum::Remote
    } else if flags & numbers::TUNNEL_CHECKSUM != 0 {
        Checksum::Full
    } else {
        Checksum::None
    };
    // Kernels before 5.3 know one kind and say none.
    match value(of, numbers::DEST_TUN_TYPE).map_or(numbers::TUNNEL_IPIP, u8::from_ne_bytes) {
        numbers::TUNNEL_IPIP => Some(Tunnel::Ipip),
        numbers::TUNNEL_GUE => Some(Tunnel::Gue { port: port(of, numbers::DEST_TUN_PORT)?, checksum }),
        numbers::TUNNEL_GRE => Some(Tunnel::Gre { checksum }),
        _ => None,
    }
}

fn family(of: &[u8], kind: u16) -> Option<Family> {
    match i32::from(short(of, kind)?) {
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

pub(super) fn address(of: &[u8], kind: u16, family: Family) -> Option<IpAddr> {
    match family {
        Family::V4 => value::<4>(of, kind).map(|bytes| Ipv4Addr::from(bytes).into()),
        Family::V6 => value::<16>(of, kind).map(|bytes| Ipv6Addr::from(bytes).into()),
    }
}

fn port(of: &[u8], kind: u16) -> Option<u16> {
    value(of, kind).map(u16::from_be_bytes)
}

pub(super) fn short(of: &[u8], kind: u16) -> Option<u16> {
    value(of, kind).map(u16::from_ne_bytes)
}

/// A number in the byte order of this host.
pub(super) fn number(of: &[u8], kind: u16) -> Option<u32> {
    value(of, kind).map(u32::from_ne_bytes)
}

pub(super) fn text(of: &[u8], kind: u16) -> Option<String> {
    let bytes = attribute(of, kind)?.split(|byte| *byte == 0).next()?;
    Some(String::from_utf8_lossy(bytes).into_owned())
}

/// The first bytes of a value.
fn value<const LENGTH: usize>(of: &[u8], kind: u16) -> Option<[u8; LENGTH]> {
    attribute(of, kind)?.first_chunk().copied()
}
