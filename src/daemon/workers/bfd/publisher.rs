//! Publishes BFD session states to one subscriber process. Messages carry states, not transitions, so a
//! subscriber that falls behind is sent all states again.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixDatagram;

use tracing::warn;
use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::Instant;
use vrrpd_proto::bfd::{Session, SessionUpdate};

use crate::daemon::ipc::bfd_listener::MAX_SESSIONS_PER_MESSAGE;

/// The BFD process's end of the socket to one subscriber.
pub(super) struct Publisher {
    socket: UnixDatagram,
    /// Selects the BFD sessions that the subscribing VRRP or checker process may track.
    filter: fn(&BfdInstance) -> bool,
    /// Whether the subscriber has missed a BFD state update because its socket was full.
    pub(super) is_behind: bool,
}

impl Publisher {
    pub(super) fn new(socket: OwnedFd, filter: fn(&BfdInstance) -> bool) -> io::Result<Self> {
        let socket = UnixDatagram::from(socket);
        socket.set_nonblocking(true)?;
        Ok(Self { socket, filter, is_behind: false })
    }

    /// Sends the current state of these BFD sessions to the subscribing process.
    pub(super) fn publish<'s>(&mut self, now: Instant, sessions: impl IntoIterator<Item = &'s Session>) {
        let update = |session: &Session| {
            let name = session.config().name.clone();
            SessionUpdate { name, up: session.is_reported_up(), sent: now }
        };
        let selected = sessions.into_iter().filter(|session| (self.filter)(session.config()));
        let updates: Vec<SessionUpdate> = selected.map(update).collect();
        for batch in updates.chunks(MAX_SESSIONS_PER_MESSAGE) {
            let sent = postcard::to_stdvec(batch).map_err(io::Error::other);
            match sent.and_then(|bytes| self.socket.send(&bytes)) {
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.is_behind = true,
                Err(error) => warn!("cannot publish BFD session states: {error}"),
            }
        }
    }

    /// Reads all pending datagrams from the BFD subscriber. Returns whether it has requested all session states.
    pub(super) fn take_request(&self) -> bool {
        std::iter::from_fn(|| self.socket.recv(&mut [0]).ok()).count() > 0
    }
}

impl AsFd for Publisher {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}
