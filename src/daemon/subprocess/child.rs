//! One child process as its parent sees it: this binary running in a role, a message channel, and an optional heartbeat.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::process;
use tokio::time::timeout;
use tracing::{debug, info, warn};
use vrrpd_model::units::Instant;
use vrrpd_sys::{kernel, os};

use super::role::Role;
use crate::daemon::ipc::channel::{self, Receiver, Sender};
use crate::daemon::ipc::state_file::{Records, StateFile};
use crate::daemon::process::heartbeat::Heartbeat;

/// Timeout for reading the last messages of a dead child. It only expires if another process holds the child's socket.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(100);

/// A child process that receives messages of type `Out` and sends messages of type `In`.
pub(crate) struct Child<Out, In> {
    process: process::Child,
    started: Instant,
    /// The hang detector, and the shared memory in which the child writes its heartbeats.
    heartbeat: Option<(Heartbeat, Arc<StateFile>)>,
    sender: Sender<Out>,
    receiver: Receiver<In>,
    /// The exit status, once the child process has been reaped. Unread messages from the child may remain.
    status: Option<ExitStatus>,
    is_killed: bool,
}

/// A message from a child process, or its exit.
pub(crate) enum ChildEvent<In> {
    Message(In),
    Exited(ExitStatus),
}

impl<Out: Serialize, In: DeserializeOwned> Child<Out, In> {
    /// Starts a child process, which the log calls `name`. Requires a tokio runtime.
    ///
    /// The message channel is the child's standard input, so no descriptor numbers have to be agreed on. The child receives
    /// `descriptors` on that socket before the first message.
    pub(crate) fn spawn(
        name: &str,
        role: &Role,
        stdout: Stdio,
        descriptors: &[BorrowedFd<'_>],
    ) -> io::Result<Self> {
        let (process, socket) = role.start(|mut command, socket| {
            if !descriptors.is_empty() {
                os::send_descriptors(socket, descriptors)?;
            }
            command.stdout(stdout).spawn()
        })?;
        let pid = process.id().unwrap_or_default();
        match role {
            // These processes start on demand, which may be often.
            Role::Control(..) | Role::Etcd(_) | Role::CheckClient(_) => {
                debug!("Starting {name} child process, pid={pid}")
            }
            _ => info!("Starting {name} child process, pid={pid}"),
        }
        Self::new(process, socket)
    }

    /// Wraps a process that holds the other end of `socket`.
    pub(super) fn new(process: process::Child, socket: UnixStream) -> io::Result<Self> {
        let (receiver, sender) = channel::open(socket)?;
        let started = kernel::now();
        Ok(Self { process, started, heartbeat: None, sender, receiver, status: None, is_killed: false })
    }

    /// Enables hang detection with the heartbeats that the child writes to `file`.
    pub(crate) fn with_heartbeat(self, file: Arc<StateFile>) -> Self {
        Self { heartbeat: Some((Heartbeat::new(self.started), file)), ..self }
    }

    /// Limits the length of the child's messages, for a child that drops its privileges.
    pub(crate) fn untrusted(mut self) -> Self {
        self.receiver.distrust();
        self
    }

    /// Returns the pid, unless the process has been reaped.
    pub(super) fn pid(&self) -> Option<u32> {
        self.process.id()
    }

    pub(super) fn socket(&self) -> BorrowedFd<'_> {
        self.sender.as_fd()
    }

    pub(super) fn started(&self) -> Instant {
        self.started
    }

    /// Returns the time of the child's latest heartbeat, or `None` before the first.
    pub(super) fn last_heartbeat(&self) -> Option<Instant> {
        self.heartbeat.as_ref()?.1.last_heartbeat()
    }

    /// When to call [`Self::is_hung`] next. `None` if the child sends no heartbeats.
    pub(super) fn next_check(&self) -> Option<Instant> {
        self.heartbeat.as_ref().map(|(heartbeat, _)| heartbeat.next())
    }

    /// Checks whether the child's heartbeat is overdue at `now`, and schedules the next check.
    pub(super) fn is_hung(&mut self, now: Instant) -> bool {
        self.heartbeat.as_mut().is_some_and(|(heartbeat, file)| heartbeat.is_hung(now, file.last_heartbeat()))
    }

    /// Number of bytes that are queued because the child's socket is full.
    pub(super) fn backlog(&self) -> usize {
        self.sender.backlog()
    }

    /// Queues a message without blocking. If the child is dead, [`Self::next`] reports its exit.
    pub(super) fn send(&mut self, message: &Out) {
        if let Err(error) = self.sender.send(message) {
            warn!("cannot send a message to a child process: {error}");
        }
    }

    /// Flushes queued messages while waiting for the child's next message or its exit. Cancel-safe.
    pub(super) async fn next(&mut self) -> ChildEvent<In> {
        loop {
            if let Some(status) = self.status {
                return match timeout(DRAIN_TIMEOUT, self.receiver.next()).await {
                    Ok(Ok(Some(message))) => ChildEvent::Message(message),
                    _ => ChildEvent::Exited(status),
                };
            }
            tokio::select! {
                biased;
                message = self.receiver.next() => match message {
                    Ok(Some(message)) => return ChildEvent::Message(message),
                    closed => {
                        if closed.is_err() {
                            // After a corrupt or overlong message, no further one can be read.
                            self.kill();
                        }
                        return ChildEvent::Exited(status_or_killed(self.process.wait().await));
                    }
                },
                status = self.process.wait() => self.status = Some(status_or_killed(status)),
                // A write error means that the child is dead, which the other branches report.
                _ = self.sender.flush(), if self.sender.is_waiting() => {}
            }
        }
    }

    /// Waits for the child's exit, passing its messages to `on_message`. Cancel-safe.
    pub(super) async fn exited(&mut self, mut on_message: impl FnMut(In)) -> ExitStatus {
        loop {
            match self.next().await {
                ChildEvent::Message(message) => on_message(message),
                ChildEvent::Exited(status) => return status,
            }
        }
    }

    /// Sends SIGKILL to the child process.
    pub(super) fn kill(&mut self) {
        self.is_killed = true;
        // An error means that the child is already dead.
        drop(self.process.start_kill());
    }

    pub(super) fn is_killed(&self) -> bool {
        self.is_killed
    }
}

/// Creates the shared memory for the heartbeats of a child that has no other state to share.
pub(crate) fn heartbeat_file() -> io::Result<Arc<StateFile>> {
    StateFile::create(None, &Records::default()).map(Arc::new)
}

/// Waits at most `limit` until every process has closed the other end of `socket`, and returns whether they have. This
/// detects the exit of a process that need not be a child of the caller.
pub(crate) fn has_hung_up(socket: impl AsFd, limit: Duration) -> bool {
    let limit = PollTimeout::try_from(limit).unwrap_or(PollTimeout::ZERO);
    // No events are requested, so unread data does not end the wait.
    let mut hangup = [PollFd::new(socket.as_fd(), PollFlags::empty())];
    poll(&mut hangup, limit).is_ok_and(|ready| ready > 0)
}

/// Returns the exit status of a child. If waiting failed, the child no longer exists and is reported as killed.
fn status_or_killed(status: io::Result<ExitStatus>) -> ExitStatus {
    status.unwrap_or_else(|_| ExitStatus::from_raw(libc::SIGKILL))
}
