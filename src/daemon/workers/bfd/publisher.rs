//! Publishes BFD session states to one subscriber process. Messages carry states, not transitions, so a
//! subscriber that falls behind is sent all states again.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixDatagram;

use tracing::warn;
use vrrpd_model::config::BfdInstance;
use vrrpd_model::units::Instant;
use vrrpd_proto::bfd::{News, Session};

use crate::daemon::ipc::bfd_listener::MOST;

/// The BFD process's end of the socket to one subscriber.
//=> Publisher
pub(super) struct Teller {
    socket: UnixDatagram,
    /// Selects the sessions that the subscriber may track.
    //=> filter
    hears: fn(&BfdInstance) -> bool,
    /// An update was dropped because the socket was full.
    pub(super) is_behind: bool,
}

impl Teller {
    pub(super) fn new(socket: OwnedFd, filter: fn(&BfdInstance) -> bool) -> io::Result<Self> {
        let socket = UnixDatagram::from(socket);
        socket.set_nonblocking(true)?;
        Ok(Self { socket, hears: filter, is_behind: false })
    }

    /// Sends the current state of these sessions.
    //=> publish
    pub(super) fn tell<'s>(&mut self, now: Instant, sessions: impl IntoIterator<Item = &'s Session>) {
        let news = |session: &Session| {
            let name = session.config().name.clone();
            News { name, up: session.is_believed_up(), sent: now }
        };
        let selected = sessions.into_iter().filter(|session| (self.hears)(session.config()));
        let news: Vec<News> = selected.map(news).collect();
        for some in news.chunks(MOST) {
            let sent = postcard::to_stdvec(some).map_err(io::Error::other);
            match sent.and_then(|text| self.socket.send(&text)) {
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.is_behind = true,
                Err(error) => warn!("cannot publish BFD session states: {error}"),
            }
        }
    }

    /// Drains the socket. Returns whether a new subscriber has requested all session states.
    //=> take_request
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
