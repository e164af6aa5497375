//! `PING_CHECK`: passes if an ICMP echo request is answered (RFC 792, RFC 4443).

use std::net::IpAddr;
use std::ops::Range;

use pnet::util::checksum;
use socket2::{Protocol, Type};
use vrrpd_host::random_u64;
use vrrpd_proto::balancer::Target;

use super::datagram::{exchange, socket};
use super::deadline::Deadline;
use super::error::ProbeError;

/// Length of the echo payload, the same as keepalived's.
const DATA: usize = 128;
/// Length of the ICMP header: type, code, checksum, identifier and sequence number.
const HEADER: usize = 8;
/// The position of the sequence number in the ICMP header.
const SEQUENCE: Range<usize> = 6..HEADER;

pub(super) async fn check(target: &Target) -> Result<(), ProbeError> {
    let deadline = Deadline::after(target.timeout);
    // ICMP has no ports.
    let target = Target { port: 0, source_port: 0, ..target.clone() };
    let (protocol, types) = Types::of(target.address);
    // A datagram socket needs `ping_group_range`, and a raw socket needs CAP_NET_RAW.
    let open =
        |target| socket(target, Type::DGRAM, protocol).or_else(|_| socket(target, Type::RAW, protocol));
    // keepalived ignores `bindto` and `bind_if` here, so an unusable one must not fail a server that is reachable.
    let unbound = Target { source: None, interface: None, ..target.clone() };
    let socket = open(&target).or_else(|_| open(&unbound))?;
    let request = types.request();
    let result = exchange(&socket, &request, |packet| types.is_reply(&request, packet).then_some(Ok(())));
    deadline.limit(result).await.unwrap_or_else(|| Err(deadline.timeout_error("answer")))
}

/// The ICMP types of echo request and echo reply for one address family.
#[derive(Clone, Copy, Debug)]
pub(super) struct Types {
    request: u8,
    reply: u8,
}

impl Types {
    /// Returns the ICMP protocol and echo types for the family of `address`.
    pub(super) fn of(address: IpAddr) -> (Protocol, Self) {
        match address {
            IpAddr::V4(_) => (Protocol::ICMPV4, Self { request: 8, reply: 0 }),
            IpAddr::V6(_) => (Protocol::ICMPV6, Self { request: 128, reply: 129 }),
        }
    }

    /// Builds an ICMP echo request with a random identifier and sequence number. On a datagram socket the
    /// kernel replaces the identifier. The kernel also computes the checksum, except on a raw IPv4 socket.
    pub(super) fn request(self) -> Vec<u8> {
        let mut message = vec![0; HEADER + DATA];
        message[0] = self.request;
        let random = random_u64().to_be_bytes();
        message[4..HEADER].copy_from_slice(&random[..4]);
        let sum = checksum(&message, 1).to_be_bytes();
        message[2..4].copy_from_slice(&sum);
        message
    }

    /// Whether `packet` is the ICMP reply to the echo `request`. `packet` may start with an IPv4 header, as it does on
    /// a raw socket. The echoed data is not compared, because some hosts truncate it.
    pub(super) fn is_reply(self, request: &[u8], packet: &[u8]) -> bool {
        let header = match packet.first() {
            Some(first) if first >> 4 == 4 => usize::from(first & 0x0f) * 4,
            _ => 0,
        };
        let Some(message) = packet.get(header..) else { return false };
        message.first() == Some(&self.reply) && message.get(SEQUENCE) == request.get(SEQUENCE)
    }
}

#[cfg(test)]
mod tests;
