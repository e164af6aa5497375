//! Supervision of the VRRP process. The state that survives its crash is kept by `recovery`.

use std::future::pending;
use std::os::fd::{AsFd, OwnedFd};
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};

use tracing::{debug, error, info};
use vrrpd_host::resources::shortage;
use vrrpd_model::units::Instant;
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_sys::kernel::{self, DeadlineTimer};
use vrrpd_sys::log::LogSettings;

use super::needs;
use crate::daemon::ipc::state_file::StateFile;
use crate::daemon::ipc::vrrp::{FromVrrp, PackedConfig, ToVrrp};
use crate::daemon::process::exec::InheritableFds;
use crate::daemon::process::pid_files::ChildPidFile;
use crate::daemon::process::privileges::Privileges;
use crate::daemon::process::respawn::{Restart, RestartPolicy};
use crate::daemon::subprocess::child::Child;
use crate::daemon::subprocess::role::Role;
use crate::daemon::subprocess::supervised::{
    ChildExit, Condition, Event, KILL_TIMEOUT, Supervised, WorkerKind,
};
use crate::daemon::supervisor::upgrade::OpenFiles;
use crate::daemon::systemd;
use crate::exit::Exit;

/// Time that the VRRP process gets at shutdown beyond the timeouts of its notify scripts.
const STOP_GRACE: Duration = Duration::from_secs(1);

/// The log settings, state file and descriptors with which the supervisor starts each VRRP process.
struct Kind {
    log: LogSettings,
    states: Arc<StateFile>,
    /// The socket on which the BFD process publishes session states.
    sessions: OwnedFd,
    /// The socket on which the checker process sends the results of probes.
    probe_results: OwnedFd,
    /// The timer for the hang check. The VRRP process postpones the timer with each heartbeat, so an idle
    /// supervisor never wakes up.
    check_timer: DeadlineTimer,
    /// The socket to the rollback process while an upgrade is unconfirmed.
    rollback: Option<OwnedFd>,
}

impl WorkerKind for Kind {
    type ToWorker = ToVrrp;
    type FromWorker = FromVrrp;
    const NAME: &'static str = "the VRRP process";
    const RESTART: RestartPolicy = RestartPolicy::Limited;

    fn spawn(&mut self) -> io::Result<Child<ToVrrp, FromVrrp>> {
        self.states.reset_heartbeat()?;
        let (role, stdout) = (Role::Vrrp(self.log.clone()), Stdio::from(self.states.share()?));
        let mut descriptors =
            vec![self.sessions.as_fd(), self.probe_results.as_fd(), self.check_timer.as_fd()];
        descriptors.extend(self.rollback.as_ref().map(AsFd::as_fd));
        Ok(Child::spawn("VRRP", &role, stdout, &descriptors)?.with_heartbeat(self.states.clone()))
    }

    async fn wait_for_check(&mut self, deadline: Instant) {
        if let Err(error) = self.check_timer.set(Some(deadline)) {
            debug!("cannot set the timer that detects a hung VRRP process: {error}");
            return pending().await;
        }
        drop(self.check_timer.expired().await);
    }
}

/// The supervised VRRP process.
pub(crate) struct VrrpProcess {
    process: Supervised<Kind>,
    /// What the configurations since the start or upgrade have needed. The services of an earlier one may still have to
    /// be stopped.
    privileges: Privileges,
    /// The VRRP process has been told to exit, so its exit is not a crash.
    is_being_replaced: bool,
    /// A reloaded configuration that waits for a process with more privileges.
    held_reload: Option<PackedConfig>,
    /// Some VRRP process has completed its startup, which proves that the configuration and the permissions work.
    has_been_ready: bool,
    /// The last [`FromVrrp::UnsavedScripts`] of the running process.
    has_unsaved_scripts: bool,
    /// Since when the running process has reported [`FromVrrp::EtcdFallback`].
    etcd_fallback_since: Option<Instant>,
}

/// What the supervisor must do after the VRRP process has exited or could not be started.
pub(crate) enum AfterExit {
    /// Start a new process that resumes the states of the old one. The VIPs stay, and peers notice nothing.
    Resume,
    /// Start a new VRRP process with all instances in INIT, because the old one has released its VIPs.
    StartClean,
    /// The supervisor must remove the VIPs, because adverts have stopped and peers will take over. `Ok` means that the
    /// VRRP process will be restarted after a delay; `Err` holds the status with which the daemon must exit.
    Release(Result<(), Exit>),
}

impl VrrpProcess {
    /// Starts the first VRRP process, which waits for its configuration. Requires a tokio runtime.
    pub(crate) fn start(
        log: LogSettings,
        states: Arc<StateFile>,
        sessions: OwnedFd,
        probe_results: OwnedFd,
        rollback: Option<OwnedFd>,
        pid_file: ChildPidFile,
    ) -> io::Result<Self> {
        let kind =
            Kind { log, states, sessions, probe_results, check_timer: DeadlineTimer::new()?, rollback };
        let mut process = Supervised::new(kind, pid_file);
        process.try_start()?;
        let privileges = Privileges::default();
        Ok(Self {
            process,
            privileges,
            is_being_replaced: false,
            held_reload: None,
            has_been_ready: false,
            has_unsaved_scripts: false,
            etcd_fallback_since: None,
        })
    }

