//! Lists the connections whose clients would wait in vain if this node failed.

use std::io;
use std::net::IpAddr;

use rustc_hash::FxHashSet;

use super::connection::Connection;
use super::conntrack::{self, Translation};
use super::sockets;

/// Returns the connections to `vips` that end on this node or in one of its containers. It blocks while the kernel visits
/// every connection of the host.
///
/// Those that the next master may continue are left out: outgoing ones with SNAT, and on a gateway those of a port forward.
pub fn list_clients(vips: &FxHashSet<IpAddr>, is_gateway: bool) -> io::Result<Vec<Connection>> {
    let mut found = Vec::new();
    // The address of an incomplete handshake may be forged.
    sockets::visit(vips, |socket| found.extend(socket.is_open().then(|| Connection::from(&socket))))?;

    for translated in conntrack::list(vips)? {
        if let Translation::Destination { keeps_source, .. } = translated.translation
            && !(is_gateway && keeps_source)
        {
            found.push(translated.connection);
        }
    }
    Ok(found)
}
