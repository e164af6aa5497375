//! Identifies a TCP connection to a VIP.

pub(super) use vrrpd_proto::tickle::Connection;

use crate::kernel::sock_diag::DiagMessage;

impl From<&DiagMessage> for Connection {
    fn from(socket: &DiagMessage) -> Self {
        Self { remote: socket.remote(), local: socket.local() }
    }
}
