//! The supervisor's event loop, which coordinates the child processes, reloads, upgrades and the shutdown.

use std::convert::Infallible;
use std::future::pending;
use std::io;
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::Duration;

use tracing::{error, info};
use vrrpd_control::nodes::SwitchoverAnswer;
use vrrpd_control::{BusCommand, Outcome, RefusalReason};
use vrrpd_host::resources::shortage;
use vrrpd_model::config::{DrainScope, GlobalDefs, Model};
use vrrpd_proto::vrrp::{ResumeState, State};
use vrrpd_sys::log::{LogHandle, LogSettings, LogThread};
use vrrpd_sys::notify::{Alerts, Envelope, FifoFiles, Mailer, NotifyRunner};
use vrrpd_sys::{kernel, os};

use super::children::{
    AfterExit, BfdProcess, CheckerProcess, Children, ChildrenEvent, ControlProcess, SeccompMonitor,
    VrrpProcess,
};
use super::commands::{Commands, Request};
use super::global_script;
use super::health::Collector;
use super::history::HistoryStore;
use super::node_alerts::NodeAlerts;
use super::recovery::Recovery;
use super::reload::{Previews, Recipient, Reload, ReloadEvent, Running};
use super::reload_policy::ReloadPolicy;
use super::service_status::ServiceStatus;
use super::upgrade::{
    InheritedState, NewBinary, OpenFifo, PreparedConfig, Step, Upgrade, UpgradeError, UpgradeHandover,
};
use crate::cli::Options;
use crate::daemon::ipc::split_model::SplitModel;
use crate::daemon::ipc::vrrp::{FromVrrp, Start, StoredConfig, ToVrrp, WorkerConfig};
use crate::daemon::process::background::Caller;
use crate::daemon::process::confinement::Confinement;
use crate::daemon::process::exec::InheritableFds;
use crate::daemon::process::heartbeat;
use crate::daemon::process::pid_files::PidFiles;
use crate::daemon::process::signals::{self, Signalled, Signals};
use crate::daemon::process::state_directory::history_path;
use crate::daemon::subprocess::supervised::ChildExit;
use crate::daemon::workers::config_reader::LoadedConfig;
use crate::daemon::{dumps, systemd};
use crate::dump::{Dump, DumpFile, DumpWriter};
use crate::exit::Exit;

/// Number of VRRP processes that are started, one after another, to finish stopping services after a crash at shutdown.
const STOP_ATTEMPTS: usize = 3;

/// The log settings of the child processes.
pub(crate) struct Logs {
    pub(crate) vrrp: LogSettings,
    pub(crate) checker: LogSettings,
    pub(crate) bfd: LogSettings,
    pub(crate) control: LogSettings,
}

/// What the startup code has read and opened for the supervisor.
pub(crate) struct Startup {
    pub(crate) logs: Logs,
    /// The supervisor's own log.
    pub(crate) log: Option<LogHandle>,
    /// The working directory at startup, against which relative paths on the command line are resolved.
    pub(crate) directory: Option<PathBuf>,
    pub(crate) config: LoadedConfig,
    pub(crate) fifos: FifoFiles,
    pub(crate) pid_files: PidFiles,
    pub(crate) caller: Caller,
    /// The state inherited from the previous binary, if this one was executed by an upgrade or a rollback.
    pub(crate) inherited: Option<InheritedState>,
}

/// The daemon's main process.
pub(crate) struct Supervisor<'a> {
    options: &'a Options,
    /// The running configuration.
    config: StoredConfig,
    children: Children,
    reload: Reload,
    previews: Previews,
    upgrade: Upgrade,
    commands: Commands,
    recovery: Recovery,
    health: Collector,
    service: ServiceStatus,
    signals: Signals,
    /// The notify FIFOs, which the supervisor holds open so that no line is lost when a worker crashes.
    fifos: FifoFiles,
    /// Sends email from this process, because the SMTP server may be slow and the last email outlives the VRRP process.
    mailer: Mailer,
    /// Decides which events of VRRP instances cause an email.
    alerts: Alerts,
    dumps: DumpWriter,
    pid_files: PidFiles,
    /// The process that launched the daemon and waits in the foreground to learn whether the startup succeeded.
    caller: Caller,
    log: Option<LogHandle>,
    /// The thread that writes the log file. Dropping it flushes the log.
    log_thread: Option<LogThread>,
}

