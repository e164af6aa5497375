//! Supervision of one kind of worker process: start, pid file, hang detection, restart with backoff, and stop with a timeout.
//!
//! The owner of a [`Supervised`] sends each new process its first message and decides which exits call for a restart. It can
//! therefore keep a process running at all times, start one on demand, or keep a standby next to the active one.

use std::future::pending;
use std::io;
use std::os::fd::{BorrowedFd, RawFd};
use std::process::ExitStatus;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::timeout;
use tracing::error;
use vrrpd_host::resources::shortage;
use vrrpd_model::units::Instant;
use vrrpd_sys::kernel;

use super::child::{Child, ChildEvent};
use crate::daemon::process::exec::InheritableFds;
use crate::daemon::process::failures::FailureStreak;
use crate::daemon::process::pid_files::ChildPidFile;
use crate::daemon::process::respawn::{Restart, RestartPolicy, Restarts};

/// Timeout for the exit of a killed process. One in uninterruptible sleep may never exit.
pub(crate) const KILL_TIMEOUT: Duration = Duration::from_secs(1);

/// The messages, restart policy and start procedure of one kind of worker process.
pub(crate) trait WorkerKind {
    type ToWorker: Serialize;
    type FromWorker: DeserializeOwned;

    /// The subject of log lines about the process, such as "the BFD process".
    const NAME: &'static str;
    const RESTART: RestartPolicy = RestartPolicy::Unlimited;
    /// Maximum number of bytes queued for a worker process; a worker that leaves more unread counts as hung. The default is
    /// enough for several of the largest configurations.
    const MAX_BACKLOG: usize = 256 << 20;

    /// Starts one worker process.
    fn spawn(&mut self) -> io::Result<Child<Self::ToWorker, Self::FromWorker>>;

    /// Waits until the worker's heartbeat must be checked again, which is not before `deadline`. Cancel-safe.
    async fn wait_for_check(&mut self, deadline: Instant) {
        sleep_until(Some(deadline)).await;
    }
}

type Process<W> = Child<<W as WorkerKind>::ToWorker, <W as WorkerKind>::FromWorker>;

/// The active process of one kind of worker, if any, with its optional standby, pid file and restart history.
pub(crate) struct Supervised<W: WorkerKind> {
    kind: W,
    active: Option<Process<W>>,
    /// A spare worker process that replaces the active one when that exits. Until then its messages and heartbeats are ignored.
    standby: Option<Process<W>>,
    restarts: Restarts,
    /// The status of the latest exit, which counts as a failure if the owner schedules a restart.
    last_exit: ExitStatus,
    failures: Option<FailureStreak>,
    pid_file: ChildPidFile,
}

/// The facts from which the health problems of a worker process are derived.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Condition<'a> {
    /// When the active process was started; `None` if there is none.
    pub(crate) started: Option<Instant>,
    /// The latest heartbeat of the active process.
    pub(crate) heartbeat: Option<Instant>,
    pub(crate) is_restart_pending: bool,
    pub(crate) failures: Option<&'a FailureStreak>,
}

/// A message, hang, exit or due restart of a supervised worker process.
pub(crate) enum Event<M> {
    /// The active worker process has sent a message to the supervisor.
    Message(M),
    /// The active worker process has missed its heartbeat and has been killed. [`Self::Exited`] follows.
    Hung,
    /// The active or the standby worker process has exited. No restart has been scheduled yet.
    Exited(ChildExit),
    /// The restart delay has passed, so the worker process should be started again.
    RestartDue,
}

/// How a supervised process exited, and how long it had run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ChildExit {
    pub(crate) status: ExitStatus,
    pub(crate) lifetime: Duration,
}

impl<W: WorkerKind> Supervised<W> {
    /// Creates the state for supervising a worker, without starting a process.
    pub(crate) fn new(kind: W, pid_file: ChildPidFile) -> Self {
        let (restarts, last_exit) = (Restarts::new(W::RESTART), ExitStatus::default());
        Self { kind, active: None, standby: None, restarts, last_exit, failures: None, pid_file }
    }

