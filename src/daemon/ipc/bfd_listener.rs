//! Receives BFD session states directly from the BFD process, for the VRRP and checker processes.

use std::future::pending;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram as StdUnixDatagram;

use tokio::net::UnixDatagram;
use tracing::warn;
use vrrpd_proto::bfd::SessionUpdate;

/// Maximum number of BFD session states in one datagram.
pub(crate) const MAX_SESSIONS_PER_MESSAGE: usize = 500;
/// Upper estimate of the bytes that one BFD session state takes in a datagram.
const BYTES_PER_SESSION: usize = 64;

/// The subscriber's end of the socket on which the BFD process publishes session states.
pub(crate) struct Listener(Option<UnixDatagram>);

impl Listener {
    /// Wraps `socket` and requests the current state of all BFD sessions. Must be called within the tokio
    /// runtime.
    pub(crate) fn new(socket: OwnedFd) -> io::Result<Self> {
        let socket = StdUnixDatagram::from(socket);
        socket.set_nonblocking(true)?;
        // Discard stale updates that the previous subscriber did not read.
        while socket.recv(&mut [0]).is_ok() {}
        // If the socket is full, an earlier request is still pending.
        drop(socket.send(&[0]));
        Ok(Self(Some(UnixDatagram::from_std(socket)?)))
    }

    /// Waits for the next batch of BFD session states. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Vec<SessionUpdate> {
        loop {
            let Some(socket) = &self.0 else { return pending().await };
            let read = async {
                socket.readable().await?;
                let mut bytes = Vec::with_capacity(MAX_SESSIONS_PER_MESSAGE * BYTES_PER_SESSION);
                socket.try_recv_buf(&mut bytes)?;
                postcard::from_bytes(&bytes).map_err(io::Error::other)
            };
            match read.await {
                Ok(updates) => return updates,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => {
                    warn!("cannot receive session states from the BFD process any more: {error}");
                    self.0 = None;
                }
            }
        }
    }
}