impl<'a> Supervisor<'a> {
    /// Opens the control sockets and starts the VRRP process, which waits for its configuration. Requires a tokio runtime.
    pub(crate) fn new(options: &'a Options, startup: Startup) -> io::Result<Self> {
        let Startup { logs, mut fifos, mut pid_files, mut inherited, config, .. } = startup;
        let LoadedConfig { model, servers, permissions, envelope, errors, sources, account } = config;
        let confinement = Confinement::new(account, model.global());
        let stored = StoredConfig::new(model, servers, permissions, errors, sources, confinement, &mut fifos);
        let mut config = stored.unpack();
        let changes = inherited.as_mut().map(InheritedState::take_changes).unwrap_or_default();
        let previous = inherited.as_ref();
        let handover = previous.map(InheritedState::handover);
        let model = config.model.without_servers();
        let seccomp = SeccompMonitor::new(model.global.seccomp)?;
        let inherited_bfd = previous.and_then(InheritedState::bfd);
        let (bfd, sessions) =
            BfdProcess::new(logs.bfd, &config, options.without_bfd, inherited_bfd, pid_files.bfd())?;
        let signals = Signals::new()?;

        let mut recovery =
            Recovery::new(&pid_files.paths().worker, !options.config.without_vrrp, model, handover)?;
        let rollback = previous.map_or(Ok(None), InheritedState::rollback_socket)?;
        let states = recovery.states().clone();
        let (probe_sender, probe_receiver) = UnixDatagram::pair()?;
        let vrrp = VrrpProcess::start(
            logs.vrrp,
            states,
            sessions.vrrp,
            probe_receiver.into(),
            rollback,
            pid_files.vrrp(),
        )?;
        if handover.is_none() {
            recovery.clean_up_predecessor(model);
            kernel::write_initial_contents(&model.track_files);
        }
        fifos.commit(&mut config.permissions);

        let listeners = previous.map(InheritedState::listeners).unwrap_or_default();
        let history = HistoryStore::load(history_path(&pid_files.paths().worker), &changes, &model.instances);
        let mut control = ControlProcess::new(
            logs.control,
            confinement,
            pid_files.paths().control_socket(),
            listeners,
            history,
        );
        control.configure(&config, &options.config.config_id);
        let records = handover.map(|handover| handover.moves.clone()).unwrap_or_default();
        let mut commands =
            Commands::new(pid_files.paths(), previous.and_then(InheritedState::command_socket), records);
        commands.configure(model);
        commands.admin_state().identify(handover.map(|handover| &handover.model), model);

        let mut checker =
            CheckerProcess::new(logs.checker, &config, &mut pid_files, sessions.checker, probe_sender.into());
        let mut node_alerts = NodeAlerts::default();
        if let Some(handover) = handover {
            checker.restore(&config, handover);
            node_alerts.restore(&handover.node_alerts);
        }
        node_alerts.configure(model);
        let is_table_filled = handover.is_some_and(|handover| handover.checker.has_filled_table)
            || config.virtual_servers.is_empty();
        Ok(Self {
            options,
            health: Collector::default(),
            service: ServiceStatus::new()?,
            children: Children::new(vrrp, checker, bfd, control, node_alerts, seccomp, is_table_filled),
            reload: Reload::new(model, handover),
            previews: Previews::default(),
            mailer: Mailer::start(envelope),
            alerts: Alerts::new(model.global.mail.faults),
            config: stored,
            upgrade: Upgrade::new(inherited, startup.directory),
            commands,
            recovery,
            signals,
            fifos,
            dumps: DumpWriter::default(),
            pid_files,
            caller: startup.caller,
            log_thread: startup.log.as_ref().map(LogHandle::spawn_file_thread),
            log: startup.log,
        })
    }

    /// Runs until the daemon is stopped or gives up, then sends the remaining notifications. An error is the exit status.
    pub(crate) async fn supervise(mut self: Box<Self>) -> Result<(), Exit> {
        let result = self.run().await;
        if let Some(inherited) = self.upgrade.inherited() {
            inherited.dismiss_rollback_process();
        }
        systemd::stopping();
        self.recovery.finish(self.options.config.keep_at_stop);
        systemd::extend_timeout(Mailer::STOP_TIMEOUT);
        tokio::join!(self.fifos.finish(), self.mailer.finish(), self.children.control_mut().stop());
        if let Some(script) = &self.config.global.process.shutdown {
            let mut permissions = self.config.config.unpack().permissions;
            global_script::run("shutdown_script", script, &mut permissions, pending()).await;
        }
        info!("Stopped {}", self.options.name.with_version());
        // The children hold their own pid files, which must be removed before the daemon's.
        drop(self.children);
        drop(self.pid_files);
        self.caller.report_status(result.err().unwrap_or(Exit::Success));
        result
    }

    async fn run(&mut self) -> Result<(), Exit> {
        if self.options.config.clean_up {
            self.complete_stop().await;
            return Ok(());
        }
        self.start_children().await;
        loop {
            tokio::select! {
                biased;
                // First, so that a storm of signals cannot hide the death of the VRRP process.
                event = self.children.next() => if let Some(event) = event {
                    self.handle_child(event).await?;
                },
                request = self.commands.next() => if let Some(request) = request {
                    self.handle_request(request);
                },
                signal = self.signals.next() => match signal {
                    Signalled::Terminate | Signalled::Interrupt => break,
                    Signalled::Hangup => self.request_reload(ReloadPolicy::Force),
                    Signalled::Dump(dump) => self.dump(dump),
                },
                event = self.reload.next(&mut self.fifos) => self.advance_reload(event),
                () = self.previews.ready() => self.advance_preview(),
                result = self.upgrade.preflight_finished() => if let Err(error) = result {
                    self.fail_upgrade(&error);
                },
                is_status_due = self.service.due() => self.notify_systemd(is_status_due),
                () = self.health.wait() => {}
            }
            self.report_health();
            if let Err(error) = self.advance_upgrade().await {
                self.fail_upgrade(&error);
            }
            if self.reload.is_idle() && self.children.vrrp().has_been_ready() {
                self.previews.start_next(|| self.reload.preview_request(self.options, &self.config));
            }
        }
        self.stop().await;
        Ok(())
    }