    pub(crate) fn condition(&self) -> Condition<'_> {
        Condition {
            started: self.active.as_ref().map(Child::started),
            heartbeat: self.last_heartbeat(),
            is_restart_pending: self.is_restart_pending(),
            failures: self.failures.as_ref(),
        }
    }

    pub(crate) fn kind(&self) -> &W {
        &self.kind
    }

    pub(crate) fn kind_mut(&mut self) -> &mut W {
        &mut self.kind
    }

    /// Whether there is an active process whose exit has not been reported yet.
    pub(crate) fn is_running(&self) -> bool {
        self.active.is_some()
    }

    pub(crate) fn has_standby(&self) -> bool {
        self.standby.is_some()
    }

    /// Whether there is a standby process, and it has sent a heartbeat.
    pub(crate) fn is_standby_ready(&self) -> bool {
        self.standby.as_ref().is_some_and(|standby| standby.last_heartbeat().is_some())
    }

    /// Whether the worker process is waiting for a delayed restart, which [`Event::RestartDue`] will announce.
    pub(crate) fn is_restart_pending(&self) -> bool {
        self.restarts.due_at().is_some()
    }

    /// Returns the time of the active worker process's latest heartbeat, or `None` before the first.
    pub(crate) fn last_heartbeat(&self) -> Option<Instant> {
        self.active.as_ref()?.last_heartbeat()
    }

    /// Returns the time left until the active worker process's heartbeat must be checked.
    pub(crate) fn time_to_next_check(&self) -> Duration {
        self.active.as_ref().and_then(Child::next_check).map_or(Duration::ZERO, |at| at.since(kernel::now()))
    }

    /// Returns the open pid file of the active worker process, if it has one.
    pub(crate) fn pid_file(&self) -> Option<BorrowedFd<'_>> {
        self.pid_file.as_fd()
    }

    /// Keeps the active process's socket open across `execve`, so that the process keeps running during an upgrade. Returns
    /// the pid and the descriptor number.
    pub(crate) fn hand_over(&self, descriptors: &mut InheritableFds) -> io::Result<Option<(i32, RawFd)>> {
        let Some((child, pid)) = self.active.as_ref().zip(self.pid()) else { return Ok(None) };
        Ok(Some((pid.cast_signed(), descriptors.add(child.socket())?)))
    }

    /// Starts the worker process and writes its pid file. A failure is neither logged nor retried.
    pub(crate) fn try_start(&mut self) -> io::Result<()> {
        self.restarts.cancel();
        self.active = Some(self.kind.spawn()?);
        self.pid_file.update(self.pid());
        Ok(())
    }

    /// Starts the active worker process. A failure is logged and retried later.
    pub(crate) fn start(&mut self) -> io::Result<()> {
        self.try_start().inspect_err(|error| self.start_failed(error))
    }

    /// Starts a standby worker process and sends it the message `first`. A failure is logged and retried later.
    pub(crate) fn start_standby(&mut self, first: &W::ToWorker) {
        match self.kind.spawn() {
            Ok(child) => self.standby.insert(child).send(first),
            Err(error) => self.start_failed(&error),
        }
    }

    fn start_failed(&mut self, error: &io::Error) {
        shortage::report(format_args!("Cannot start {}, retrying", W::NAME), error);
        self.retry_later();
    }

    /// Schedules another start after a resource shortage, which does not count as a crash.
    pub(crate) fn retry_later(&mut self) {
        self.restarts.retry_later(kernel::now());
        self.record_failure(
            "a failed start (the host may be out of memory, PIDs or file descriptors)".to_owned(),
        );
    }

    /// Records a crash or a failed start, whose restart has been scheduled.
    fn record_failure(&mut self, reason: String) {
        let now = kernel::now();
        let restart_at = self.restarts.due_at().unwrap_or(now);
        self.failures = Some(FailureStreak::after(self.failures.take(), now, restart_at, reason));
    }

    /// Records a crash after `lifetime`, and returns when to restart. A delayed restart is announced by [`Event::RestartDue`].
    pub(crate) fn schedule_restart(&mut self, lifetime: Duration) -> Restart {
        let restart = self.restarts.record_exit(kernel::now(), lifetime);
        self.record_failure(self.last_exit.to_string());
        match restart {
            Restart::Now => {}
            Restart::After(delay) => {
                error!("{} keeps crashing; restarting it in {} s", W::NAME, delay.as_secs());
            }
            Restart::Never => error!("{} keeps crashing; giving up", W::NAME),
        }
        restart
    }

    /// Replaces [`WorkerKind::RESTART`] for the following crashes.
    pub(crate) fn set_restart_policy(&mut self, policy: RestartPolicy) {
        self.restarts.set_policy(policy);
    }

    /// Cancels a pending restart, but remembers the crashes that led to it.
    pub(crate) fn cancel_restart(&mut self) {
        self.restarts.cancel();
    }

    /// Logs that a worker process has exited without having been asked to.
    pub(crate) fn log_unexpected_exit(status: ExitStatus) {
        error!("{} ended unexpectedly: {status}", W::NAME);
    }

    /// Queues a message for the active worker process without blocking, or discards it if there is no process. A
    /// process whose unread messages exceed [`WorkerKind::MAX_BACKLOG`] is killed instead.
    pub(crate) fn send(&mut self, message: &W::ToWorker) {
        let Some(child) = &mut self.active else { return };
        if child.backlog() <= W::MAX_BACKLOG {
            child.send(message);
        } else if !child.is_killed() {
            self.kill_hung();
        }
    }

    /// Waits for a message, exit or due restart of the worker, and kills the active process if it hangs.
    /// Cancel-safe.
    pub(crate) async fn next(&mut self) -> Event<W::FromWorker> {
        // Not done at the exit itself: the pid file must not vanish if the owner restarts the process at once.
        self.update_pid_file();
        loop {
            let check =
                self.active.as_ref().and_then(Child::next_check).map(|at| self.kind.wait_for_check(at));
            tokio::select! {
                biased;
                event = or_pending(self.active.as_mut().map(Child::next)) => return match event {
                    ChildEvent::Message(message) => Event::Message(message),
                    ChildEvent::Exited(status) => {
                        let child = std::mem::replace(&mut self.active, self.standby.take());
                        self.exit_event(child, status)
                    }
                },
                status = or_pending(self.standby.as_mut().map(|child| child.exited(drop))) => {
                    let child = self.standby.take();
                    return self.exit_event(child, status);
                }
                () = sleep_until(self.restarts.due_at()) => {
                    self.restarts.cancel();
                    return Event::RestartDue;
                }
                () = or_pending(check) => {}
            }
            if self.kill_if_hung() {
                return Event::Hung;
            }
        }
    }

    /// Makes the pid file name the active worker process, or removes it if there is none.
    pub(crate) fn update_pid_file(&mut self) {
        self.pid_file.update(self.pid());
    }

    fn exit_event(&mut self, child: Option<Process<W>>, status: ExitStatus) -> Event<W::FromWorker> {
        self.last_exit = status;
        let lifetime = child.map_or(Duration::ZERO, |child| kernel::now().since(child.started()));
        Event::Exited(ChildExit { status, lifetime })
    }

    /// Kills the active worker process if its heartbeat is overdue, and returns whether it was overdue.
    pub(crate) fn kill_if_hung(&mut self) -> bool {
        let is_hung = self.active.as_mut().is_some_and(|child| child.is_hung(kernel::now()));
        if is_hung {
            self.kill_hung();
        }
        is_hung
    }

    fn kill_hung(&mut self) {
        error!("{} hangs; killing it", W::NAME);
        self.kill();
    }

    /// Sends SIGKILL to the active worker process. [`Self::next`] then reports its exit.
    pub(crate) fn kill(&mut self) {
        if let Some(child) = &mut self.active {
            child.kill();
        }
    }

    /// Kills the standby worker process without waiting for its exit or reporting it.
    pub(crate) fn discard_standby(&mut self) {
        if let Some(mut child) = self.standby.take() {
            child.kill();
        }
    }

    /// Closes the channel to the active worker process, which makes it exit by itself. The exit is not reported.
    pub(crate) fn disconnect(&mut self) {
        self.active = None;
    }

    /// Kills the active worker process without reporting its exit, and resets the restart backoff.
    pub(crate) fn reset(&mut self) {
        self.kill();
        self.disconnect();
        self.restarts = Restarts::new(W::RESTART);
        self.failures = None;
    }

    /// Waits at most `limit` for the active worker process to exit, passing its messages to `on_message`. Returns
    /// `None` on a timeout or if there is no process. Cancel-safe.
    pub(crate) async fn wait_for_exit(
        &mut self,
        limit: Duration,
        on_message: impl FnMut(W::FromWorker),
    ) -> Option<ExitStatus> {
        let status = timeout(limit, self.active.as_mut()?.exited(on_message)).await.ok()?;
        self.active = None;
        Some(status)
    }

    /// Logs that a worker process has not stopped on request, then kills it and waits for its exit.
    pub(crate) async fn force_stop(&mut self, on_message: impl FnMut(W::FromWorker)) {
        error!("{} did not stop in time; killing it", W::NAME);
        self.kill_and_wait(on_message).await;
    }

    /// Kills the active worker process and waits at most [`KILL_TIMEOUT`] for its exit, passing its last messages to
    /// `on_message`. The pid file stays, so that an upgrade can hand it over.
    pub(crate) async fn kill_and_wait(&mut self, on_message: impl FnMut(W::FromWorker)) {
        Self::reap(self.active.take(), on_message).await;
    }

    /// Kills the standby worker process and waits at most [`KILL_TIMEOUT`] for its exit.
    pub(crate) async fn kill_standby(&mut self) {
        Self::reap(self.standby.take(), drop).await;
    }

    async fn reap(child: Option<Process<W>>, on_message: impl FnMut(W::FromWorker)) {
        if let Some(mut child) = child {
            child.kill();
            drop(timeout(KILL_TIMEOUT, child.exited(on_message)).await);
        }
    }

    fn pid(&self) -> Option<u32> {
        self.active.as_ref()?.pid()
    }
}

