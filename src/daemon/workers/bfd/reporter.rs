//! Reports the status of all sessions to the supervisor. It never blocks: a stalled supervisor must not stop BFD.

use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, send};
use vrrpd_model::units::Instant;
use vrrpd_proto::bfd::{SessionError, SessionStatus, Sessions};

use super::scopes::Scopes;
use crate::daemon::ipc::channel;

/// Minimum time between two BFD status reports, so that a flood of bad packets does not flood the supervisor.
const MIN_INTERVAL: Duration = Duration::from_millis(250);

/// Sends the supervisor the status of all BFD sessions whenever it has changed.
#[derive(Default)]
pub(super) struct Reporter {
    /// The status last reported to the supervisor; `None` before the first report.
    reported: Option<Vec<SessionStatus>>,
    /// The bytes of the last BFD status report that did not fit into the socket to the supervisor.
    unsent: Vec<u8>,
    is_outdated: bool,
    last_attempt: Option<Instant>,
}

impl Reporter {
    /// Marks the reported status of the BFD sessions as out of date.
    pub(super) fn invalidate(&mut self) {
        self.is_outdated = true;
    }

    /// Returns the time at which [`Self::report`] must be called next.
    pub(super) fn deadline(&self) -> Instant {
        if !self.is_outdated && self.unsent.is_empty() {
            return Instant::MAX;
        }
        self.last_attempt.map_or(Instant::ZERO, |last| last + MIN_INTERVAL)
    }

    pub(super) fn report(&mut self, now: Instant, socket: &UnixStream, sessions: &Sessions, scopes: &Scopes) {
        if now < self.deadline() {
            return;
        }
        self.last_attempt = Some(now);
        if self.unsent.is_empty() {
            self.is_outdated = false;
            let statuses = sessions.statuses(|name| scope_error(scopes, name));
            if self.reported.as_ref() == Some(&statuses) {
                return;
            }
            self.unsent = channel::framed(&statuses).unwrap_or_default();
            self.reported = Some(statuses);
        }
        match send(socket.as_raw_fd(), &self.unsent, MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL) {
            Ok(sent) => drop(self.unsent.drain(..sent)),
            // The supervisor has exited, which the main loop notices.
            Err(Errno::EPIPE) => self.unsent.clear(),
            Err(_) => {}
        }
    }
}

fn scope_error(scopes: &Scopes, session: &str) -> Option<SessionError> {
    let (at, error) = scopes.error(session)?;
    Some(SessionError { code: error.code().to_owned(), detail: error.to_string(), at: *at })
}