    async fn start_children(&mut self) {
        if self.config.global.place.disable_local_igmp {
            self.recovery.disable_local_igmp();
        }
        let resumed = match self.upgrade.inherited() {
            Some(inherited) => {
                let model = self.config.config.vrrp_model();
                // Compare first, because no adverts are sent from the cutover until the new VRRP process runs.
                let is_changed = inherited.handover().differs_from(&model);
                let records = inherited.cut_over(&model).await;
                self.recovery.inherit(&model, inherited.handover(), &records, is_changed)
            }
            None => self.recovery.take_resumed(),
        };
        self.run_vrrp(resumed, false);
        self.children.update_sync_role();
        self.children.start_bfd();
        // After an upgrade, `vrrp_ready` starts the checker process.
        if self.upgrade.inherited().is_none() {
            self.children.start_checker();
        }
    }

    /// Handles an event of a child process. An error is the exit status with which the daemon gives up.
    async fn handle_child(&mut self, event: ChildrenEvent) -> Result<(), Exit> {
        match event {
            ChildrenEvent::VrrpMessage(message) => self.handle_vrrp_message(message),
            ChildrenEvent::StatesChanged => self.service.update_soon(),
            ChildrenEvent::VrrpHung => {}
            ChildrenEvent::VrrpExited(exit) => return self.vrrp_exited(exit).await,
            ChildrenEvent::VrrpRestartDue => return self.restart_vrrp(Vec::new(), false),
            ChildrenEvent::ControlNeeded => self.start_control(),
            ChildrenEvent::BusCommands(commands) => self.handle_bus_commands(commands),
            ChildrenEvent::ServerReply(id, outcome) => self.commands.reply(id, outcome),
            ChildrenEvent::SwitchoverAnswer(id, answer) => self.handle_handover_answer(id, answer),
            ChildrenEvent::VipsObserved(number, units) => {
                self.commands.vips_observed(number, units.as_deref())
            }
            ChildrenEvent::CheckerProblems(problems, next) => self.health.record_checker(problems, next),
            ChildrenEvent::ProblemsRequested(at) => self.health.request_for_control(at),
            ChildrenEvent::Mails(alerts) => alerts.iter().for_each(|alert| self.mailer.alert(alert)),
        }
        Ok(())
    }

    fn start_control(&mut self) {
        let control = self.children.control_mut();
        control.start(&self.config.unpack(), &self.options.config.config_id);
        control.set_moves(self.commands.moves().published().to_vec());
        os::trim_heap();
    }

    fn handle_vrrp_message(&mut self, message: FromVrrp) {
        let changes_settings = matches!(message, FromVrrp::Settings(_));
        match record(message, &mut self.recovery, &mut self.alerts, &mut self.mailer) {
            None if changes_settings => self.write_inventory(),
            Some(FromVrrp::Ready) => self.vrrp_ready(),
            Some(FromVrrp::StartFailed(reason)) => {
                self.caller.show_error(&format!("the VRRP process cannot start: {reason}"));
                if let Some(inherited) = self.upgrade.inherited() {
                    inherited.set_start_error(reason);
                }
            }
            Some(FromVrrp::Reloaded) => {
                self.complete_reload();
                self.start_queued_reload();
            }
            Some(FromVrrp::ReloadFailed(reason)) => {
                self.revert_reload();
                self.reject_reload(Some(reason));
            }
            Some(FromVrrp::ReloadRequested) => self.request_reload(ReloadPolicy::Force),
            Some(FromVrrp::AdminStates(states)) => self.commands.admin_state().set_instances(states),
            Some(FromVrrp::Unmanaged(services)) => self.commands.admin_state().set_unmanaged(services),
            Some(FromVrrp::CommandResults(results)) => self.commands.vrrp_answered(results),
            Some(FromVrrp::Problems { problems, next, .. }) => self.health.record_vrrp(problems, next),
            Some(FromVrrp::Interfaces(names)) => self.reload.record_interfaces(names),
            // `record` and `Children` have handled these.
            None
            | Some(
                FromVrrp::ReplayStates(_)
                | FromVrrp::Settings(_)
                | FromVrrp::Proven(_)
                | FromVrrp::Notices(_)
                | FromVrrp::UnsavedScripts(_)
                | FromVrrp::EtcdFallback(_)
                | FromVrrp::Changes(_)
                | FromVrrp::InstancesStopped
                | FromVrrp::Outages(_)
                | FromVrrp::Rejections(_)
                | FromVrrp::Connections(_)
                | FromVrrp::Instances { .. },
            ) => {}
        }
    }

    fn handle_handover_answer(&mut self, id: u32, answer: SwitchoverAnswer) {
        if let SwitchoverAnswer::Progress { without_drain, .. } = &answer
            && !without_drain.is_empty()
        {
            self.children.vrrp_mut().send(&ToVrrp::SuccessorLacksDrain(without_drain.clone()));
        }
        self.commands.peers_answered(id, answer);
    }

