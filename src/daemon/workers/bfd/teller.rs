//! The way to one process that tracks sessions. What is told is how a session is, not what happened: whoever has not read for a
//! while gets everything again.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixDatagram;

use tracing::warn;
use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::Instant;
use vrrpd_proto::bfd::{News, Session};

use crate::daemon::ipc::bfd_listener::MOST;

/// One end of a pair of sockets, whose other end is a [`super::Listener`].
pub(super) struct Teller {
    socket: UnixDatagram,
    /// Which sessions may be tracked there.
    hears: fn(&BfdInstance) -> bool,
    /// It has no room for something that it has to know.
    pub(super) is_behind: bool,
}

impl Teller {
    pub(super) fn new(socket: OwnedFd, hears: fn(&BfdInstance) -> bool) -> io::Result<Self> {
        let socket = UnixDatagram::from(socket);
        socket.set_nonblocking(true)?;
        Ok(Self { socket, hears, is_behind: false })
    }

    /// Tells how these sessions are.
    pub(super) fn tell<'s>(&mut self, now: Instant, sessions: impl IntoIterator<Item = &'s Session>) {
        let news = |session: &Session| {
            let name = session.config().name.clone();
            News { name, up: session.is_believed_up(), sent: now }
        };
        let heard = sessions.into_iter().filter(|session| (self.hears)(session.config()));
        let news: Vec<News> = heard.map(news).collect();
        for some in news.chunks(MOST) {
            let sent = postcard::to_stdvec(some).map_err(io::Error::other);
            match sent.and_then(|text| self.socket.send(&text)) {
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.is_behind = true,
                Err(error) => warn!("who tracks sessions cannot be told: {error}"),
            }
        }
    }

    /// Whether a new process wants to know everything.
    pub(super) fn is_asked(&self) -> bool {
        let mut is_asked = false;
        while self.socket.recv(&mut [0]).is_ok() {
            is_asked = true;
        }
        is_asked
    }
}

impl AsFd for Teller {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}
