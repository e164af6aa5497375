//! Lists the TCP connections that this node has on some VIPs: its sockets, and the conntrack entries of NAT.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_host::netlink::RequestSocket;
use vrrpd_model::units::Family;
use vrrpd_proto::drain::{ConnectionCount, DrainTarget};
use vrrpd_proto::engine::InstanceId;

use super::conntrack;
use crate::kernel::sock_diag::DiagMessage;

/// The addresses of a TCP connection as they appear on the VIP's link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Connection {
    pub(super) remote: SocketAddr,
    pub(super) local: SocketAddr,
}

/// Returns the open connections whose local address is in `vips`. It visits every connection of the host.
pub(super) fn list(vips: &FxHashSet<IpAddr>) -> io::Result<FxHashSet<Connection>> {
    let mut connections = FxHashSet::default();
    let mut collect = |connection: Connection| {
        if vips.contains(&connection.local.ip()) {
            connections.insert(connection);
        }
    };

    let mut sockets = RequestSocket::open()?;
    // IPv6 sockets accept IPv4 connections too.
    for family in [Family::V4, Family::V6] {
        sockets.visit(DiagMessage::list_unfinished(family), |socket: DiagMessage| {
            if !socket.is_finished() {
                collect(Connection { remote: socket.remote(), local: socket.local() });
            }
        })?;
    }
    conntrack::visit_translated(collect)?;
    Ok(connections)
}

/// Counts the connections of each target. It blocks for as long as it takes to visit every connection of the host.
///
/// # Errors
/// The sockets or the conntrack entries cannot be listed.
pub fn count_connections(targets: &[(InstanceId, Arc<DrainTarget>)]) -> io::Result<Vec<ConnectionCount>> {
    let vips = targets.iter().flat_map(|(_, target)| target.vips()).copied().collect();
    let balanced: FxHashSet<&SocketAddr> = targets.iter().flat_map(|(_, target)| target.balanced()).collect();

    let mut by_vip: FxHashMap<IpAddr, u64> = FxHashMap::default();
    for connection in list(&vips)? {
        if !balanced.contains(&connection.local) {
            *by_vip.entry(connection.local.ip()).or_default() += 1;
        }
    }

    let mut counts = Vec::new();
    for (instance, target) in targets {
        let connections = target.vips().iter().filter_map(|vip| by_vip.get(vip)).sum();
        counts.push(ConnectionCount { instance: *instance, connections });
    }
    Ok(counts)
}