    fn handle_request(&mut self, request: Request) {
        match request {
            Request::Vrrp(command) => {
                let vrrp = self.children.vrrp_mut();
                if self.commands.await_vrrp(command.id, vrrp.is_running()) {
                    vrrp.send(&ToVrrp::Command(command));
                }
            }
            Request::Peers(id, query) => {
                // Without `nodes`, the process may have exited, but `maintenance off` needs it for the health checks.
                if self.children.control().is_idle() {
                    self.start_control();
                }
                if !self.children.control_mut().query_handover(id, query) {
                    self.commands.peers_answered(id, SwitchoverAnswer::Unverified);
                }
            }
            Request::Observe(number, names) => {
                if !self.children.control_mut().observe_vips(number, names) {
                    self.commands.vips_observed(number, None);
                }
            }
            Request::ReportMaster(instance, master) => {
                self.children.vrrp_mut().send(&ToVrrp::ReportedMaster(instance, master))
            }
            Request::RunProbes(instances) => {
                self.children.vrrp_mut().send(&ToVrrp::RunClientProbes(instances))
            }
            Request::Watch(watches) => self.children.vrrp_mut().send(&ToVrrp::WatchServices(watches)),
            Request::Publish(moves) => self.children.control_mut().set_moves(moves),
            Request::Server { id, by, command } => {
                if let Some(outcome) = self.children.override_server(id, &command, by.to_string()) {
                    self.commands.reply(id, outcome);
                }
            }
            Request::Reload { id, .. } | Request::Preview { id, .. } if self.upgrade.has_begun() => {
                let message = "an upgrade is in progress; run `vrrpd reload` again when it has finished";
                self.commands.reply(id, Outcome::refused(RefusalReason::Busy, message));
            }
            Request::Preview { id, policy } => self.previews.request(Recipient::Command { id, policy }),
            Request::Reload { id, by, policy } => {
                info!("Reload requested by {by}");
                self.reload.add_client(id, policy);
                self.request_reload(policy);
            }
            // Only the user who installs binaries may decide which one runs.
            Request::Upgrade { id, by, .. } if !by.is_root() => {
                let message = "permission denied: only root may run `vrrpd upgrade`";
                self.commands.reply(id, Outcome::refused(RefusalReason::NotPermitted, message));
            }
            Request::Upgrade { id, .. } if !self.upgrade.is_idle() => {
                self.commands
                    .reply(id, Outcome::refused(RefusalReason::Busy, "another upgrade is in progress"));
            }
            Request::Upgrade { id, by, connection } => {
                info!("Upgrade requested by {by}");
                self.upgrade.request(id, connection);
            }
        }
    }

    fn handle_bus_commands(&mut self, commands: impl IntoIterator<Item = BusCommand>) {
        let mut announced = Vec::new();
        for command in commands {
            match command {
                BusCommand::PrintData => {
                    info!("Printing VRRP data on DBus request");
                    self.dump(Dump::Data);
                }
                BusCommand::PrintStats => {
                    info!("Printing VRRP stats on DBus request");
                    self.dump(Dump::Stats);
                }
                BusCommand::PrintStatsClear => {
                    info!("Printing and clearing VRRP stats on DBus request");
                    self.dump(Dump::StatsThenClear);
                }
                BusCommand::Announce(name) => announced.push(name),
                BusCommand::Reload => {
                    info!("Reload requested over D-Bus");
                    self.request_reload(ReloadPolicy::Force);
                }
            }
        }
        if !announced.is_empty() {
            info!("Gratuitous ARP requested over D-Bus");
            self.handle_request(Request::announce(announced));
        }
    }

    fn dump(&mut self, dump: Dump) {
        if dump == Dump::Data {
            self.dumps.write(DumpFile::ParentData, dumps::supervisor_snapshot(&self.config.global));
        }
        // With `-C`, the VRRP dump files belong to another daemon.
        self.children.dump(dump, !self.options.config.without_vrrp);
    }

    /// Pings systemd's watchdog unless the VRRP process hangs, and begins an update of the status line if one is due.
    fn notify_systemd(&mut self, is_status_due: bool) {
        if is_status_due && self.children.vrrp().has_been_ready() {
            self.health.request_for_systemd();
        }
        // A rollback process pings the watchdog itself.
        if !self.children.vrrp_mut().kill_if_hung() && !self.upgrade.has_rollback_process() {
            self.service.ping();
        }
    }

    /// Advances the collection of health problems, and delivers each complete one.
    fn report_health(&mut self) {
        while let Some((readers, problems)) =
            self.health.advance(&mut self.children, &self.config, &self.reload, &self.commands, &self.mailer)
        {
            if readers.systemd {
                self.service.show(&self.recovery.summary(), &problems);
            }
            if let Some(requested_at) = readers.control {
                self.children.control_mut().send_problems(requested_at, problems);
            }
        }
    }

    // The life cycle of the VRRP process.

    /// Sends a new VRRP process its configuration and the states to resume. `is_stopping` keeps it from starting services.
    fn run_vrrp(&mut self, past: Vec<ResumeState>, is_stopping: bool) {
        if !self.children.vrrp().has_been_ready() && !self.upgrade.has_rollback_process() {
            systemd::extend_timeout(heartbeat::START_TIMEOUT);
        }
        let (admin_states, unmanaged) = self.commands.admin_state().state();
        let start = Start {
            config: self.config.config.clone(),
            privileges: self.children.vrrp_mut().grant_privileges(&self.config.config),
            resume_states: past,
            settings: self.recovery.changed_settings(),
            proven: self.recovery.proven_checks(),
            admin_states,
            unmanaged,
            balanced: self.children.balanced(),
            takeover_file: self.recovery.states().takeover_file(),
            is_stopping,
        };
        self.children.vrrp_mut().send(&ToVrrp::Run(start));
        for message in self.children.node_alerts().resume_messages() {
            self.children.vrrp_mut().send(&message);
        }
        self.write_inventory();
    }

