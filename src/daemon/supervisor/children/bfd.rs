//! Supervision of the BFD process, which runs only while the configuration has sessions.
//!
//! A neighbor's detection time can be as short as 30 ms, which is how long a process start takes on a busy host. A standby
//! process therefore waits for the exit of the active one and takes over at once. The supervisor holds the session store that
//! the two share and the sockets to the processes that track sessions, so that these outlive any crash.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::time::{sleep, timeout};
use vrrpd_proto::bfd::SessionStatus;
use vrrpd_sys::log::{LogRelay, LogSettings};

use super::bfd_buffers;
use super::bfd_reports::BfdReports;
use crate::daemon::ipc::bfd::{Config, FromBfd, STANDBY_HEARTBEAT, ToBfd};
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::exec::{self, InheritableFds};
use crate::daemon::process::pid_files::ChildPidFile;
use crate::daemon::process::respawn::Restart;
use crate::daemon::process::signals;
use crate::daemon::subprocess::child::{Child, has_hung_up, heartbeat_file};
use crate::daemon::subprocess::role::Role;
use crate::daemon::subprocess::supervised::{Condition, Event, Supervised, WorkerKind};
use crate::daemon::supervisor::upgrade::{InheritedBfd, OpenBfd};
use crate::dump::Dump;

/// Time that the BFD process gets to notify its neighbors and exit.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);
/// Time that a neighbor gets to pass Down from its BFD process to its VRRP process.
const NEIGHBOR_DELAY: Duration = Duration::from_millis(100);
/// Interval between checks whether a newly started BFD process is ready.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The log settings and file descriptors with which the supervisor starts each BFD process.
struct Kind {
    log: LogSettings,
    /// The descriptors that each BFD process receives: three for the saved sessions, then the sockets to the VRRP
    /// process and the checker process.
    descriptors: [OwnedFd; 5],
    /// Writes the log file of the BFD processes, if they have one.
    log_relay: Option<LogRelay>,
}

impl WorkerKind for Kind {
    type ToWorker = ToBfd;
    type FromWorker = FromBfd;
    const NAME: &'static str = "the BFD process";

    fn spawn(&mut self) -> io::Result<Child<ToBfd, FromBfd>> {
        let heartbeat = heartbeat_file()?;
        let (role, stdout) = (Role::Bfd(self.log.clone()), Stdio::from(heartbeat.share()?));
        if let (Some(path), None) = (&self.log.file, &self.log_relay) {
            self.log_relay = Some(signals::with_all_blocked(|| LogRelay::start(path))?);
        }
        let buffers = bfd_buffers::serve()?;
        let required = self.descriptors.iter().chain([&buffers]).map(AsFd::as_fd);
        let descriptors: Vec<_> = required.chain(self.log_relay.as_ref().map(AsFd::as_fd)).collect();
        Ok(Child::spawn("BFD", &role, stdout, &descriptors)?.untrusted().with_heartbeat(heartbeat))
    }
}

/// The supervised BFD process and its standby.
pub(crate) struct BfdProcess {
    process: Supervised<Kind>,
    /// BFD is disabled by `-B`.
    is_disabled: bool,
    /// The configuration for the BFD process; `None` while no such process is needed.
    config: Option<Config>,
    /// Pid and socket of the previous binary's BFD process, which runs until the new one is ready after an upgrade.
    previous: Option<(Pid, OwnedFd)>,
    replacement: Replacement,
    reports: BfdReports,
}

/// The progress of replacing an active BFD process whose confinement a reload has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Replacement {
    NotNeeded,
    /// The active process is killed as soon as a standby is ready, so that neighbors notice nothing.
    AwaitingStandby,
    /// The active process has been killed, so its exit is not a crash.
    AwaitingExit,
}

/// The sockets on which the VRRP process and the checker process receive BFD session states.
pub(crate) struct SessionSockets {
    pub(crate) vrrp: OwnedFd,
    pub(crate) checker: OwnedFd,
}

impl BfdProcess {
    /// Prepares to run the BFD sessions of `config`, without starting a process.
    pub(crate) fn new(
        log: LogSettings,
        config: &WorkerConfig,
        is_disabled: bool,
        inherited: Option<InheritedBfd>,
        pid_file: ChildPidFile,
    ) -> io::Result<(Self, SessionSockets)> {
        let ([memory, inlet, outlet], previous) = match inherited {
            Some(InheritedBfd { session_store, process }) => (session_store, process),
            None => {
                let (inlet, outlet) = UnixStream::pair()?;
                ([exec::memory_file(&[])?.into(), inlet.into(), outlet.into()], None)
            }
        };
        let (to_vrrp, vrrp) = UnixDatagram::pair()?;
        let (to_checker, checker) = UnixDatagram::pair()?;
        let descriptors = [memory, inlet, outlet, to_vrrp.into(), to_checker.into()];
        let mut bfd = Self {
            process: Supervised::new(Kind { log, descriptors, log_relay: None }, pid_file),
            is_disabled,
            config: None,
            previous,
            replacement: Replacement::NotNeeded,
            reports: BfdReports::default(),
        };
        bfd.set_config(config);
        Ok((bfd, SessionSockets { vrrp: vrrp.into(), checker: checker.into() }))
    }

    fn set_config(&mut self, config: &WorkerConfig) {
        let new =
            Config::of(config.model.without_servers(), config.confinement).filter(|_| !self.is_disabled);
        if let Some(new) = &new {
            self.reports.configure(new);
            let is_outdated = self.config.as_ref().is_some_and(|old| old.confinement != new.confinement);
            if is_outdated && self.process.is_running() {
                self.replacement = Replacement::AwaitingStandby;
            }
        }
        self.config = new;
    }

