//! Receives BFD session states directly from the BFD process, for the VRRP and checker processes.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram;

use vrrpd_proto::bfd::SessionUpdate;

use super::subscriber::Subscriber;

/// Maximum number of BFD session states in one datagram.
pub(crate) const MAX_SESSIONS_PER_MESSAGE: usize = 500;
/// Upper estimate of the bytes that one BFD session state takes in a datagram.
const BYTES_PER_SESSION: usize = 64;

/// The subscriber's end of the socket on which the BFD process publishes session states.
pub(crate) struct Listener(Subscriber<SessionUpdate>);

impl Listener {
    /// Wraps `socket` and requests the current state of all BFD sessions. Must be called within the tokio
    /// runtime.
    pub(crate) fn new(socket: OwnedFd) -> io::Result<Self> {
        let socket = UnixDatagram::from(socket);
        socket.set_nonblocking(true)?;
        // Discard stale updates that the previous subscriber did not read.
        while socket.recv(&mut [0]).is_ok() {}
        let capacity = MAX_SESSIONS_PER_MESSAGE * BYTES_PER_SESSION;
        Subscriber::new(socket, capacity, "session states from the BFD process").map(Self)
    }

    /// Waits for the next batch of BFD session states. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Vec<SessionUpdate> {
        self.0.next().await
    }
}