    fn vrrp_ready(&mut self) {
        info!("Startup complete");
        if let Some(inherited) = self.upgrade.take_inherited() {
            // The VRRP process first: until it is confirmed, it leaves the VIPs to the rollback process if this one dies.
            self.children.vrrp_mut().confirm_upgrade();
            // Not started earlier, because it would empty the IPVS table if this binary died before a rollback.
            self.children.start_checker();
            inherited.complete();
            os::trim_heap();
        }
        if self.reload.is_idle() {
            systemd::ready();
        }
        if !self.caller.report_status(Exit::Success) {
            signals::raise_sigterm();
        }
        self.service.update_now();
        if self.reload.is_idle() {
            // If the previous VRRP process died during a reload, this one has started with the new configuration.
            self.commands.reply_all(self.reload.confirm());
        }
        self.start_queued_reload();
    }

    async fn vrrp_exited(&mut self, exit: ChildExit) -> Result<(), Exit> {
        self.roll_back(&format!("its VRRP process exited ({})", exit.status)).await;
        self.commands.vrrp_exited();
        match self.children.vrrp_mut().handle_exit(exit, !self.options.dont_respawn) {
            AfterExit::Resume => self.restart_vrrp(self.resume_states(), false),
            AfterExit::StartClean => self.restart_vrrp(Vec::new(), false),
            AfterExit::Release(result) => {
                self.remove_vips();
                result
            }
        }
    }

    /// Starts a new VRRP process that resumes the instance states in `past`. If that fails, removes the VIPs and
    /// retries later. Returns `Err` with an exit status if the daemon must exit instead.
    fn restart_vrrp(&mut self, past: Vec<ResumeState>, is_stopping: bool) -> Result<(), Exit> {
        if !self.children.vrrp().is_reload_held()
            && let Some(config) = self.reload.take_applying()
        {
            // The previous process may have applied any part of the reload, so the new configuration takes effect.
            let mut new = config.unpack();
            self.recovery.remove_difference(&self.config.config.vrrp_model(), new.model.without_servers());
            self.config = config;
            self.configure(&mut new);
        }
        // The new process numbers its instances from scratch.
        self.alerts = Alerts::new(self.config.global.mail.faults);
        while let Err(next) = self.children.restart_vrrp() {
            if let AfterExit::Release(result) = next {
                self.remove_vips();
                return result;
            }
        }
        self.run_vrrp(past, is_stopping);
        Ok(())
    }

    /// Returns the recorded instance states, which a replacement VRRP process resumes.
    fn resume_states(&self) -> Vec<ResumeState> {
        self.recovery.resume_states(&self.config.config.vrrp_model())
    }

    /// Deserializes the running configuration and any that a reload is applying. Both may have entries in the kernel.
    fn models(&self) -> Vec<Model> {
        let configs = [Some(&self.config), self.reload.applying()];
        configs.into_iter().flatten().map(|config| config.config.vrrp_model()).collect()
    }

    fn has_takeovers(&self) -> bool {
        !self.config.longest_stop.is_zero() || self.recovery.states().records().has_takeovers()
    }

    fn write_inventory(&self) {
        self.recovery.write_inventory(self.models());
        os::trim_heap();
    }

    /// Removes the VIPs and everything else that a dead VRRP process has left in the kernel.
    fn remove_vips(&mut self) {
        let has_services = !self.config.longest_stop.is_zero();
        if has_services && self.recovery.states().records().count(State::Master) > 0 {
            error!(
                "Releasing the VIPs without a VRRP process to stop the services: they may still be running here"
            );
        }
        self.recovery.remove_all(&self.models());
        self.children.update_sync_role();
    }

    // Reload.

    fn can_start_reload(&self) -> bool {
        self.reload.is_idle() && self.children.vrrp().has_been_ready() && !self.upgrade.has_begun()
    }

    /// Starts a reload, or queues it if none can start now.
    fn request_reload(&mut self, policy: ReloadPolicy) {
        if self.can_start_reload() { self.start_reload(policy) } else { self.reload.enqueue(policy) }
    }

    fn start_queued_reload(&mut self) {
        if let Some(policy) = self.reload.take_queued() {
            self.request_reload(policy);
        }
    }

    fn start_reload(&mut self, policy: ReloadPolicy) {
        info!("Reloading ...");
        systemd::reloading();
        // Even a reload that is then rejected recreates the sockets whose files have been removed.
        self.children.control_mut().open_sockets(&self.config.global);
        self.commands.open_socket(&self.config.global);
        self.previews.interrupt();
        self.reload.start(self.options, &self.config, policy);
    }

    /// Borrows the reload and the previews together with what they consult.
    fn reviewers(&mut self) -> (&mut Reload, &mut Previews, Running<'_>) {
        let Self { reload, previews, config, recovery, commands, children, .. } = self;
        let (admin, control) = (commands.admin_state(), children.control_mut());
        (reload, previews, Running { config, recovery, admin, control })
    }

