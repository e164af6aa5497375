//! Opens sockets with the source address, source port, interface and firewall mark of a [`Target`].

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::TcpStream;
use vrrpd_model::units::Family;
use vrrpd_proto::balancer::Target;

use super::deadline::Deadline;
use super::error::{ProbeError, describe, unreachable};

/// Starts a non-blocking TCP connect.
pub(super) fn begin(target: &Target) -> Result<Socket, ProbeError> {
    let socket = open(target, Type::STREAM, None)?;
    match socket.connect(&peer(target).into()) {
        Ok(()) => Ok(socket),
        Err(error) => match error.raw_os_error() {
            Some(libc::EINPROGRESS) => Ok(socket),
            // Besides a prohibit route or a missing IPv6 source address, these errors can mean that a
            // security module denies the port or that no local port is free. That would affect all real
            // servers, and is not a failure of any of them.
            Some(libc::EACCES | libc::EPERM | libc::EADDRNOTAVAIL) if !is_unroutable(target) => {
                Err(ProbeError::host("cannot connect", &error))
            }
            _ => Err(unreachable(&error)),
        },
    }
}

/// Whether the route lookup for the target fails. Connecting a UDP socket does the lookup without sending a packet.
fn is_unroutable(target: &Target) -> bool {
    let socket = open(&Target { source_port: 0, ..target.clone() }, Type::DGRAM, None);
    socket.is_ok_and(|socket| socket.connect(&peer(target).into()).is_err())
}

/// Opens a connection within the target's timeout.
pub(super) async fn connect(target: &Target) -> Result<TcpStream, ProbeError> {
    let deadline = Deadline::after(target.timeout);
    let stream = deadline.limit(handshake(begin(target)?)).await;
    let stream = stream.ok_or_else(|| deadline.timeout_error("answer"))??;
    match stream.take_error() {
        Ok(None) => Ok(stream),
        // An error at this stage comes from the network or the server, not from this host.
        Ok(Some(error)) | Err(error) => Err(ProbeError::Server(describe(&error))),
    }
}

/// Waits until the TCP handshake on a socket from [`begin`] has ended. The socket's pending error is the result.
pub(super) async fn handshake(socket: Socket) -> Result<TcpStream, ProbeError> {
    let stream = TcpStream::from_std(socket.into())
        .map_err(|error| ProbeError::host("cannot poll the socket", &error))?;
    stream.writable().await.map_err(|error| unreachable(&error))?;
    Ok(stream)
}

pub(super) fn peer(target: &Target) -> SocketAddr {
    SocketAddr::new(target.address, target.port)
}

/// Opens and binds a socket for a health check of `target`, without connecting it.
pub(super) fn open(target: &Target, kind: Type, protocol: Option<Protocol>) -> Result<Socket, ProbeError> {
    let step = |context: &str, done: io::Result<()>| done.map_err(|error| ProbeError::host(context, &error));
    let domain = Domain::for_address(peer(target));
    let socket = Socket::new(domain, kind.nonblocking(), protocol);
    let socket = socket.map_err(|error| ProbeError::host("cannot open a socket", &error))?;
    if target.fwmark != 0 {
        step("cannot set the fwmark", socket.set_mark(target.fwmark))?;
    }
    // Bind the interface first: a link-local address cannot be bound without one.
    if let Some(interface) = &target.interface {
        socket.bind_device(Some(interface.as_str().as_bytes())).map_err(|error| {
            let message = format!("cannot use interface {interface}: {}", describe(&error));
            if error.raw_os_error() == Some(libc::ENODEV) {
                ProbeError::Server(message)
            } else {
                ProbeError::Host(message)
            }
        })?;
    }
    if target.source_port != 0 {
        // The next probe uses the same source port, so this connection must not linger in TIME_WAIT.
        step("cannot enable reuse of the source port", socket.set_reuse_address(true))?;
        if kind == Type::STREAM {
            step("cannot enable reuse of the source port", socket.set_linger(Some(Duration::ZERO)))?;
        }
    }
    if target.source.is_some() || target.source_port != 0 {
        let any = Family::of(target.address).unspecified();
        let own = SocketAddr::new(target.source.unwrap_or(any), target.source_port);
        socket.bind(&own.into()).map_err(|error| {
            let message = format!("cannot bind to {own}: {}", describe(&error));
            let is_missing = error.raw_os_error() == Some(libc::EADDRNOTAVAIL);
            if is_missing { ProbeError::NoSource(message) } else { ProbeError::Host(message) }
        })?;
    }
    Ok(socket)
}
