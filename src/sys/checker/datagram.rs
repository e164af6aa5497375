//! Sends one datagram to a real server and waits for a reply, for the UDP, DNS and ICMP checks.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd;

use nix::sys::socket::sockopt::{Ipv4RecvErr, Ipv6RecvErr};
use nix::sys::socket::{SockaddrStorage, recvfrom, setsockopt};
use socket2::{Protocol, Socket, Type};
use tokio::io::Interest;
use tokio::net::UdpSocket;
use vrrpd_proto::balancer::Target;

use super::error::{ProbeError, describe, unreachable};
use super::socket::{open, peer};

/// The largest UDP payload, rounded up.
const MAX_DATAGRAM: usize = 64 * 1024;

/// A received datagram.
pub(super) struct Received {
    pub(super) payload: Vec<u8>,
    pub(super) source: Option<SocketAddr>,
}

/// Opens a datagram socket that is connected to the target and receives ICMP errors.
pub(super) fn socket(target: &Target, kind: Type, protocol: Protocol) -> Result<UdpSocket, ProbeError> {
    let socket = open_with_errors(target, kind, protocol)?;
    socket.connect(&peer(target).into()).map_err(|error| unreachable(&error))?;
    register(socket)
}

/// Opens a UDP socket for the target that receives ICMP errors, and datagrams from any address.
pub(super) fn unconnected_socket(target: &Target) -> Result<UdpSocket, ProbeError> {
    register(open_with_errors(target, Type::DGRAM, Protocol::UDP)?)
}

fn open_with_errors(target: &Target, kind: Type, protocol: Protocol) -> Result<Socket, ProbeError> {
    let socket = open(target, kind, Some(protocol))?;
    let result = match target.address {
        IpAddr::V4(_) => setsockopt(&socket, Ipv4RecvErr, &true),
        IpAddr::V6(_) => setsockopt(&socket, Ipv6RecvErr, &true),
    };
    result
        .map_err(|error| ProbeError::host("cannot enable ICMP error reports on the socket", &error.into()))?;
    Ok(socket)
}

fn register(socket: Socket) -> Result<UdpSocket, ProbeError> {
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

/// Receives one datagram or ICMP error.
pub(super) async fn receive(socket: &UdpSocket) -> io::Result<Vec<u8>> {
    Ok(receive_from(socket).await?.payload)
}

/// Like [`receive`], with the sender's address. It also waits for `Interest::ERROR`, because an ICMP error makes the
/// socket neither readable nor writable.
pub(super) async fn receive_from(socket: &UdpSocket) -> io::Result<Received> {
    let ready = Interest::READABLE.add(Interest::ERROR);
    let read = || {
        // On the stack, so that thousands of waiting checks do not hold a buffer each.
        let mut buffer = [0; MAX_DATAGRAM];
        let (length, source) = recvfrom::<SockaddrStorage>(socket.as_raw_fd(), &mut buffer)?;
        let payload = buffer.get(..length).unwrap_or_default().to_vec();
        Ok(Received { payload, source: source.as_ref().and_then(socket_address) })
    };
    socket.async_io(ready, read).await
}

fn socket_address(address: &SockaddrStorage) -> Option<SocketAddr> {
    match address.as_sockaddr_in() {
        Some(v4) => Some((*v4).into()),
        None => Some((*address.as_sockaddr_in6()?).into()),
    }
}
