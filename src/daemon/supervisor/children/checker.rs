//! Supervision of the checker process. As in keepalived, it runs from the first configuration that needs IPVS until the
//! daemon stops. While it is down, the kernel keeps balancing with the IPVS table as it is. Without IPVS it runs only while
//! the configuration has probes.

use std::collections::HashSet;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::time::Duration;

use tracing::info;
use vrrpd_control::{Outcome, RealServerCommand};
use vrrpd_host::resources::blocking;
use vrrpd_model::config::{Balancing, Command, FirewallMarks, GlobalDefs, InstanceKey, Model};
use vrrpd_proto::balancer::{StatusCursor, StatusPage};
use vrrpd_proto::engine::{FailedVirtualServers, IpvsStatus};
use vrrpd_proto::health::Problem;
use vrrpd_proto::vrrp::State;
use vrrpd_sys::kernel::{self, Ipvs};
use vrrpd_sys::log::LogSettings;
use vrrpd_sys::notify::Alert;

use super::checker_child::{Kind, Mode, Retirement};
use super::checker_config::{checker_part, is_needed};
use super::needs;
use super::probe_checks::ProbeChecks;
use super::server_commands::{ServerCommand, ServerCommands, ServerStep};
use super::server_overrides::{OverrideError, ServerOverrides};
use super::undo_log::UndoLogFile;
use crate::daemon::ipc::checker::{FromChecker, Start, ToChecker, UndoLog};
use crate::daemon::ipc::checker_resume::Resume;
use crate::daemon::ipc::control::ToControl;
use crate::daemon::ipc::state_file::StateFile;
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::heartbeat;
use crate::daemon::process::other_daemon::orphan_named_in;
use crate::daemon::process::packed::Packed;
use crate::daemon::process::pid_files::PidFiles;
use crate::daemon::process::privileges::Privileges;
use crate::daemon::process::respawn::{Restart, RestartPolicy};
use crate::daemon::process::run_files::RunFile;
use crate::daemon::process::tls_reader::{TlsReader, ca_files};
use crate::daemon::subprocess::supervised::{ChildExit, Condition, Event, Supervised, WorkerKind};
use crate::daemon::supervisor::upgrade::{CheckerState, UpgradeHandover};
use crate::daemon::systemd;
use crate::dump::Dump;

/// Reason shown in the status of virtual servers while the checker process is down.
const NOT_RUNNING: &str = "the checker process is not running";
/// How long the checker process may go without a heartbeat at shutdown.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// How long an upgrade waits for the checker process to exit by itself. Starting its queued scripts takes a second.
const RETIRE_TIMEOUT: Duration = Duration::from_secs(2);

/// The supervised checker process, and the state that a restarted one needs.
pub(crate) struct CheckerProcess {
    process: Supervised<Kind>,
    /// The checker process's part of the configuration; `None` while no configuration has needed IPVS.
    config: Option<Packed<WorkerConfig>>,
    probes: ProbeChecks,
    /// Reads each `ca_file` for a process that only runs probes.
    tls_reader: TlsReader,
    /// Set while the process is exiting in favor of one with more privileges.
    retirement: Option<Retirement>,
    /// The configuration has neither virtual servers nor `lvs_sync_daemon`, so the process has no status to report.
    is_idle: bool,
    /// The configuration that the IPVS table was last filled from. A restarted checker process starts with
    /// this configuration and then reloads, in order to remove the entries that have left the configuration
    /// meanwhile.
    applied: Option<Packed<WorkerConfig>>,
    /// `-I`: the checker process leaves the IPVS table in place when it exits.
    keeps_table: bool,
    marks: FirewallMarks,
    /// A checker process has filled the IPVS table and has not emptied it, so its replacement must not apply
    /// `lvs_flush`.
    has_filled_table: bool,
    /// The notifications of the checker processes so far.
    resume: Resume,
    /// The checker process has crashed or hung, and [`CheckerEvent::Failed`] has not been returned yet.
    has_failed: bool,
    /// Pid of a checker process that a killed daemon left running. This daemon's first checker process waits for its
    /// exit.
    orphan: Option<i32>,
    /// Kernel settings outside the IPVS table that must be restored at shutdown.
    undo: UndoLog,
    undo_log: UndoLogFile,
    /// The VRRP instance that `lvs_sync_daemon` follows.
    sync_instance: Option<InstanceKey>,
    /// Whether the VRRP instance that `lvs_sync_daemon` follows is MASTER.
    is_master: bool,
    /// Why the checker process cannot use IPVS.
    error: Option<String>,
    overrides: ServerOverrides,
    /// `MISC_CHECK` commands that were ignored until their first success and have succeeded, kept for the
    /// next checker process.
    proven: HashSet<Command>,
    commands: ServerCommands,
    /// The status of the virtual servers just before the shutdown removed them ([`FromChecker::LastStatus`]).
    last_status: Option<StatusPage>,
}