    /// Applies a reloaded configuration, starting or stopping the BFD process as needed.
    pub(super) fn configure(&mut self, config: &WorkerConfig) {
        self.set_config(config);
        // Sent even if the sessions are unchanged: an instance that has begun to track one needs its state.
        self.process.send(&self.run_message().unwrap_or(ToBfd::Stop));
        // A standby reads no messages, so it is replaced by one that starts with the new configuration.
        self.process.discard_standby();
        if !self.process.is_restart_pending() {
            self.start();
        }
    }

    /// Starts the active BFD process if sessions are configured. The standby process is started once the
    /// active one is ready.
    pub(super) fn start(&mut self) {
        self.process.cancel_restart();
        if !self.process.is_running()
            && let Some(message) = self.run_message()
            && self.process.start().is_ok()
        {
            self.replacement = Replacement::NotNeeded;
            self.process.send(&message);
        }
    }

    fn run_message(&self) -> Option<ToBfd> {
        self.config.clone().map(|config| ToBfd::Run(config.into()))
    }

    fn needs_standby(&self) -> bool {
        let Self { process, config, .. } = self;
        config.is_some() && process.is_running() && !process.has_standby() && !process.is_restart_pending()
    }

    fn awaits_standby(&self) -> bool {
        self.replacement == Replacement::AwaitingStandby && self.process.has_standby()
    }

    /// Supervises the BFD processes, and returns when the active one reports a new status of its sessions.
    /// Cancel-safe.
    pub(super) async fn next(&mut self) -> Vec<SessionStatus> {
        loop {
            if let Some(sessions) = self.step().await {
                return sessions;
            }
        }
    }

    /// Handles one event of the BFD process. Returns the status of the sessions if the process has reported it.
    /// Cancel-safe.
    async fn step(&mut self) -> Option<Vec<SessionStatus>> {
        self.replace_previous();
        if self.needs_standby() && self.process.last_heartbeat() > Some(STANDBY_HEARTBEAT) {
            self.process.start_standby(&self.run_message()?);
        }
        if self.awaits_standby() && self.process.is_standby_ready() {
            self.replacement = Replacement::AwaitingExit;
            self.process.kill();
        }
        let must_poll = self.previous.is_some() || self.needs_standby() || self.awaits_standby();
        let event = tokio::select! {
            biased;
            event = self.process.next() => event,
            () = sleep(POLL_INTERVAL), if must_poll => return None,
        };
        match event {
            // A process that a reload is stopping may still report its removed sessions.
            Event::Message(message) => return self.reports.handle(message).filter(|_| self.config.is_some()),
            Event::RestartDue => self.start(),
            Event::Exited(_) if self.replacement == Replacement::AwaitingExit => {
                self.replacement = Replacement::NotNeeded;
                self.start();
            }
            Event::Exited(exit) if self.config.is_some() => {
                Supervised::<Kind>::log_unexpected_exit(exit.status);
                if self.process.schedule_restart(exit.lifetime) == Restart::Now {
                    self.start();
                }
            }
            Event::Exited(_) | Event::Hung => {}
        }
        None
    }

    /// After an upgrade, kills the previous binary's BFD process as soon as the new one is ready to take
    /// over, so that neighbors notice nothing. If there is no new process, closing the socket makes the old
    /// one shut its sessions down.
    fn replace_previous(&mut self) {
        let is_running = self.process.is_running();
        let is_due = !is_running || self.process.last_heartbeat().is_some();
        let Some((pid, socket)) = self.previous.take_if(|_| is_due) else { return };
        // If the old process has exited, its pid may have been reused.
        if is_running && !has_hung_up(&socket, Duration::ZERO) {
            let _ = kill(pid, Signal::SIGKILL);
        }
    }

    /// Keeps the BFD session store and the socket to the active BFD process open across the `execve` of an
    /// upgrade. That process keeps running.
    pub(super) fn hand_over(&self, descriptors: &mut InheritableFds) -> io::Result<OpenBfd> {
        let [memory, inlet, outlet, ..] = &self.process.kind().descriptors;
        let session_store = [descriptors.add(memory)?, descriptors.add(inlet)?, descriptors.add(outlet)?];
        Ok(OpenBfd { process: self.process.hand_over(descriptors)?, session_store })
    }

    pub(crate) fn condition(&self) -> Condition<'_> {
        self.process.condition()
    }

    pub(super) fn dump(&mut self, dump: Dump) {
        self.process.send(&ToBfd::Dump(dump));
    }

    pub(super) async fn kill_standby(&mut self) {
        self.process.kill_standby().await;
    }

    /// Kills the active and the standby BFD process without notifying the neighbors, so that another process
    /// can resume the sessions.
    pub(super) async fn kill(&mut self) {
        self.process.kill_standby().await;
        self.process.kill_and_wait(drop).await;
    }

    /// Like [`Self::stop`], and then gives the neighbors time to react.
    pub(super) async fn stop_and_settle(&mut self) {
        if self.process.is_running() {
            self.stop().await;
            sleep(NEIGHBOR_DELAY).await;
        }
    }

    /// Tells the BFD process to shut its sessions down, and waits for its exit.
    pub(super) async fn stop(&mut self) {
        self.config = None;
        self.process.kill_standby().await;
        self.process.send(&ToBfd::Shutdown);
        // Just after an upgrade, the process reads no messages until `step` has killed its predecessor.
        let exit = async {
            while self.process.is_running() {
                self.step().await;
            }
        };
        if timeout(STOP_TIMEOUT, exit).await.is_err() {
            self.process.force_stop(drop).await;
        }
        self.reports.finish();
    }
}
