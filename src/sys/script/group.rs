//! Signals the process group of a script or agent.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use tokio::time::{Instant, sleep};
use tracing::warn;

/// How long the rest of a process group may outlive its terminated leader. `su` and `sudo` need this time to forward
/// SIGTERM to a command in another session, which SIGKILL would leave running.
const FORWARDING_TIME: Duration = Duration::from_millis(250);
/// How often a process group without a leader is polled. Its ID cannot be reused while it has a member.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A handle to the process group of a child, which may not have been started yet.
#[derive(Clone, Debug, Default)]
pub struct Group {
    state: Arc<GroupState>,
}

/// The state of a process group, shared by the tasks that start, signal and await its leader.
#[derive(Debug, Default)]
struct GroupState {
    /// The process group ID; 0 until the leader has started.
    id: AtomicI32,
    /// The last termination signal requested for the process group, or 0. If set, processes that outlive the
    /// group's leader are killed.
    end_signal: AtomicI32,
    /// Whether the process group's leader has exited, after which the group ID may have been reused.
    has_exited: AtomicBool,
}

impl Group {
    /// The process group led by `pid`, a running process that is not our child.
    pub fn led_by(pid: i32) -> Self {
        let group = Self::default();
        group.begin(Pid::from_raw(pid));
        group
    }

    /// If the process group has been sent SIGTERM, waits briefly for its remaining members to exit.
    pub(super) async fn wait_for_members(&self) {
        let deadline = Instant::now() + FORWARDING_TIME;
        while self.end_signal() == Some(Signal::SIGTERM)
            && self.try_send(None).is_ok()
            && Instant::now() < deadline
        {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Records that the process group's leader has exited, and kills the rest of the group if it was sent a
    /// signal. Must directly follow the exit, before the group ID can be reused.
    pub(super) fn leader_exited(&self) {
        self.state.has_exited.store(true, Ordering::SeqCst);
        if self.end_signal().is_some() {
            self.send(Signal::SIGKILL);
        }
    }

    /// Sends `signal` to the process group, or to its leader as soon as that starts. The rest of the group is
    /// killed when the leader exits. Does nothing once the leader has exited.
    pub fn end(&self, signal: Signal) {
        if !self.state.has_exited.load(Ordering::SeqCst) {
            self.state.end_signal.store(signal as i32, Ordering::SeqCst);
            self.send(signal);
        }
    }

    /// Sends SIGTERM to the leader only, if it is running.
    pub(crate) fn terminate_leader(&self) {
        let id = self.state.id.load(Ordering::SeqCst);
        if id != 0
            && !self.state.has_exited.load(Ordering::SeqCst)
            && let Err(error) = kill(Pid::from_raw(id), Signal::SIGTERM)
        {
            warn!("Cannot send SIGTERM to the script with PID {id}: {error}");
        }
    }

    /// Sends `signal` to the process group. It is not an error if no process is left.
    fn send(&self, signal: Signal) {
        if let Err(error) = self.try_send(Some(signal))
            && error != Errno::ESRCH
        {
            let id = self.state.id.load(Ordering::SeqCst);
            warn!(
                "Cannot send {signal} to process group {id} of a script or agent: {error}; vrrpd needs CAP_KILL"
            );
        }
    }

    fn try_send(&self, signal: Option<Signal>) -> nix::Result<()> {
        match self.state.id.load(Ordering::SeqCst) {
            // Group 0 would be our own.
            0 => Err(Errno::ESRCH),
            id => killpg(Pid::from_raw(id), signal),
        }
    }

    /// Whether the process group's leader exists, although it may not have executed its program yet.
    pub(super) fn has_leader(&self) -> bool {
        self.state.id.load(Ordering::SeqCst) != 0
    }

    /// Forgets a leader that could not execute its program, so that another attempt can use this handle.
    pub(super) fn forget_leader(&self) {
        self.state.id.store(0, Ordering::SeqCst);
    }

    /// Records the PID of the process group's leader, and sends any signal that was requested before it started.
    /// It neither allocates nor locks, because the leader itself calls it before `execve`.
    pub(super) fn begin(&self, leader: Pid) {
        self.state.id.store(leader.as_raw(), Ordering::SeqCst);
        if let Some(signal) = self.end_signal() {
            // A process may always signal itself.
            let _ = self.try_send(Some(signal));
        }
    }

    fn end_signal(&self) -> Option<Signal> {
        Signal::try_from(self.state.end_signal.load(Ordering::SeqCst)).ok()
    }
}