/// An event of the checker process that the supervisor must handle or forward.
pub(super) enum CheckerEvent {
    Mail(Alert),
    /// Reports which virtual servers are in the IPVS table. VRRP instances must not attract traffic for a missing one.
    Balanced(IpvsStatus),
    /// The checker process has crashed, hung or failed to start. VRRP instances are affected only if the IPVS table has
    /// never been filled.
    Failed(FailedVirtualServers),
    /// A message to forward to the control process.
    Forward(Box<ToControl>),
    /// The reply to the `vrrpd server` command with this ID.
    Reply(u32, Outcome),
    /// A page of health problems, and the cursor of the next page.
    Problems(Vec<Problem>, Option<StatusCursor>),
    /// From now on, the VRRP process must fail a check whose probes have no results.
    ProbesExpected,
}

impl CheckerProcess {
    /// Prepares to run the health checks of `config`, without starting the checker process. Reads the server
    /// overrides and the undo log that a previous daemon has left.
    pub(crate) fn new(
        log: LogSettings,
        config: &WorkerConfig,
        pid_files: &mut PidFiles,
        sessions: OwnedFd,
        probe_results: OwnedFd,
    ) -> Self {
        let paths = pid_files.paths().clone();
        let (undo_log, undo) = UndoLogFile::open(RunFile::beside(&paths.worker, "balancing"));
        let needs_undo = undo != UndoLog::default();
        let mut checker = Self {
            process: Supervised::new(Kind::new(log, sessions, probe_results), pid_files.take_checker()),
            config: None,
            probes: ProbeChecks::default(),
            tls_reader: TlsReader::default(),
            retirement: None,
            is_idle: true,
            applied: None,
            keeps_table: config.model.global().process.keep_table,
            marks: FirewallMarks::default(),
            has_filled_table: false,
            resume: Resume::default(),
            has_failed: false,
            orphan: orphan_named_in(&paths.others[0]),
            undo,
            undo_log,
            sync_instance: None,
            is_master: false,
            error: None,
            overrides: ServerOverrides::load(RunFile::beside(&paths.worker, "servers")),
            proven: HashSet::new(),
            commands: ServerCommands::default(),
            last_status: None,
        };
        checker.set_config(config);
        if needs_undo && checker.config.is_none() {
            // A process that starts with an empty configuration and then stops restores the kernel settings.
            let place = config.model.global().place.clone();
            let model = Model { global: GlobalDefs { place, ..GlobalDefs::default() }, ..Model::default() };
            let config = WorkerConfig::from_model(model, Default::default(), Vec::new(), config.confinement);
            checker.applied = Some(Packed::of(&config));
        }
        checker
    }

