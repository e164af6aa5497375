//! Identifies a TCP connection to a VIP.

use std::net::SocketAddr;

use crate::kernel::sock_diag::DiagMessage;

/// The addresses of a TCP connection as they appear on the VIP's link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Connection {
    pub(super) remote: SocketAddr,
    pub(super) local: SocketAddr,
}

impl From<&DiagMessage> for Connection {
    fn from(socket: &DiagMessage) -> Self {
        Self { remote: socket.remote(), local: socket.local() }
    }
}
