//! Lists this host's TCP sockets on some VIPs.

use std::io;
use std::net::IpAddr;

use rustc_hash::FxHashSet;
use vrrpd_host::netlink::RequestSocket;
use vrrpd_model::units::Family;

use crate::kernel::sock_diag::DiagMessage;

/// Returns the sockets on `vips` that still need their peer's segments. The kernel visits every socket of the host.
pub(super) fn list(vips: &FxHashSet<IpAddr>) -> io::Result<Vec<DiagMessage>> {
    let mut found = Vec::new();
    visit(vips, |socket| found.push(socket))?;
    Ok(found)
}

/// Like [`list`], without keeping the sockets.
pub(super) fn visit(vips: &FxHashSet<IpAddr>, mut visit: impl FnMut(DiagMessage)) -> io::Result<()> {
    let addresses: Vec<IpAddr> = vips.iter().copied().collect();
    // IPv6 sockets accept IPv4 connections too.
    let mut families = vec![Family::V6];
    families.extend(addresses.iter().any(IpAddr::is_ipv4).then_some(Family::V4));

    let mut requests = RequestSocket::open()?;
    for family in families {
        requests.visit(DiagMessage::list_unfinished(family, &addresses), |socket: DiagMessage| {
            if !socket.is_finished() && vips.contains(&socket.local().ip()) {
                visit(socket);
            }
        })?;
    }
    Ok(())
}