    /// Stores a new configuration. Returns whether server overrides were dropped because their servers are gone.
    fn set_config(&mut self, config: &WorkerConfig) -> bool {
        let overridden = (!self.overrides.all().is_empty()).then(|| self.model());
        let Model { global, instances, .. } = config.model.without_servers();
        let Balancing { sync_daemon, marks, .. } = &global.balancing;
        self.probes = ProbeChecks::of(config);
        self.tls_reader.allow(ca_files(self.probes.list().probes()));
        let name = sync_daemon.as_ref().and_then(|daemon| daemon.instance.as_ref());
        self.sync_instance = instances.iter().find(|one| Some(&one.name) == name).map(|one| one.key());
        let old_marks = std::mem::replace(&mut self.marks, marks.clone());
        self.marks.keep(&old_marks);
        self.undo.had_sync_daemon |= sync_daemon.is_some();
        self.undo.marks_table = old_marks.table.or(self.undo.marks_table.take());
        self.is_idle = config.virtual_servers.is_empty() && sync_daemon.is_none();
        if self.config.is_some() || is_needed(config) {
            self.config = Some(checker_part(config, &self.marks));
            self.write_undo_log();
        }
        if !self.proven.is_empty() {
            let model = self.model();
            let configured: HashSet<_> =
                model.virtual_servers.iter().flat_map(|server| server.commands()).collect();
            self.proven.retain(|command| configured.contains(command));
        }
        let Some(old) = overridden else { return false };
        let new = self.model();
        if self.overrides.follow_renames(&old, &new) {
            // Sent with both names before the reload, so that a drained server gets no connections in between.
            self.send_overrides();
        }
        self.overrides.retain_configured(&new)
    }

    /// Writes the IPVS undo log. The log names the configured `nftables_ipvs` table in advance, so that the
    /// table is removed even after a crash just after its creation.
    fn write_undo_log(&self) {
        let marks = self.marks.table.clone().or(self.undo.marks_table.clone());
        self.undo_log.write(&UndoLog { marks_table: marks, ..self.undo.clone() });
    }

    fn clear_undo_log(&mut self) {
        self.undo = UndoLog::default();
        self.undo_log.write(&self.undo);
    }

    /// Unpacks the checker process's configuration, including all real servers. Returns an empty model if it has none.
    fn model(&self) -> Model {
        self.config.as_ref().map(|config| config.unpack().into_model()).unwrap_or_default()
    }

    fn send_overrides(&mut self) {
        self.process.send(&ToChecker::SetOverrides(self.overrides.all().to_vec()));
    }

    /// Begins a `vrrpd server` command of the user `by`. Unless that fails, [`CheckerEvent::Reply`] follows.
    pub(super) fn override_server(
        &mut self,
        id: u32,
        command: &RealServerCommand,
        by: String,
    ) -> Result<(), OverrideError> {
        let names = ServerOverrides::resolve(&self.model(), &command.virtual_server, &command.real_server)?;
        let reason = command.reason.as_ref().map_or_else(String::new, |reason| format!(": {reason}"));
        let command = ServerCommand::new(kernel::now(), id, names, command, by.clone());

        let action =
            command.entry.as_ref().map_or_else(|| "ready".to_owned(), |entry| entry.task.to_string());
        info!("Real server {} of {}: {action} requested by {by}{reason}", command.real, command.server);
        self.commands.push(command);
        self.advance_commands();
        Ok(())
    }

    fn advance_commands(&mut self) {
        while let Some(step) = self.commands.next_step(self.is_balancing()) {
            match step {
                ServerStep::Review(entry) => self.process.send(&ToChecker::ReviewOverride(entry)),
                ServerStep::Apply(command) => self.apply_command(command),
            }
        }
    }

    /// Saves and applies the override of a command.
    fn apply_command(&mut self, ServerCommand { id, server, real, entry, .. }: ServerCommand) {
        if let Err(error) = self.overrides.set(kernel::now(), (&server, &real), entry) {
            return self.commands.reply(id, error.into());
        }

        self.send_overrides();
        if self.is_balancing() {
            self.process.send(&ToChecker::QueryRealServer(id, server, real));
            self.commands.await_result(id);
        } else {
            self.commands.record_result(id, None);
        }
    }

    /// Whether a checker process runs and can update the IPVS table.
    fn is_balancing(&self) -> bool {
        self.process.is_running() && self.error.is_none()
    }

    /// Whether a `vrrpd server` command has not been answered yet, or the process is being replaced.
    pub(super) fn is_busy(&self) -> bool {
        self.commands.is_busy() || self.retirement.is_some()
    }

