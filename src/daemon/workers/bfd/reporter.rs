//! Reports the problems of sessions to the supervisor, for `vrrpd why`. It never blocks: a stalled supervisor must not stop BFD.

use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, send};
use vrrpd_control::BfdProblem;
use vrrpd_model::units::Instant;
use vrrpd_proto::bfd::{Sessions, State};

use super::scopes::Scopes;
use crate::daemon::ipc::channel;

/// Minimum time between two reports of BFD problems, so that a flood of bad packets does not flood the supervisor.
const MIN_INTERVAL: Duration = Duration::from_millis(250);

/// Sends the supervisor the complete list of BFD session problems whenever it has changed.
#[derive(Default)]
pub(super) struct Reporter {
    /// The BFD session problems last reported to the supervisor; `None` before the first report. That report is sent
    /// even if it is empty, to replace the report of the previous BFD process.
    reported: Option<Vec<BfdProblem>>,
    /// The bytes of the last BFD problem report that did not fit into the socket to the supervisor.
    unsent: Vec<u8>,
    is_outdated: bool,
    last_attempt: Option<Instant>,
}

impl Reporter {
    /// Marks the reported list of BFD session problems as out of date.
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
            let problems = problems(sessions, scopes);
            if self.reported.as_ref() == Some(&problems) {
                return;
            }
            self.unsent = channel::framed(&problems).unwrap_or_default();
            self.reported = Some(problems);
        }
        match send(socket.as_raw_fd(), &self.unsent, MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL) {
            Ok(sent) => drop(self.unsent.drain(..sent)),
            // The supervisor has exited, which the main loop notices.
            Err(Errno::EPIPE) => self.unsent.clear(),
            Err(_) => {}
        }
    }
}

fn problems(sessions: &Sessions, scopes: &Scopes) -> Vec<BfdProblem> {
    let mut problems = Vec::new();
    for (index, session) in sessions.all().iter().enumerate().filter(|(_, one)| one.state() != State::Up) {
        let name = &session.config().name;
        let mut add = |at, reason: &str, detail| {
            problems.push(BfdProblem { session: name.clone(), reason: reason.to_owned(), detail, at });
        };
        if let Some((since, error)) = scopes.error(name) {
            add(*since, error.code(), error.to_string());
        }
        if let Some(dropped) = sessions.last_dropped(index) {
            add(dropped.at, dropped.reason.code(), dropped.to_string());
        }
    }
    problems
}