    fn advance_reload(&mut self, event: ReloadEvent) {
        let (reload, _, running) = self.reviewers();
        match event {
            ReloadEvent::Due(policy) => self.request_reload(policy),
            ReloadEvent::Read(result) => {
                if let Err(error) = reload.validate(*result, running) {
                    self.reject_reload(error.reason());
                }
            }
            ReloadEvent::Reviewed(reviewed) => match reload.decide(*reviewed, &running) {
                Ok(()) => self.fifos.end_readers(),
                Err(rejection) => self.reject_reload(Some(rejection.message)),
            },
            ReloadEvent::Ready(config) => self.send_reload(*config),
        }
    }

    fn advance_preview(&mut self) {
        let (_, previews, running) = self.reviewers();
        match previews.advance(running) {
            Some((Recipient::Command { id, .. }, plan)) => {
                self.commands.reply(id, self.previews.outcome(plan))
            }
            Some((Recipient::Upgrade, plan)) => {
                if let Err(error) = self.upgrade.accept_plan(plan, self.has_takeovers()) {
                    self.fail_upgrade(&error);
                }
            }
            None => return,
        }
        os::trim_heap();
    }

    /// Sends a reloaded configuration to the VRRP process, after updating mail settings, FIFOs and crash cleanup
    /// records.
    fn send_reload(&mut self, loaded: LoadedConfig) {
        let LoadedConfig { mut model, servers, permissions, envelope, errors, sources, account } = loaded;
        let confinement = self.config.confinement.reloaded(account, model.global());
        self.recovery.apply_proven_checks(&mut model);
        self.mailer.reload(envelope);
        self.alerts.set_faults(model.global().mail.faults);
        let config =
            StoredConfig::new(model, servers, permissions, errors, sources, confinement, &mut self.fifos);
        self.recovery.extend_inventory(&self.config.config, &config.config);
        systemd::extend_timeout(heartbeat::START_TIMEOUT);
        let sent = self.children.vrrp_mut().reload(config.config.clone());
        self.reload.set_applying(config);
        if let Err(error) = sent {
            self.revert_reload();
            self.reload.retry_later();
            self.reject_reload(Some(format!(
                "cannot replace the VRRP process: {}",
                shortage::describe(&error)
            )));
        }
    }

    /// Undoes [`Self::send_reload`] after the VRRP process has rejected the configuration.
    fn revert_reload(&mut self) {
        drop(self.reload.take_applying());
        let WorkerConfig { model, mut permissions, .. } = self.config.config.unpack();
        self.mailer.reload(Envelope::new(model.global()));
        self.alerts.set_faults(model.global().mail.faults);
        self.fifos.prepare(&model.global().fifos, &permissions);
        self.fifos.commit(&mut permissions);
        self.write_inventory();
    }

    /// Reports a reload that has changed nothing. `reason` is `None` if the log already explains it.
    fn reject_reload(&mut self, reason: Option<String>) {
        if self.reload.was_superseded() {
            info!("Reload aborted: {}", reason.unwrap_or_default());
        } else {
            self.commands.reply_all(self.reload.reject(&self.options.file, reason));
            self.children.control_mut().record_reload(false);
            self.service.update_now();
        }
        systemd::ready();
        self.start_queued_reload();
    }

    /// Completes a reload after the VRRP process has confirmed it: the new configuration becomes the running
    /// one.
    fn complete_reload(&mut self) {
        let Some(config) = self.reload.take_applying() else { return };
        self.config = config;
        // Done first, so that only one configuration is unpacked at a time: this is the peak memory use of a reload.
        self.write_inventory();
        let mut config = self.config.unpack();
        self.configure(&mut config);
        info!("Reload complete");
        self.commands.reply_all(self.reload.confirm());
        systemd::ready();
        self.service.update_now();
        drop(config);
        os::trim_heap();
    }

    /// Applies a reloaded configuration to everything except the VRRP process, and counts the reload.
    fn configure(&mut self, config: &mut WorkerConfig) {
        self.reload.configure(config.model.without_servers());
        self.fifos.commit(&mut config.permissions);
        self.recovery.retain_instances(config.model.without_servers());
        self.children.configure(config, &self.options.config.config_id);
        self.commands.configure(config.model.without_servers());
        self.children.control_mut().record_reload(true);
    }

    // Upgrade.

    /// Takes the next step of a requested upgrade, unless a reload, a process start or an operator command is
    /// in progress. Does not return if the new binary is executed.
    async fn advance_upgrade(&mut self) -> Result<(), UpgradeError> {
        if !self.reload.is_idle() || self.children.is_busy() || self.commands.is_busy() {
            return Ok(());
        }
        match self.upgrade.next_step() {
            None => {}
            Some(_) if self.children.vrrp().needs_etcd_fallback() => return Err(UpgradeError::EtcdFallback),
            Some(_) if self.commands.admin_state().is_unsaved() => return Err(UpgradeError::UnsavedState),
            Some(Step::Preflight) => self.upgrade.start_preflight(&self.handover())?,
            Some(Step::Preview) => self.previews.request(Recipient::Upgrade),
            // The preflight check has accepted the configuration.
            Some(Step::Reload) => self.start_reload(ReloadPolicy::Force),
            Some(Step::Execute(binary)) => {
                let source = self.switch_to(&binary).await;
                return Err(UpgradeError::Execute { version: binary.version, source });
            }
        }
        Ok(())
    }