    /// Starts a new VRRP process after the previous one has exited. On failure, returns the action that the
    /// supervisor must take.
    pub(crate) fn restart(&mut self) -> Result<(), AfterExit> {
        self.process.try_start().map_err(|error| {
            if shortage::is_shortage(&error) {
                shortage::report("Cannot start the VRRP process, retrying", &error);
                return self.wait_for_resources();
            }
            error!("cannot start the VRRP process: {error}");
            self.after_crash(Duration::ZERO, AfterExit::Resume)
        })
    }

    /// Decides whether and how to restart the VRRP process after it has exited. `may_restart` is false with
    /// `--dont-respawn`.
    pub(crate) fn handle_exit(&mut self, exit: ChildExit, may_restart: bool) -> AfterExit {
        let ChildExit { status, lifetime } = exit;
        self.has_unsaved_scripts = false;
        self.etcd_fallback_since = None;
        if std::mem::take(&mut self.is_being_replaced) {
            return AfterExit::Resume;
        }
        Supervised::<Kind>::log_unexpected_exit(status);
        // The next process starts with the new configuration, in case the old one has caused the crash.
        self.held_reload = None;
        match status.code().and_then(Exit::from_code) {
            // The first process could not start and has logged why.
            Some(exit @ (Exit::Failure | Exit::Usage | Exit::Permission)) if !self.has_been_ready => {
                AfterExit::Release(Err(exit))
            }
            Some(Exit::Shortage) if !self.has_been_ready => AfterExit::Release(Err(Exit::Failure)),
            _ if !may_restart => {
                error!("the VRRP process is not restarted, because of --dont-respawn");
                AfterExit::Release(Err(Exit::Failure))
            }
            Some(Exit::Shortage) => self.wait_for_resources(),
            // The process was sent SIGTERM, and has released its VIPs and run its notify scripts.
            Some(Exit::Success) => self.after_crash(lifetime, AfterExit::StartClean),
            _ => self.after_crash(lifetime, AfterExit::Resume),
        }
    }

    fn after_crash(&mut self, lifetime: Duration, immediately: AfterExit) -> AfterExit {
        match self.process.schedule_restart(lifetime) {
            Restart::Now => immediately,
            Restart::After(_) => AfterExit::Release(Ok(())),
            Restart::Never => AfterExit::Release(Err(Exit::Failure)),
        }
    }

    /// Schedules another start of the VRRP process after a resource shortage. Unlike crashes, shortages have no retry
    /// limit.
    fn wait_for_resources(&mut self) -> AfterExit {
        self.process.retry_later();
        AfterExit::Release(Ok(()))
    }

    /// Adds what `config` needs to the privileges of the next VRRP process, and returns them.
    pub(crate) fn grant_privileges(&mut self, config: &PackedConfig) -> Privileges {
        self.privileges = self.privileges.union(needs::of_vrrp(&config.without_instances()));
        self.privileges
    }

    /// Sends a reloaded configuration to the VRRP process. A process that has dropped a privilege which the configuration
    /// needs is replaced first, so that no script starts with too few.
    ///
    /// # Errors
    /// The host lacks the resources for a replacement. Nothing has been changed.
    pub(crate) fn reload(&mut self, config: PackedConfig) -> io::Result<()> {
        let needed = needs::of_vrrp(&config.without_instances());
        if self.privileges.covers(needed) || !self.is_running() {
            self.process.send(&ToVrrp::Reload(config));
            return Ok(());
        }
        // The VIPs would be lost if no new process could be started. A thread counts against the same limits.
        drop(thread::Builder::new().spawn(|| ())?.join());
        self.privileges = self.privileges.union(needed);
        info!("Replacing the VRRP process, because the new configuration needs more privileges");
        self.is_being_replaced = true;
        self.held_reload = Some(config);
        self.process.send(&ToVrrp::Retire);
        Ok(())
    }

    /// Whether the configuration of the reload in progress has yet to be sent to a VRRP process.
    pub(crate) fn is_reload_held(&self) -> bool {
        self.held_reload.is_some()
    }

    /// Confirms an upgrade: the VRRP process no longer leaves the VIPs to the rollback process if the
    /// supervisor dies.
    pub(crate) fn confirm_upgrade(&mut self) {
        self.process.send(&ToVrrp::ConfirmUpgrade);
        self.process.kind_mut().rollback = None;
    }

    /// Whether any VRRP process has completed its startup since this binary began to run.
    pub(crate) fn has_been_ready(&self) -> bool {
        self.has_been_ready
    }

