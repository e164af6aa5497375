//! `probe ping`: succeeds if any address answers an ICMP echo request.

use std::net::SocketAddr;
use std::time::Duration;

use socket2::{SockFilter, SockRef, Type};
use tokio::net::UdpSocket;
use vrrpd_model::config::PingProbe;
use vrrpd_proto::balancer::Target;
use vrrpd_proto::track::FlowProtocol;

use super::addresses::{first_success, targets};
use super::failure::Cause;
use super::trace::Trace;
use crate::checker::datagram::{receive, socket};
use crate::checker::deadline::Deadline;
use crate::checker::error::{ProbeError, describe, unreachable};
use crate::checker::ping::Types;
use crate::kernel::bpf::{DROP, IF_EQUAL, LOAD_X, LOAD_X_IPV4_HEADER_LENGTH, PASS, operation, step};

/// Offset of the identifier in the ICMP header. The sequence number follows it.
const IDENTIFIER: u8 = 4;

pub(super) async fn ping(probe: &PingProbe, deadline: Deadline, trace: &Trace) -> Result<(), Cause> {
    let mut all: Vec<Target> = probe.hosts.iter().flat_map(|host| targets(host, 0, deadline)).collect();
    for target in all.iter_mut().filter(|target| target.interface.is_none()) {
        target.interface.clone_from(&probe.interface);
    }
    first_success(all, Duration::ZERO, |target| echo(target, deadline, trace)).await
}

async fn echo(target: Target, deadline: Deadline, trace: &Trace) -> Result<(), Cause> {
    let (_, types) = Types::of(target.address);
    let request = types.request();
    let socket = open(&target, &request)?;
    trace.record_flow(FlowProtocol::Echo, source(&socket, &request), &target);
    let mut icmp_error = None;
    let attempt = async {
        socket.send(&request).await.map_err(|error| unreachable(&error))?;
        loop {
            match receive(&socket).await {
                Ok(packet) if types.is_reply(&request, &packet) => return Ok(()),
                Ok(_) => {}
                // The error may be a redirect, or on a raw socket the response to another program's packet. It
                // therefore only explains a timeout.
                Err(error) => icmp_error = Some(ProbeError::Server(describe(&error))),
            }
        }
    };
    let result = deadline.limit(attempt).await.or(icmp_error.map(Err));
    Ok(result.ok_or(Cause::timeout("answer", deadline))??)
}

/// Opens a socket that receives only the replies to `request`. A datagram socket needs `ping_group_range`, and a raw
/// socket needs `CAP_NET_RAW`.
fn open(target: &Target, request: &[u8]) -> Result<UdpSocket, ProbeError> {
    let (protocol, _) = Types::of(target.address);
    socket(target, Type::DGRAM, protocol).or_else(|_| {
        let raw = socket(target, Type::RAW, protocol)?;
        let attached = SockRef::from(&raw).attach_filter(&filter(target, request));
        attached.map_err(|error| ProbeError::host("cannot attach a socket filter", &error))?;
        Ok(raw)
    })
}

/// Returns the source address of `request`, with its identifier as the port.
fn source(socket: &UdpSocket, request: &[u8]) -> Option<SocketAddr> {
    let mut source = socket.local_addr().ok()?;
    // A datagram socket replaces the identifier with its port.
    if SockRef::from(socket).r#type().ok()? == Type::RAW {
        source.set_port(u16::from_be_bytes(*request.get(IDENTIFIER.into()..)?.first_chunk()?));
    }
    Some(source)
}

/// Builds a socket filter that passes the ICMP messages with the identifier and sequence number of `request`.
///
/// A raw socket receives all ICMP messages from its peer. The replies to other pings would otherwise fill its buffer.
fn filter(target: &Target, request: &[u8]) -> [SockFilter; 5] {
    let token = request.get(IDENTIFIER.into()..).and_then(<[u8]>::first_chunk).copied().unwrap_or_default();
    [
        // Only on an IPv4 socket does the packet start with the IP header.
        step(if target.address.is_ipv4() { LOAD_X_IPV4_HEADER_LENGTH } else { LOAD_X }, 0),
        step(libc::BPF_LD | libc::BPF_W | libc::BPF_IND, IDENTIFIER.into()),
        operation(IF_EQUAL, 0, 1, u32::from_be_bytes(token)),
        PASS,
        DROP,
    ]
}

#[cfg(test)]
mod tests;