    /// Applies a reloaded configuration, starting, replacing or stopping the checker process as needed. Returns whether
    /// the probes pause until [`CheckerEvent::ProbesExpected`].
    pub(super) fn configure(&mut self, config: &WorkerConfig) -> bool {
        let (had_probes, before) = (!self.probes.is_empty(), self.config.clone());
        let dropped_overrides = self.set_config(config);
        if self.retirement.is_some() {
            return true;
        }
        let wanted = self.wanted_mode();
        let is_outdated = match &wanted {
            Some(mode) => self.process.is_running() && !self.process.kind().can_serve(mode),
            None => had_probes && !self.manages_ipvs(),
        };
        if is_outdated && wanted.is_some() {
            info!("Replacing the checker process, because the new configuration needs other privileges");
        }
        if is_outdated && self.manages_ipvs() {
            self.process.send(&ToChecker::Retire);
            self.retirement = Some(Retirement { config: before, status_query: None });
        } else if is_outdated {
            self.process.reset();
            self.start();
        } else if self.process.is_running() {
            self.send_reload(had_probes, dropped_overrides);
        } else {
            self.start();
        }
        is_outdated
    }

    fn send_reload(&mut self, had_probes: bool, dropped_overrides: bool) {
        if had_probes || !self.probes.is_empty() {
            // Sent before the virtual servers, which can take long to reload.
            self.process.send(&ToChecker::SetProbes(self.probes.list().clone()));
        }
        // Without a configuration, the process only undoes what a killed daemon left, and exits by itself.
        if let Some(config) = &self.config {
            self.process.send(&ToChecker::Reload(config.clone()));
        }
        if dropped_overrides {
            // Sent after the reload, so that a drained server gets no new connections before it is removed.
            self.send_overrides();
        }
    }

    /// Notifies the checker process if the instance that `lvs_sync_daemon` follows has entered or left
    /// MASTER.
    pub(super) fn update_sync_role(&mut self, states: &StateFile) {
        let Some(instance) = &self.sync_instance else { return };
        let is_master =
            states.records().instance(instance).is_some_and(|record| record.state == State::Master);
        if std::mem::replace(&mut self.is_master, is_master) != is_master {
            self.process.send(&ToChecker::IsMaster(is_master));
        }
    }

    /// Whether the latest process has been sent [`ToChecker::Run`]. Otherwise it only runs probes.
    fn manages_ipvs(&self) -> bool {
        self.process.kind().manages_ipvs()
    }

    /// Returns the mode for a new process, or `None` if there is nothing to balance, to probe or to clean up.
    fn wanted_mode(&self) -> Option<Mode> {
        // The process starts with the applied configuration, whose notify scripts may run for the removed servers.
        let configs = self.applied.iter().chain(&self.config);
        let needed = configs.map(|config| needs::of_balancer(&config.unpack(), self.probes.list()));
        needed.reduce(Privileges::union).map(Mode::Ipvs).or_else(|| self.probes.setup().map(Mode::Probes))
    }

    /// Starts the checker process if none is running and one is needed.
    pub(super) fn start(&mut self) {
        self.start_after(None);
    }

    /// Starts the checker process like [`Self::start`]. After a `retirement`, it continues the previous one's checks.
    fn start_after(&mut self, retirement: Option<&Retirement>) {
        if self.process.is_running() {
            return;
        }
        let Some(mode) = self.wanted_mode() else { return };
        self.process.kind_mut().set_mode(mode.clone());
        match (self.process.start(), mode) {
            (Err(_), _) => self.has_failed = true,
            (Ok(()), Mode::Ipvs(privileges)) => self.start_balancing(privileges, retirement.is_some()),
            (Ok(()), Mode::Probes(setup)) => {
                self.process.send(&ToChecker::RunProbes(setup, self.probes.list().clone()))
            }
        }
    }

    /// Tells a new process to take over the IPVS table.
    fn start_balancing(&mut self, privileges: Privileges, is_replacement: bool) {
        let Some(config) = self.applied.clone().or_else(|| self.config.clone()) else { return };
        // Used only once, because that configuration may be what crashed the previous process.
        let applied = self.applied.take();
        self.process.send(&ToChecker::Run(Start {
            config,
            privileges,
            is_first: !self.has_filled_table,
            continues_checks: is_replacement && applied.is_some(),
            resume: Box::new(self.resume.clone()),
            orphan: self.orphan.take(),
            is_master: self.is_master,
            undo_log: self.undo.clone(),
            overrides: self.overrides.all().to_vec(),
            proven: self.proven.iter().cloned().collect(),
            probes: self.probes.list().clone(),
        }));
        let Some(config) = &self.config else { return self.process.send(&ToChecker::RemoveAll) };
        if applied.is_some_and(|applied| config.bytes() != applied.bytes()) {
            self.process.send(&ToChecker::Reload(config.clone()));
        }
    }