    fn fail_upgrade(&mut self, error: &UpgradeError) {
        if let Some((id, outcome)) = self.upgrade.fail(error) {
            self.commands.reply(id, outcome);
        }
        self.start_queued_reload();
    }

    /// Collects the state that an upgrade passes to the new binary, except for the file descriptors.
    fn handover(&self) -> UpgradeHandover {
        let model = self.config.unpack().into_model();
        let mut handover = UpgradeHandover::new(&model, self.pid_files.paths());
        handover.fifos =
            self.fifos.held().map(|(fifo, _, made)| OpenFifo { fifo: fifo.clone(), open: 0, made }).collect();
        handover.default_file = self.options.default_file;
        handover.config_id.clone_from(&self.options.config.config_id);
        handover.error_baseline = Some(self.config.errors.baseline());
        handover.moves = self.commands.moves().records().clone();
        self.reload.save(&mut handover);
        self.recovery.save(&model, &mut handover);
        self.children.save(&mut handover);
        handover
    }

    /// Pauses the supervisor's work and executes the new binary. If that fails, resumes the work and returns the error.
    async fn switch_to(&mut self, binary: &NewBinary) -> io::Error {
        info!("Upgrading to {}", binary.version);
        systemd::reloading();
        let envelope = Envelope::new(&self.config.global);
        // The new binary restarts the FIFO scripts. Unread lines stay in the FIFOs.
        self.stop_fifo_scripts().await;
        std::mem::replace(&mut self.mailer, Mailer::start(envelope.clone())).finish().await;
        self.children.pause_for_upgrade().await;
        self.signals.requeue_for_exec().await;
        if self.reload.take_queued().is_some() {
            signals::raise_sighup();
        }
        self.log_thread = None;
        let Err(error) = self.execute(binary, envelope);
        self.resume_after_failed_exec();
        error
    }

    fn execute(&mut self, binary: &NewBinary, envelope: Envelope) -> io::Result<Infallible> {
        let mut descriptors = InheritableFds::default();
        let mut handover = self.handover();
        for (fifo, (_, file, _)) in handover.fifos.iter_mut().zip(self.fifos.held()) {
            fifo.open = descriptors.add(file)?;
        }
        let open = &mut handover.open;
        let [daemon, vrrp] = self.pid_files.descriptors();
        open.pid_files = [descriptors.add(daemon)?, descriptors.add(vrrp)?];
        open.command_socket = self.commands.socket().map(|socket| descriptors.add(socket)).transpose()?;
        self.children.hand_over(open, &mut descriptors)?;
        let WorkerConfig { model, virtual_servers: servers, permissions, .. } = self.config.unpack();
        let (errors, sources) = (self.config.errors.clone(), self.config.sources.clone());
        let account = self.config.confinement.named_account();
        let config = LoadedConfig {
            model: SplitModel::new(model),
            servers,
            permissions,
            envelope,
            errors,
            sources,
            account,
        };
        let running = PreparedConfig { config, warnings: Vec::new() };
        self.upgrade.execute(binary, handover, descriptors, &running, !self.options.dont_fork)
    }

    /// Rolls an unconfirmed upgrade back by executing the previous binary. Returns if there is no such
    /// upgrade or the `execve` fails.
    async fn roll_back(&mut self, reason: &str) {
        if self.upgrade.inherited().is_none_or(|inherited| inherited.is_rollback()) {
            return;
        }
        self.stop_fifo_scripts().await;
        self.children.pause_for_rollback().await;
        self.signals.requeue_for_exec().await;
        self.log_thread = None;
        if let Some(inherited) = self.upgrade.inherited() {
            inherited.roll_back(reason);
        }
        self.resume_after_failed_exec();
    }

    async fn stop_fifo_scripts(&mut self) {
        self.fifos.end_readers();
        self.fifos.wait_for_readers().await;
    }

    fn resume_after_failed_exec(&mut self) {
        self.log_thread = self.log.as_ref().map(LogHandle::spawn_file_thread);
        signals::unblock_all();
        self.fifos.commit(&mut self.config.unpack().permissions);
        self.children.start_bfd();
        self.children.start_checker();
        systemd::ready();
    }

    // Shutdown.

    async fn stop(&mut self) {
        info!("Stopping");
        systemd::stopping();
        self.reload.cancel();
        self.previews.interrupt();
        self.fifos.stop();
        let has_takeovers = self.has_takeovers();
        // Routers must keep forwarding to the VIPs while services stop, or until a successor has the VIPs.
        if !has_takeovers && !self.config.global.has_fast_handover {
            self.children.stop_bfd_first().await;
        }
        let is_clean =
            if has_takeovers { self.stop_with_services().await } else { self.stop_without_services().await };
        if !is_clean && !self.options.config.keep_at_stop {
            self.remove_vips();
        }
        self.children.stop(self.options.config.keep_ipvs, |alert| self.mailer.alert(&alert)).await;
    }

