//! Sends the status of all sessions, and dumps, to the supervisor. It never blocks: a stalled supervisor must not stop BFD.

use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, send};
use vrrpd_model::units::Instant;
use vrrpd_proto::bfd::{SessionError, SessionStatus, Sessions};

use super::scopes::Scopes;
use crate::daemon::ipc::bfd::FromBfd;
use crate::daemon::ipc::channel;

/// Minimum time between two BFD status reports, so that a flood of bad packets does not flood the supervisor.
const MIN_INTERVAL: Duration = Duration::from_millis(250);
/// How long an exiting BFD process waits for a stalled supervisor to read its messages.
const FINISH_TIMEOUT: Duration = Duration::from_secs(1);

/// Sends the supervisor the status of all BFD sessions whenever it has changed.
#[derive(Default)]
pub(super) struct Reporter {
    /// The status last reported to the supervisor; `None` before the first report.
    reported: Option<Vec<SessionStatus>>,
    /// The bytes of the last message that did not fit into the socket to the supervisor.
    unsent: Vec<u8>,
    /// The text of a dump that waits for `unsent` to be sent.
    dump: Option<String>,
    is_outdated: bool,
    last_attempt: Option<Instant>,
}

impl Reporter {
    /// Marks the reported status of the BFD sessions as out of date.
    pub(super) fn invalidate(&mut self) {
        self.is_outdated = true;
    }

    /// Queues the text of a dump. It replaces an older one that is still waiting.
    pub(super) fn queue_dump(&mut self, text: String) {
        self.dump = Some(text);
    }

    /// Whether [`Self::report`] must be called as soon as the socket is writable.
    pub(super) fn is_sending(&self) -> bool {
        !self.unsent.is_empty() || self.dump.is_some()
    }

    /// Returns the time at which [`Self::report`] must be called next.
    pub(super) fn deadline(&self) -> Instant {
        if !self.is_outdated || !self.unsent.is_empty() {
            return Instant::MAX;
        }
        self.last_attempt.map_or(Instant::ZERO, |last| last + MIN_INTERVAL)
    }

    pub(super) fn report(&mut self, now: Instant, socket: &UnixStream, sessions: &Sessions, scopes: &Scopes) {
        if now >= self.deadline() {
            self.last_attempt = Some(now);
            self.is_outdated = false;
            let statuses = sessions.statuses(|name| scope_error(scopes, name));
            if self.reported.as_ref() != Some(&statuses) {
                self.unsent = channel::framed(&FromBfd::Sessions(statuses.clone())).unwrap_or_default();
                self.reported = Some(statuses);
            }
        }
        if self.unsent.is_empty() {
            let Some(text) = self.dump.take() else { return };
            self.unsent = channel::framed(&FromBfd::Dump(text)).unwrap_or_default();
        }
        match send(socket.as_raw_fd(), &self.unsent, MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL) {
            Ok(sent) => self.unsent = self.unsent.split_off(sent),
            // The supervisor has exited, which the main loop notices.
            Err(Errno::EPIPE) => self.unsent.clear(),
            Err(_) => {}
        }
    }

    /// Sends the remaining messages before the process exits, so that a requested dump is not lost. This may block.
    pub(super) fn finish(&mut self, socket: &mut UnixStream) -> io::Result<()> {
        socket.set_write_timeout(Some(FINISH_TIMEOUT))?;
        socket.write_all(&self.unsent)?;
        self.dump.take().map_or(Ok(()), |text| channel::write(socket, &FromBfd::Dump(text)))
    }
}

fn scope_error(scopes: &Scopes, session: &str) -> Option<SessionError> {
    let (at, error) = scopes.error(session)?;
    Some(SessionError { code: error.code().to_owned(), detail: error.to_string(), at: *at })
}