    /// Keeps the checker process running, and returns its next event. Cancel-safe.
    pub(super) async fn next(&mut self) -> CheckerEvent {
        loop {
            if let Some((id, outcome)) = self.commands.take_reply() {
                return CheckerEvent::Reply(id, outcome);
            }
            if self.probes.take_unreported() {
                return CheckerEvent::ProbesExpected;
            }
            if std::mem::take(&mut self.has_failed) {
                self.probes.expect_results();
                return CheckerEvent::Failed(FailedVirtualServers {
                    reason: NOT_RUNNING.into(),
                    addresses: None,
                });
            }
            let event = tokio::select! {
                event = self.process.next() => event,
                (paths, files) = self.tls_reader.next() => {
                    if !self.manages_ipvs() {
                        self.process.send(&ToChecker::TlsFiles(paths, files.into()));
                    }
                    continue;
                }
            };
            match event {
                Event::Message(message) => {
                    if let Some(event) = self.handle_message(message) {
                        return event;
                    }
                }
                Event::Hung => self.has_failed = true,
                Event::Exited(exit) => self.handle_exit(exit),
                Event::RestartDue => self.start(),
            }
        }
    }

    fn handle_message(&mut self, message: FromChecker) -> Option<CheckerEvent> {
        match message {
            FromChecker::Probing => self.probes.expect_results(),
            FromChecker::ReadTlsFiles(paths) => self.tls_reader.request(paths),
            // A process that only runs probes is not trusted, and has nothing else to report.
            FromChecker::Problems { .. } if !self.manages_ipvs() => {
                return Some(CheckerEvent::Problems(Vec::new(), None));
            }
            _ if !self.manages_ipvs() => {}
            FromChecker::Applied(unserved) => {
                self.has_filled_table = true;
                let sent = self.retirement.as_ref().map_or(&self.config, |retirement| &retirement.config);
                self.applied = sent.clone().or(self.applied.take());
                self.error = None;
                return Some(CheckerEvent::Balanced(unserved.into()));
            }
            FromChecker::Refused(unserved) => return Some(CheckerEvent::Balanced(unserved.into())),
            FromChecker::CannotBalance(reason) => {
                self.error = Some(reason.clone());
                let unserved = FailedVirtualServers { reason: reason.into(), addresses: None };
                return Some(CheckerEvent::Balanced(IpvsStatus::Except(unserved)));
            }
            FromChecker::Mail(alert) => return Some(CheckerEvent::Mail(alert)),
            FromChecker::Servers(status) => {
                return Some(CheckerEvent::Forward(ToControl::Servers(status).into()));
            }
            FromChecker::Transitions(changes) => {
                return Some(CheckerEvent::Forward(ToControl::ServerChanges(changes).into()));
            }
            FromChecker::OverrideReview(outage) => {
                if let Some(command) = self.commands.record_review(outage) {
                    self.apply_command(command);
                }
                self.advance_commands();
            }
            FromChecker::RealServer(id, result) => self.commands.record_result(id, result),
            FromChecker::Timeouts(timeouts) => {
                // Only the first report has the original values; a restarted process finds the configured ones.
                self.undo.timeouts.get_or_insert(timeouts);
                self.write_undo_log();
            }
            FromChecker::Problems { problems, next, .. } => {
                return Some(CheckerEvent::Problems(problems, next));
            }
            // The checker process retries, and reports if IPVS stays unavailable.
            FromChecker::LoadModule => drop(blocking::try_spawn(Ipvs::load_module)),
            FromChecker::Resume(updates) => self.resume.apply(updates),
            FromChecker::Proven(commands) => self.proven.extend(commands),
            // When all processes get SIGTERM together, this may arrive before the supervisor handles its own signal.
            FromChecker::LastStatus(status) => self.last_status = Some(status),
        }
        None
    }