    /// Performs the shutdown that a killed daemon has missed (`--clean-up`).
    async fn complete_stop(&mut self) {
        if self.recovery.was_interrupted() {
            let resumed = self.recovery.take_resumed();
            self.run_vrrp(resumed, true);
            return self.stop().await;
        }
        // Another VRRP process would repeat the notify scripts.
        self.children.vrrp_mut().discard().await;
        self.remove_vips();
        self.fifos.stop();
        self.children.stop(self.options.config.keep_ipvs, |alert| self.mailer.alert(&alert)).await;
    }

    /// Stops the VRRP process and returns whether its VIPs are gone. If it crashes as MASTER, a new one is started to send
    /// the priority 0 adverts that spare the peers their timeout.
    async fn stop_without_services(&mut self) -> bool {
        // The VIPs were removed when the restart was postponed.
        if !self.children.vrrp().is_running() || self.stop_vrrp(false).await {
            return true;
        }
        let past = self.resume_states();
        past.iter().any(|past| past.state == State::Master)
            && self.restart_to_stop(past)
            && self.stop_vrrp(false).await
    }

    /// Stops a VRRP process that manages services (`vrrp_takeover`), and returns whether it stopped cleanly.
    /// If it crashes or hangs, a new process adopts the running resource agent and stops the remaining
    /// services.
    async fn stop_with_services(&mut self) -> bool {
        if self.children.vrrp().is_running() && self.stop_vrrp(true).await {
            return true;
        }
        for _ in 0..STOP_ATTEMPTS {
            if !self.restart_to_stop(self.resume_states()) {
                break;
            }
            if self.stop_vrrp(true).await {
                return true;
            }
        }
        false
    }

    /// Starts a VRRP process during the shutdown, and returns whether that has succeeded.
    fn restart_to_stop(&mut self, past: Vec<ResumeState>) -> bool {
        self.restart_vrrp(past, !self.options.config.keep_at_stop).is_ok()
            && self.children.vrrp().is_running()
    }

    /// Asks the VRRP process to stop, and returns whether it stopped cleanly. Without services and drains it has a fixed
    /// timeout.
    async fn stop_vrrp(&mut self, has_services: bool) -> bool {
        let global = &self.config.global;
        let wait_for_successors = global.longest_handover_at_stop().max(GlobalDefs::MAX_VMAC_WAIT_AT_STOP);
        let mut expected = wait_for_successors + NotifyRunner::longest_stop(global.child_wait_time);
        if global.has_drain_connections {
            expected += DrainScope::MAX_WAIT_AT_STOP;
        }

        let may_take_long = has_services || global.has_drain_connections;
        if may_take_long
            && let Some(status) = self.stop_unless_hung(expected + self.config.longest_stop).await
        {
            return self.children.vrrp().check_exit(status);
        }
        let on_message =
            |message| drop(record(message, &mut self.recovery, &mut self.alerts, &mut self.mailer));
        let vrrp = self.children.vrrp_mut();
        if may_take_long {
            vrrp.kill(on_message).await;
            false
        } else {
            vrrp.stop(expected, on_message).await
        }
    }

    /// Tells the VRRP process to stop, and returns its exit status, or `None` if it hangs. Services can take minutes to
    /// stop, so status queries are answered and the other children are supervised meanwhile. Another termination signal
    /// ends the wait for drains.
    ///
    /// No fixed timeout would cover a service start in progress, probes, and services that a reload has
    /// removed. The process enforces the timeout of each action itself.
    async fn stop_unless_hung(&mut self, expected: Duration) -> Option<ExitStatus> {
        self.children.vrrp_mut().begin_stop();
        while self.children.vrrp().is_running() && !self.children.vrrp_mut().kill_if_hung() {
            let next_check = self.children.vrrp().extend_stop_timeout(expected);
            let event = tokio::select! {
                biased;
                event = self.children.next() => event,
                signal = self.signals.next() => {
                    if matches!(signal, Signalled::Terminate | Signalled::Interrupt) {
                        self.children.vrrp_mut().send(&ToVrrp::AbortDrains);
                    }
                    None
                }
                () = self.health.wait() => None,
                () = tokio::time::sleep(next_check) => None,
            };
            match event {
                Some(ChildrenEvent::VrrpExited(exit)) => return Some(exit.status),
                Some(ChildrenEvent::VrrpHung) => break,
                // No message may complete a startup or begin a reload now.
                Some(ChildrenEvent::VrrpMessage(message)) => {
                    let other = record(message, &mut self.recovery, &mut self.alerts, &mut self.mailer);
                    if let Some(FromVrrp::Problems { problems, next, .. }) = other {
                        self.health.record_vrrp(problems, next);
                    }
                }
                Some(ChildrenEvent::BusCommands(_) | ChildrenEvent::VrrpRestartDue) | None => {}
                Some(event) => self.handle_child(event).await.ok()?,
            }
            self.report_health();
        }
        None
    }
}

/// Handles two kinds of message from the VRRP process: saves crash recovery state, and sends email alerts for events.
/// Both are needed even during a shutdown. Any other message is returned to the caller.
fn record(
    message: FromVrrp,
    recovery: &mut Recovery,
    alerts: &mut Alerts,
    mailer: &mut Mailer,
) -> Option<FromVrrp> {
    let message = recovery.record(message)?;
    let FromVrrp::Notices(notices) = &message else { return Some(message) };
    for alert in notices.iter().filter_map(|(id, notice)| alerts.alert(*id, notice)) {
        mailer.alert(&alert);
    }
    None
}
