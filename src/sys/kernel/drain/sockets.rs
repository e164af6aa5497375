//! Lists this host's TCP sockets on some VIPs.

use std::io;
use std::net::IpAddr;

use rustc_hash::FxHashSet;
use vrrpd_host::netlink::RequestSocket;
use vrrpd_model::units::Family;

use crate::kernel::sock_diag::DiagMessage;

/// Returns the sockets on `vips` that still need their peer's segments. It visits every socket of the host.
pub(super) fn list(vips: &FxHashSet<IpAddr>) -> io::Result<Vec<DiagMessage>> {
    let mut found = Vec::new();
    let mut requests = RequestSocket::open()?;
    // IPv6 sockets accept IPv4 connections too.
    for family in [Family::V4, Family::V6] {
        requests.visit(DiagMessage::list_unfinished(family), |socket: DiagMessage| {
            if !socket.is_finished() && vips.contains(&socket.local().ip()) {
                found.push(socket);
            }
        })?;
    }
    Ok(found)
}