    fn handle_exit(&mut self, ChildExit { status, lifetime }: ChildExit) {
        self.commands.record_exit();
        if let Some(retirement) = self.retirement.take() {
            self.start_after(Some(&retirement));
            if let Some(from) = retirement.status_query {
                self.process.send(&ToChecker::QueryServers(from));
            }
            return;
        }
        // `-I` keeps the table only at shutdown, not after `ToChecker::RemoveAll`.
        if self.manages_ipvs() && status.success() && (!self.keeps_table || self.config.is_none()) {
            self.has_filled_table = false;
            self.applied = None;
            self.clear_undo_log();
        }
        if self.manages_ipvs() && self.config.is_none() && (status.success() || self.applied.is_none()) {
            // The process has only undone what a killed daemon left. Probes get a process of their own.
            return self.start();
        }
        // A process that was asked to exit may still have been cleaning up when a reload brought virtual servers back.
        if !status.success() {
            Supervised::<Kind>::log_unexpected_exit(status);
        }
        self.has_failed = true;
        // A backoff would outlast the results of probes, and fail the checks on every node that has the same crash.
        let policy = if self.probes.is_empty() { Kind::RESTART } else { RestartPolicy::Prompt };
        self.process.set_restart_policy(policy);
        if self.process.schedule_restart(lifetime) == Restart::Now {
            self.start();
        }
    }

    /// Requests the status of the virtual servers from position `from` on, which arrives as [`CheckerEvent::Forward`].
    /// Returns an empty status instead if no process can provide one.
    pub(super) fn request_status(&mut self, from: StatusCursor) -> Option<StatusPage> {
        let error = match (self.process.is_running(), &self.error) {
            _ if self.is_idle => None,
            (true, None) => {
                match &mut self.retirement {
                    Some(retirement) => retirement.status_query = Some(from),
                    None => self.process.send(&ToChecker::QueryServers(from)),
                }
                return None;
            }
            (true, Some(error)) => Some(error.clone()),
            (false, _) => self.config.is_some().then(|| NOT_RUNNING.to_owned()),
        };
        Some(StatusPage { requested: from, is_first: true, error, ..StatusPage::default() })
    }