/// Sleeps until `deadline`, or forever without one.
pub(crate) async fn sleep_until(deadline: Option<Instant>) {
    or_pending(deadline.map(|at| tokio::time::sleep(at.since(kernel::now())))).await;
}

async fn or_pending<F: Future>(future: Option<F>) -> F::Output {
    match future {
        Some(future) => future.await,
        None => pending().await,
    }
}

#[cfg(test)]
mod tests {
    use std::os::fd::OwnedFd;
    use std::os::unix::net::UnixStream;
    use std::os::unix::process::ExitStatusExt;

    use super::*;

    /// A mock worker process: a shell command whose standard input and output connect to the supervisor.
    struct Shell(&'static str);

    impl WorkerKind for Shell {
        type ToWorker = String;
        type FromWorker = String;
        const NAME: &'static str = "the shell";
        const MAX_BACKLOG: usize = 1 << 20;

        fn spawn(&mut self) -> io::Result<Child<String, String>> {
            let (ours, theirs) = UnixStream::pair()?;
            let theirs = OwnedFd::from(theirs);
            let mut command = tokio::process::Command::new("/bin/sh");
            command.args(["-c", self.0]).stdin(theirs.try_clone()?).stdout(theirs).kill_on_drop(true);
            Child::new(command.spawn()?, ours)
        }
    }

    fn started(script: &'static str) -> Supervised<Shell> {
        let mut process = Supervised::new(Shell(script), ChildPidFile::default());
        process.start().unwrap();
        process
    }

    async fn next(process: &mut Supervised<Shell>) -> Event<String> {
        timeout(Duration::from_secs(30), process.next()).await.unwrap()
    }

    #[tokio::test]
    async fn a_message_larger_than_the_backlog_limit_is_delivered() {
        let mut process = started("exec cat");
        let message = "x".repeat(4 * Shell::MAX_BACKLOG);
        process.send(&message);
        assert!(matches!(next(&mut process).await, Event::Message(echo) if echo == message));
    }

    #[tokio::test]
    async fn a_process_that_does_not_read_is_killed_when_its_queue_is_full() {
        let mut process = started("exec sleep 600");
        let message = "x".repeat(Shell::MAX_BACKLOG / 2);
        for _ in 0..100 {
            process.send(&message);
        }
        assert!(process.active.as_ref().unwrap().backlog() < 2 * Shell::MAX_BACKLOG);
        assert!(
            matches!(next(&mut process).await, Event::Exited(exit) if exit.status.signal() == Some(libc::SIGKILL))
        );
        assert!(!process.is_running());
    }

    #[tokio::test]
    async fn the_standby_becomes_active_when_the_active_process_exits() {
        let mut process = started("exec cat");
        process.start_standby(&"first".to_owned());
        process.kill();
        assert!(matches!(next(&mut process).await, Event::Exited(_)));
        assert!(process.is_running() && !process.has_standby());
        process.send(&"second".to_owned());
        // The echo of the first message is discarded if it arrives while the process is still the standby.
        loop {
            let Event::Message(echo) = next(&mut process).await else { unreachable!("cat keeps running") };
            if echo == "second" {
                break;
            }
        }
    }

    #[tokio::test]
    async fn a_crash_loop_delays_the_restart() {
        let mut process = started("exit 3");
        loop {
            let Event::Exited(exit) = next(&mut process).await else {
                unreachable!("the shell sends nothing")
            };
            assert_eq!(exit.status.code(), Some(3));
            if process.schedule_restart(exit.lifetime) != Restart::Now {
                break;
            }
            process.start().unwrap();
        }
        assert!(process.is_restart_pending());
        assert!(matches!(next(&mut process).await, Event::RestartDue));
        assert!(!process.is_restart_pending());
    }

    #[tokio::test]
    async fn a_process_that_does_not_stop_in_time_is_killed() {
        let mut process = started("exec sleep 600");
        let pid = process.pid().unwrap();
        assert_eq!(process.wait_for_exit(Duration::from_millis(10), drop).await, None);
        process.force_stop(drop).await;
        assert!(!process.is_running());
        assert!(!std::path::Path::new(&format!("/proc/{pid}")).exists());
    }
}
