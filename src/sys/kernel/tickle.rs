//! Sends tickles through raw sockets.

use std::collections::hash_map::Entry;
use std::io;
use std::net::{IpAddr, SocketAddr};

use rustc_hash::FxHashMap;
use socket2::{Domain, Protocol, Socket, Type};
use vrrpd_proto::tickle::{Connection, Tickle};

/// Sends each connection both kinds of tickle.
///
/// Each call opens new sockets, because the packets for a client that does not answer ARP would fill their buffers.
///
/// # Errors
/// Some connection has got neither. The others have still been tried.
pub fn send_tickles(connections: &[Connection]) -> io::Result<()> {
    let mut sockets = FxHashMap::default();
    let mut result = Ok(());
    for &connection in connections {
        let socket = match sockets.entry(connection.local.ip()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(open(connection.local.ip())?),
        };
        let sent = send(socket, Tickle::ACK, connection).or(send(socket, Tickle::SYN_ACK, connection));
        result = result.and(sent);
    }
    result
}

fn open(vip: IpAddr) -> io::Result<Socket> {
    let source = SocketAddr::new(vip, 0);
    let socket = Socket::new(
        Domain::for_address(source),
        Type::RAW.nonblocking(),
        Some(Protocol::from(libc::IPPROTO_RAW)),
    )?;
    // This makes the routing rules for the VIP apply. It fails on an old master, which has neither.
    drop(socket.bind(&source.into()));
    Ok(socket)
}

fn send(socket: &Socket, tickle: Tickle, connection: Connection) -> io::Result<()> {
    let packet = tickle.packet(connection).ok_or(io::ErrorKind::InvalidInput)?;
    socket.send_to(&packet, &SocketAddr::new(connection.remote.ip(), 0).into()).map(drop)
}