    pub(crate) fn condition(&self) -> Condition<'_> {
        self.process.condition()
    }

    /// Requests a page of health problems, which arrives as [`CheckerEvent::Problems`].
    pub(crate) fn query_problems(&mut self, from: StatusCursor) {
        self.process.send(&ToChecker::QueryProblems(from));
    }

    /// Records that a new VRRP process is ready for [`CheckerEvent::ProbesExpected`].
    pub(super) fn record_vrrp_start(&mut self) {
        self.probes.record_vrrp_start();
    }

    pub(super) fn dump(&mut self, dump: Dump) {
        self.process.send(&ToChecker::Dump(dump));
    }

    /// Tells the checker process to exit, and to empty the IPVS table unless `keep_table` is set.
    pub(super) fn begin_stop(&mut self, keep_table: bool) {
        self.probes = ProbeChecks::default();
        if self.retirement.take().is_some() {
            // Its exit would be taken for the end of a cleanup.
            self.process.reset();
        }
        if keep_table {
            self.config = None;
            self.applied = None;
            self.process.send(&ToChecker::Leave);
        } else {
            // If the process is dead, a new one has to empty the table.
            self.start();
            self.process.send(&ToChecker::Stop);
        }
    }

    /// Waits for the exit of the checker process after [`Self::begin_stop`]. If the process fails, one more
    /// is started to clean up.
    ///
    /// Returns the status that the virtual servers had before their removal, if SNMP traps need it.
    pub(super) async fn finish_stop(&mut self, mut send_mail: impl FnMut(Alert)) -> Option<StatusPage> {
        if !self.manages_ipvs() {
            // There is nothing to clean up.
            self.process.kill_and_wait(drop).await;
        } else if !self.wait_for_stop(&mut send_mail).await {
            self.start();
            self.process.send(&ToChecker::Stop);
            self.wait_for_stop(&mut send_mail).await;
        }
        self.last_status.take()
    }

    /// Waits for the checker process to clean up and exit. Returns true if it succeeded or none was running.
    async fn wait_for_stop(&mut self, mut send_mail: impl FnMut(Alert)) -> bool {
        if !self.process.is_running() {
            return true;
        }
        let mut on_message = |message| match message {
            FromChecker::Mail(alert) => send_mail(alert),
            FromChecker::Resume(updates) => self.resume.apply(updates),
            FromChecker::LastStatus(status) => self.last_status = Some(status),
            _ => {}
        };
        // The process sends heartbeats while it waits for notify scripts, and enforces `child_wait_time` itself.
        let is_clean = loop {
            let since = kernel::now();
            systemd::extend_timeout(STOP_TIMEOUT);
            if let Some(status) = self.process.wait_for_exit(STOP_TIMEOUT, &mut on_message).await {
                break status.success();
            }
            if self.process.last_heartbeat().is_none_or(|last| last < since + heartbeat::INTERVAL) {
                self.process.force_stop(on_message).await;
                break false;
            }
        };
        if is_clean && !self.keeps_table {
            self.clear_undo_log();
        }
        is_clean
    }

    /// Ends the checker process for an upgrade. The next process takes over the IPVS table and the unfinished
    /// notifications.
    pub(super) async fn kill(&mut self) {
        let mut messages = Vec::new();
        if self.manages_ipvs() {
            // After SIGKILL, a script that was just being started would run twice.
            self.process.send(&ToChecker::Retire);
            self.process.wait_for_exit(RETIRE_TIMEOUT, |message| messages.push(message)).await;
        }
        self.process.kill_and_wait(|message| messages.push(message)).await;
        for message in messages {
            self.handle_message(message);
        }
        self.retirement = None;
        self.probes.suspend();
        if !self.manages_ipvs() {
            // The next binary would take an inherited pid file for a process that manages IPVS.
            self.process.update_pid_file();
        }
    }

    pub(super) fn pid_file(&self) -> Option<BorrowedFd<'_>> {
        self.process.pid_file()
    }

    /// Returns the checker process's state, which an upgrade passes to the new binary.
    pub(super) fn save(&self) -> CheckerState {
        CheckerState {
            has_filled_table: self.has_filled_table,
            resume: self.resume.clone(),
            undo: self.undo.clone(),
            marks: self.marks.given.clone().into_iter().collect(),
            proven: self.proven.iter().cloned().collect(),
        }
    }

    /// Restores the checker process's state that the previous binary has handed over. `config` is the
    /// configuration that runs from now on.
    pub(crate) fn restore(&mut self, config: &WorkerConfig, handover: &UpgradeHandover) {
        let CheckerState { has_filled_table, resume, undo, marks, proven } = handover.checker.clone();
        self.proven = proven.into_iter().collect();
        self.has_filled_table = has_filled_table;
        self.resume = resume;
        self.undo = undo;
        let old = &handover.model;
        let old_marks =
            FirewallMarks { given: marks.into_iter().collect(), ..old.global.balancing.marks.clone() };
        self.marks = old_marks.clone();
        if handover.open.checker_pid_file.is_some() {
            // The pid file was handed over, so it must name a running process again.
            self.config = Some(checker_part(config, &self.marks));
        }
        self.set_config(config);
        let new = self.model();
        let is_same = new.virtual_servers == old.virtual_servers
            && new.virtual_server_groups == old.virtual_server_groups;
        if has_filled_table && !is_same {
            // The new process starts with the old virtual servers and then removes those that are no longer configured.
            let global =
                GlobalDefs { balancing: old.global.balancing.clone(), ..config.model.global().clone() };
            // The handover has no tracked files, without which a failed `FILE_CHECK` would pass meanwhile.
            let model = Model { global, track_files: new.track_files, ..old.clone() };
            let old_config = WorkerConfig::from_model(
                model,
                config.permissions.clone(),
                config.fifos.clone(),
                config.confinement,
            );
            self.applied = Some(checker_part(&old_config, &old_marks));
        }
    }
}
