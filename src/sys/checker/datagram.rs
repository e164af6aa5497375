//! Sends one datagram to a real server and waits for a reply, for the UDP, DNS and ICMP checks.

use std::io;
use std::net::IpAddr;
use std::os::fd::AsRawFd;

use nix::sys::socket::sockopt::{Ipv4RecvErr, Ipv6RecvErr};
use nix::sys::socket::{MsgFlags, recv, setsockopt};
use socket2::{Protocol, Type};
use tokio::io::Interest;
use tokio::net::UdpSocket;
use vrrpd_proto::balancer::Target;

use super::error::{ProbeError, describe, unreachable};
use super::socket::{open, peer};

/// The largest UDP payload, rounded up.
const MAX_DATAGRAM: usize = 64 * 1024;

/// Opens a datagram socket that is connected to the target and receives ICMP errors.
pub(super) fn socket(target: &Target, kind: Type, protocol: Protocol) -> Result<UdpSocket, ProbeError> {
    let socket = open(target, kind, Some(protocol))?;
    let result = match target.address {
        IpAddr::V4(_) => setsockopt(&socket, Ipv4RecvErr, &true),
        IpAddr::V6(_) => setsockopt(&socket, Ipv6RecvErr, &true),
    };
    result
        .map_err(|error| ProbeError::host("cannot enable ICMP error reports on the socket", &error.into()))?;
    socket.connect(&peer(target).into()).map_err(|error| unreachable(&error))?;
    UdpSocket::from_std(socket.into()).map_err(|error| ProbeError::host("cannot poll the socket", &error))
}

/// Sends `request` and passes each received datagram to `evaluate`, until that returns a result. The caller
/// limits the time.
pub(super) async fn exchange(
    socket: &UdpSocket,
    request: &[u8],
    mut evaluate: impl FnMut(&[u8]) -> Option<Result<(), ProbeError>>,
) -> Result<(), ProbeError> {
    socket.send(request).await.map_err(|error| unreachable(&error))?;
    loop {
        // Any error here comes from an ICMP message, and so from the network.
        let reply = receive(socket).await.map_err(|error| ProbeError::Server(describe(&error)))?;
        if let Some(result) = evaluate(&reply) {
            return result;
        }
    }
}

/// Receives one datagram or ICMP error. It also waits for `Interest::ERROR`, because an ICMP error makes the socket
/// neither readable nor writable.
pub(super) async fn receive(socket: &UdpSocket) -> io::Result<Vec<u8>> {
    let ready = Interest::READABLE.add(Interest::ERROR);
    let read = || {
        // On the stack, so that thousands of waiting checks do not hold a buffer each.
        let mut buffer = [0; MAX_DATAGRAM];
        let length = recv(socket.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT)?;
        Ok(buffer.get(..length).unwrap_or_default().to_vec())
    };
    socket.async_io(ready, read).await
}