    /// Whether a VRRP process exists. There is none while a delayed restart is pending.
    pub(crate) fn is_running(&self) -> bool {
        self.process.is_running()
    }

    /// Whether the first startup is complete, no restart is in progress, and an upgrade would lose no notify script.
    pub(super) fn is_settled(&self) -> bool {
        self.has_been_ready && !self.is_being_replaced && self.is_running() && !self.has_unsaved_scripts
    }

    /// Whether a lease depends on etcd credentials that only the running VRRP process has.
    pub(crate) fn needs_etcd_fallback(&self) -> bool {
        self.etcd_fallback_since.is_some()
    }

    /// Returns the warning for [`Self::needs_etcd_fallback`]. It names no instance, because a master that counted as
    /// failing could hand over to a backup without access to etcd.
    pub(crate) fn etcd_problem(&self) -> Option<Problem> {
        let cause =
            "etcd works only with the previous content of a password or TLS file, which a restart would lose";
        let problem = Problem::new(
            Code::EtcdUnavailable,
            ObjectKind::Process,
            "etcd",
            self.etcd_fallback_since?,
            cause,
        );
        Some(problem.with_remedy("Complete the change in etcd, or restore the file. The log has the error."))
    }

    pub(crate) fn condition(&self) -> Condition<'_> {
        self.process.condition()
    }

    pub(super) fn states(&self) -> &StateFile {
        &self.process.kind().states
    }

    pub(crate) fn send(&mut self, message: &ToVrrp) {
        self.process.send(message);
    }

    /// Ends a VRRP process that has not been sent its configuration.
    pub(crate) async fn discard(&mut self) {
        self.process.kill_and_wait(drop).await;
    }

    /// Kills the VRRP process if its heartbeat is overdue, and returns whether it was.
    pub(crate) fn kill_if_hung(&mut self) -> bool {
        self.process.kill_if_hung()
    }

    /// Waits for a message from the VRRP process, its exit, or the end of its restart delay. Cancel-safe.
    pub(super) async fn next(&mut self) -> Event<FromVrrp> {
        let event = self.process.next().await;
        if let Event::Message(FromVrrp::UnsavedScripts(has_unsaved)) = event {
            self.has_unsaved_scripts = has_unsaved;
        }
        if let Event::Message(FromVrrp::EtcdFallback(is_needed)) = event {
            self.etcd_fallback_since = is_needed.then(kernel::now);
        }
        if matches!(event, Event::Message(FromVrrp::Ready)) {
            self.has_been_ready = true;
            if let Some(config) = self.held_reload.take_if(|_| !self.is_being_replaced) {
                self.process.send(&ToVrrp::Reload(config));
            }
        }
        event
    }

    /// Keeps the state file and the socket to the VRRP process open across the `execve` of an upgrade. That
    /// process keeps running.
    pub(super) fn hand_over(&self, open: &mut OpenFiles, descriptors: &mut InheritableFds) -> io::Result<()> {
        open.states = descriptors.add(self.states().share()?)?;
        open.worker = self.process.hand_over(descriptors)?;
        Ok(())
    }

    /// Tells the VRRP process to stop, and kills it if it takes much longer than `expected`. Returns whether
    /// it stopped cleanly.
    pub(crate) async fn stop(&mut self, expected: Duration, mut on_message: impl FnMut(FromVrrp)) -> bool {
        let limit = expected + STOP_GRACE;
        systemd::extend_timeout(limit + KILL_TIMEOUT);
        self.process.send(&ToVrrp::Stop);
        if let Some(status) = self.process.wait_for_exit(limit, &mut on_message).await {
            return self.check_exit(status);
        }
        self.process.force_stop(on_message).await;
        false
    }

    /// Tells the VRRP process to stop, without waiting for its exit.
    pub(crate) fn begin_stop(&mut self) {
        // A replacement that is still starting must not be sent a reload after this.
        if !self.is_being_replaced {
            self.held_reload = None;
        }
        self.process.send(&ToVrrp::Stop);
    }

    /// Extends systemd's timeout for a stop that may take `expected`, and returns the time until that must be repeated.
    pub(crate) fn extend_stop_timeout(&self, expected: Duration) -> Duration {
        let next_check = self.process.time_to_next_check();
        systemd::extend_timeout(next_check + expected + STOP_GRACE);
        next_check
    }

    /// Kills the VRRP process and waits briefly for its exit, passing its last messages to `on_message`.
    pub(crate) async fn kill(&mut self, on_message: impl FnMut(FromVrrp)) {
        self.process.kill_and_wait(on_message).await;
    }

    /// Returns whether the VRRP process exited successfully, and logs its status if that is unexpected.
    pub(crate) fn check_exit(&self, status: ExitStatus) -> bool {
        // A process that is being replaced kills itself.
        if !status.success() && !self.is_being_replaced {
            Supervised::<Kind>::log_unexpected_exit(status);
        }
        status.success()
    }
}
