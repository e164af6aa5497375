//! The event loop of the checker process: one thread that runs the balancer and executes its actions.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashSet;
use tracing::{error, info, warn};
use vrrpd_model::config::{GlobalDefs, Model};
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{
    Action, Balancer, Change, Event, Outage, ServerTransition, StatusCursor, TableEntry,
};
use vrrpd_proto::engine::{FailedVirtualServers, Snapshot};
use vrrpd_proto::health::{Code, ObjectKind, Problem, Severity};
use vrrpd_sys::kernel::{
    self, DeadlineTimer, FileUpdate, FileWatch, Ipvs, LinkChange, LinkMonitor, OwnRemovals,
};
use vrrpd_sys::log::{LogHandle, LogSettings};
use vrrpd_sys::notify::Alert;
use vrrpd_sys::{os, process_settings};

use super::forwarding::ForwardingWatch;
use super::lasting_error::LastingError;
use super::namespace::{AccessError, within};
use super::notifier::Notifier;
use super::prober::Prober;
use super::probes::Probes;
use super::probes_only;
use super::settings::IpvsSettings;
use super::table_watch::{Request, TableWatch, TrafficWatch};
use crate::cli::ProgramName;
use crate::daemon::ipc::bfd_listener::Listener;
use crate::daemon::ipc::channel::{self, Receiver, Sender};
use crate::daemon::ipc::checker::{FromChecker, Start, ToChecker};
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::context::Context;
use crate::daemon::process::other_daemon::wait_for_exit;
use crate::daemon::process::packed::Packed;
use crate::daemon::process::run::run_child;
use crate::daemon::process::signals::{Signalled, Signals};
use crate::daemon::process::{heartbeat, wall_clock};
use crate::daemon::subprocess::role;
use crate::dump::{Dump, DumpFile, DumpSource, DumpWriter};
use crate::exit::Exit;

/// Interval between attempts to open IPVS.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// How long to wait for an orphaned checker process to empty the IPVS table and exit.
const ORPHAN_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of virtual and real servers in one status message.
const SERVERS_PER_MESSAGE: usize = 128;
/// Maximum number of real server transitions that wait for a busy supervisor. The oldest are dropped first, but
/// `vrrpd why` still shows them.
const MAX_QUEUED_TRANSITIONS: usize = 1024;
/// Maximum number of real server transitions in one message to the supervisor.
const TRANSITIONS_PER_MESSAGE: usize = 64;
/// How long the IPVS table stays after `killall` or the supervisor's death, which stop the VRRP process at the same time.
/// A host that has a VIP without its IPVS service resets the clients' connections.
const VIP_RELEASE_DELAY: Duration = Duration::from_millis(500);
/// How long a shutdown waits for the supervisor and dumps in progress.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs the checker process until it is stopped or the supervisor exits. Returns the exit status.
pub(crate) fn run(name: ProgramName, log: &LogSettings) -> Exit {
    run_child("checker process", name, log, |handle| work(handle, log.file.is_some()))
}

async fn work(log: Option<LogHandle>, has_log_file: bool) -> io::Result<()> {
    // The second descriptor is the socket from the BFD process, or the log relay of a process that only runs probes.
    let mut descriptors = os::receive_descriptors(io::stdin())?.into_iter();
    let mut prober = Prober::new(descriptors.next().ok_or(io::ErrorKind::InvalidData)?);
    let (mut receiver, mut sender) = channel::open::<ToChecker, FromChecker>(role::supervisor()?)?;
    let heartbeat_file = StateWriter::map(io::stdout()).context("share memory with the supervisor")?;
    let mut start = match receiver.next().await.context("receive a message from the supervisor")? {
        Some(ToChecker::Run(start)) => start,
        Some(ToChecker::RunProbes(setup, list)) => {
            if let Some((log, relay)) = log.zip(descriptors.next()) {
                log.relay_file(relay);
            }
            let tls_requests = prober.preload_ca_files(&list);
            probes_only::confine(&setup)?;
            prober.configure(list, &mut sender)?;
            return probes_only::run(&mut prober, tls_requests, &mut receiver, &mut sender, &heartbeat_file)
                .await;
        }
        _ => return Ok(()),
    };
    let mut config = start.config.unpack();
    process_settings::apply_scheduling("checker", &config.model.global().process.of_checkers());
    // This loads the kernel module, which takes `CAP_SYS_MODULE`. The next attempt reports any error.
    drop(Ipvs::open());
    start.privileges.with_output_files(has_log_file).apply();
    prober.use_client(&config);
    prober.configure(std::mem::take(&mut start.probes), &mut sender)?;
    let sessions = Listener::new(descriptors.next().ok_or(io::ErrorKind::InvalidData)?)?;
    // Write the log file on another thread, so that a hanging disk does not stop the health checks.
    let _log_thread = log.as_ref().map(LogHandle::spawn_file_thread);
    if let Some(orphan) = start.orphan {
        wait_for_exit(orphan, ORPHAN_TIMEOUT).await;
    }
    let mut ipvs_error = LastingError::default();
    let opened = loop {
        let has_servers = !config.virtual_servers.is_empty();
        match open(config.model.global(), start.is_first).map_err(|error| error.to_string()) {
            Ok(opened) => break opened,
            // An idle process does not need IPVS.
            Err(_) if !has_servers && config.model.global().balancing.sync_daemon.is_none() => {
                ipvs_error.clear()
            }
            Err(reason) => {
                let task = if has_servers {
                    "load balance the virtual servers"
                } else {
                    "start the IPVS sync daemon"
                };
                let message = format!("Cannot {task}: {reason}");
                sender.send(&FromChecker::LoadModule)?;
                if ipvs_error.record(&message) {
                    error!("{message}");
                    if has_servers {
                        sender.send(&FromChecker::CannotBalance(reason))?;
                    }
                }
            }
        }
        // Retry, because the module may be loaded later or a reload may remove the virtual servers.
        heartbeat_file.heartbeat(prober.heartbeat(kernel::now()) + 2 * RETRY_INTERVAL);
        let message = async {
            sender.flush().await?;
            receiver.next().await
        };
        let Ok(message) = tokio::time::timeout(RETRY_INTERVAL, message).await else { continue };
        match message.ok().flatten() {
            Some(ToChecker::Reload(next)) => {
                config = next.unpack();
                prober.use_client(&config);
                start.config = next;
            }
            Some(ToChecker::SetProbes(list)) => prober.configure(list, &mut sender)?,
            Some(ToChecker::IsMaster(is_master)) => start.is_master = is_master,
            Some(ToChecker::SetOverrides(overrides)) => start.overrides = overrides,
            Some(ToChecker::QueryProblems(first)) => {
                let sync_problem =
                    || ipvs_error.problem(Code::SyncDaemonFailed, ObjectKind::Process, "checker");
                let problem = if has_servers { ipvs_unavailable(&ipvs_error) } else { sync_problem() };
                sender.report(&FromChecker::Problems {
                    first,
                    problems: problem.into_iter().chain(prober.problem(kernel::now())).collect(),
                    next: None,
                });
            }
            // Without IPVS, no real server gets connections.
            Some(ToChecker::ReviewOverride(_)) => sender.report(&FromChecker::OverrideReview(None)),
            Some(ToChecker::Dump(_) | ToChecker::QueryServers(_) | ToChecker::QueryRealServer(..)) => {}
            _ => return Ok(()),
        }
    };
    let mut worker = Worker::start(start, config, opened, sender, sessions, prober, heartbeat_file).await?;
    worker.run(&mut receiver).await?;
    worker.finish().await;
    Ok(())
}

fn ipvs_unavailable(error: &LastingError) -> Option<Problem> {
    Some(error.problem(Code::IpvsRejected, ObjectKind::Process, "checker")?.with_severity(Severity::Critical))
}

/// Opens IPVS and reads its table. The daemon's first checker process applies `lvs_flush` first.
fn open(global: &GlobalDefs, is_first: bool) -> Result<(Ipvs, Vec<TableEntry>), AccessError> {
    let flushes = is_first && global.balancing.flush_at_start;
    within(global.place.net_namespace_ipvs.as_deref(), move || {
        let mut ipvs = Ipvs::open()?;
        if flushes {
            for error in ipvs.perform(&[Change::Flush]).into_iter().filter_map(Result::err) {
                error!("{error}");
            }
        }
        let table = ipvs.table()?;
        Ok((ipvs, table))
    })
}

struct Worker {
    balancer: Balancer,
    ipvs: Ipvs,
    settings: IpvsSettings,
    /// The shared memory for this process's heartbeat, from which the supervisor detects a hang.
    heartbeat: StateWriter,
    /// The running health checks of real servers.
    probes: Probes,
    /// Runs the probes of `vrrp_script` blocks, and the client probes.
    prober: Prober,
    notifier: Notifier,
    /// The running configuration. It stays serialized, because it is rarely needed.
    config: Packed<WorkerConfig>,
    dumps: DumpWriter,
    files: FileWatch,
    /// Receives the states of BFD sessions.
    sessions: Listener,
    monitor: LinkMonitor,
    timer: DeadlineTimer,
    signals: Signals,
    sender: Sender<FromChecker>,
    /// The up and down transitions of real servers that have not been sent to the supervisor yet.
    transitions: VecDeque<ServerTransition>,
    traffic: TrafficWatch,
    table_watch: TableWatch,
    forwarding: Option<ForwardingWatch>,
    /// Why IPVS is no longer available.
    ipvs_error: LastingError,
    /// The virtual servers that IPVS has rejected, as last reported to the supervisor.
    refused: Option<FailedVirtualServers>,
    /// Whether the IPVS table has changed since the set of rejected virtual servers was last computed.
    table_changed: bool,
    /// Leave the IPVS table in place at shutdown (`-I`).
    leaves_table: bool,
    stopped: bool,
}

impl Worker {
    /// Starts balancing. `config` is the unpacked `start.config`, and `table` the current IPVS table.
    async fn start(
        start: Start,
        config: WorkerConfig,
        (mut ipvs, table): (Ipvs, Vec<TableEntry>),
        mut sender: Sender<FromChecker>,
        sessions: Listener,
        prober: Prober,
        heartbeat_file: StateWriter,
    ) -> io::Result<Self> {
        let probes = Probes::new(&config).context("set up the health checks")?;
        let WorkerConfig { model, virtual_servers, permissions, fifos, .. } = config;
        let model = model.into_without_servers();
        let mut settings = IpvsSettings::new(&model, start.undo_log, start.is_master, start.is_first);
        let (monitor, links) =
            LinkMonitor::start(OwnRemovals::default()).await.context("read the addresses of this host")?;
        monitor.set_receive_buffer(&model.global.balancing.netlink);
        let (files, file_values) = FileWatch::start(&model.track_files);
        settings.configure(&model, &mut ipvs, |message| sender.report(message));
        let servers = virtual_servers.into_iter().map(|pool| pool.server.unpack());
        let mut worker = Self {
            balancer: Balancer::with_servers(&model, servers, &table, kernel::now()),
            ipvs,
            settings,
            heartbeat: heartbeat_file,
            probes,
            prober,
            notifier: Notifier::default(),
            config: start.config,
            dumps: DumpWriter::default(),
            files,
            sessions,
            monitor,
            timer: DeadlineTimer::new().context("create a timer")?,
            signals: Signals::new().context("receive signals")?,
            sender,
            transitions: VecDeque::new(),
            traffic: TrafficWatch::default(),
            table_watch: TableWatch::new(kernel::now()),
            forwarding: ForwardingWatch::new(&model.global),
            ipvs_error: LastingError::default(),
            refused: None,
            table_changed: false,
            leaves_table: model.global.process.keep_table,
            stopped: false,
        };
        worker.traffic.configure(&model.global.snmp);
        worker.notifier.configure(permissions, &model.global, &fifos);
        drop(model);
        worker.notifier.resume(&start.resume);
        worker.balancer.resume(start.resume.into_notified());
        if start.continues_checks {
            worker.balancer.continue_checks();
        }
        worker.balancer.succeeded_commands().extend(start.proven);
        worker.handle(Event::Overrides(start.overrides));
        for change in links {
            worker.handle_link_event(change);
        }
        worker.handle_files(file_values);
        worker.handle(Event::Due);
        // Instances are waiting for this result, and must not claim a virtual IP only to release it after the first retry.
        worker.balancer.confirm_rejections();
        worker.report_applied();
        // Notifications follow in a second step, after the table is in place.
        worker.handle(Event::Due);
        os::trim_heap();
        Ok(worker)
    }

    async fn run(&mut self, receiver: &mut Receiver<ToChecker>) -> io::Result<()> {
        while !self.stopped {
            let now = kernel::now();
            self.heartbeat.heartbeat(self.prober.heartbeat(now));
            self.settings.reconcile_if_due(&mut self.ipvs);
            if self.table_watch.deadline() <= now {
                self.poll_table(now);
            }
            self.notifier.commit(&mut self.sender);
            self.report_transitions();
            self.report_rejections();
            let proven = self.balancer.succeeded_commands().take_unreported();
            if !proven.is_empty() {
                self.sender.report(&FromChecker::Proven(proven));
            }
            let deadlines = [
                self.balancer.deadline().map(round_up),
                self.probes.deadline(),
                self.settings.deadline(),
                Some(now + heartbeat::INTERVAL),
            ];
            self.timer.set(Instant::earliest(&deadlines)).context("set the timer")?;
            self.handle_next_event(receiver).await?;
        }
        Ok(())
    }

    async fn handle_next_event(&mut self, receiver: &mut Receiver<ToChecker>) -> io::Result<()> {
        tokio::select! {
            biased;
            message = receiver.next() => match message.context("receive a message from the supervisor")? {
                Some(message) => self.handle_message(message)?,
                None => self.terminate().await?,
            },
            signal = self.signals.next() => match signal {
                Signalled::Terminate | Signalled::Interrupt => self.terminate().await?,
                Signalled::Dump(dump) => self.dump(dump),
                Signalled::Hangup => {}
            },
            updates = self.sessions.next() => for update in updates {
                self.handle(Event::Bfd(update));
            },
            result = self.timer.expired() => {
                result.context("wait for the timer")?;
                self.handle_due();
            }
            () = self.probes.next() => self.handle_due(),
            change = self.monitor.next() => self.handle_link_event(change.context("monitor address changes")?),
            update = self.files.next() => self.handle_files([update]),
            () = self.settings.marks_removed() => {}
            () = self.notifier.next() => {}
            // If the supervisor has exited, the receiver reports that.
            _ = self.sender.flush(), if self.sender.is_waiting() => {}
        }
        Ok(())
    }

    fn handle_message(&mut self, message: ToChecker) -> io::Result<()> {
        match message {
            ToChecker::Reload(config) => {
                self.reload(config.unpack(), &self.config.unpack());
                self.config = config;
            }
            ToChecker::SetProbes(list) => self.prober.configure(list, &mut self.sender)?,
            ToChecker::IsMaster(is_master) => self.settings.set_master(is_master, &mut self.ipvs),
            ToChecker::SetOverrides(overrides) => self.handle(Event::Overrides(overrides)),
            ToChecker::ReviewOverride(proposed) => {
                self.sender.report(&FromChecker::OverrideReview(self.balancer.outage_after(&proposed)));
            }
            ToChecker::QueryRealServer(id, server, real) => {
                let status = self.balancer.describe_real_server(&server, &real);
                self.sender.report(&FromChecker::RealServer(id, status));
            }
            ToChecker::QueryServers(from) => {
                if from == StatusCursor::default() {
                    self.table_watch.refresh(Request::Status, &mut self.ipvs, &mut self.balancer);
                }
                self.traffic.refresh(&mut self.ipvs, &mut self.balancer);
                let page = self.balancer.status_page(from, SERVERS_PER_MESSAGE);
                self.sender.report(&FromChecker::Servers(page));
            }
            ToChecker::QueryProblems(first) => self.report_problems(first),
            ToChecker::Dump(dump) => self.dump(dump),
            ToChecker::Leave => self.stopped = true,
            ToChecker::Retire => {
                self.notifier.retire();
                self.stopped = true;
            }
            // This process reads the TLS files itself.
            ToChecker::TlsFiles(..) => {}
            // The supervisor sends neither `Run` nor `RunProbes` after `Run`.
            ToChecker::Stop | ToChecker::Run(_) | ToChecker::RunProbes(..) => {
                let snmp = self.config.unpack().model.global().snmp.clone();
                if snmp.checkers && snmp.traps {
                    let page = self.balancer.status_page(StatusCursor::default(), usize::MAX);
                    self.sender.report(&FromChecker::LastStatus(page));
                }
                self.stop();
            }
            ToChecker::RemoveAll => {
                let global = self.config.unpack().model.into_without_servers().global;
                self.handle(Event::Reload(Box::new(Model { global, ..Model::default() })));
                self.stop();
            }
        }
        Ok(())
    }

    /// Stops the checker process after a termination signal or the exit of the supervisor.
    async fn terminate(&mut self) -> io::Result<()> {
        if !self.leaves_table {
            tokio::join!(tokio::time::sleep(VIP_RELEASE_DELAY), self.wait_for_handovers());
        }
        self.handle_message(if self.leaves_table { ToChecker::Leave } else { ToChecker::Stop })
    }

    /// Waits until the masters with `fast_handover` have removed their VIPs.
    async fn wait_for_handovers(&mut self) {
        let global = self.config.unpack().model.into_without_servers().global;
        let vips: FxHashSet<_> = global.balancing.instance_vips.iter().collect();
        let removal = async {
            while self.monitor.addresses().any(|held| vips.contains(&held.address)) {
                if self.monitor.next().await.is_err() {
                    return;
                }
            }
        };
        drop(tokio::time::timeout(global.longest_handover_at_stop(), removal).await);
    }

    /// Passes the results of completed health check probes to the balancer, and then lets it handle its expired timers.
    fn handle_due(&mut self) {
        for (id, outcome) in self.probes.take_results() {
            self.handle(Event::Checked(id, outcome));
        }
        self.handle(Event::Due);
    }

    fn handle_files(&mut self, updates: impl IntoIterator<Item = FileUpdate>) {
        for FileUpdate { path, value } in updates {
            self.handle(Event::File { path, value });
        }
    }

    /// Writes `keepalived_check.data`. Statistics and JSON dumps cover only VRRP instances, so they are ignored.
    fn dump(&self, dump: Dump) {
        if dump != Dump::Data {
            return;
        }
        info!("Printing checker data for process({}) on signal", std::process::id());
        let snapshot = Snapshot {
            model: Arc::new(self.config.unpack().into_model()),
            unix_at_zero: wall_clock::unix_at_zero(),
            ..Snapshot::default()
        };
        let source = DumpSource { balancer: self.balancer.snapshot(), ..snapshot.into() };
        self.dumps.write(DumpFile::CheckData, source);
    }

    /// Sends the supervisor the page of health problems that starts at `first`.
    fn report_problems(&mut self, first: StatusCursor) {
        let is_first_page = first == StatusCursor::default();
        if is_first_page {
            self.table_watch.refresh(Request::Problems, &mut self.ipvs, &mut self.balancer);
        }
        let now = kernel::now();
        let (mut problems, next) = self.balancer.problems(now, first);
        if is_first_page {
            problems.extend(self.probes.problem(now).into_iter().chain(self.prober.problem(now)));
            problems.extend(ipvs_unavailable(&self.ipvs_error).into_iter().chain(self.settings.problems()));
            problems.extend(self.forwarding.as_mut().and_then(|watch| watch.problem(&self.balancer)));
            problems.extend(self.notifier.scripts().problems(&self.balancer));
        }
        self.sender.report(&FromChecker::Problems { first, problems, next });
    }

    /// Sends the supervisor as many queued real server transitions as its socket accepts.
    fn report_transitions(&mut self) {
        while !self.sender.is_waiting() && !self.transitions.is_empty() {
            let count = self.transitions.len().min(TRANSITIONS_PER_MESSAGE);
            self.sender.report(&FromChecker::Transitions(self.transitions.drain(..count).collect()));
        }
        if self.transitions.is_empty() {
            // Free the memory of a large burst.
            self.transitions = VecDeque::new();
        }
    }

    /// Handles a link or address event, which matters to `ha_suspend` and `lvs_sync_daemon`.
    fn handle_link_event(&mut self, change: LinkChange) {
        self.settings.handle_link_event(&change);
        match change {
            LinkChange::Address(address) => self.handle(Event::AddressHeld(address.address, true)),
            LinkChange::AddressGone(address) | LinkChange::AddressSwept(address) => {
                let is_elsewhere = self.monitor.addresses().any(|other| other.address == address.address);
                self.handle(Event::AddressHeld(address.address, is_elsewhere));
            }
            LinkChange::Link(_) | LinkChange::LinkGone(_) => {}
        }
    }

    fn reload(&mut self, config: WorkerConfig, before: &WorkerConfig) {
        // A reload of tens of thousands of real servers may take as long as a start.
        self.heartbeat.heartbeat(kernel::now() + heartbeat::START_TIMEOUT);
        self.probes.configure(&config);
        self.prober.use_client(&config);
        let changed = config.changed_servers(before);
        let (permissions, fifos) = (config.permissions.clone(), config.fifos.clone());
        let model = if changed.is_some() { config.model.into_without_servers() } else { config.into_model() };
        self.traffic.configure(&model.global.snmp);
        self.notifier.configure(permissions, &model.global, &fifos);
        self.monitor.set_receive_buffer(&model.global.balancing.netlink);
        let (files, file_values) = FileWatch::start(&model.track_files);
        self.files = files;
        self.settings.configure(&model, &mut self.ipvs, |message| self.sender.report(message));
        // Before the reload, so that no real server gets traffic that a tracked file forbids.
        self.handle_files(file_values);
        let model = Box::new(model);
        self.handle(match changed {
            Some(servers) => Event::ReloadSome(model, servers),
            None => Event::Reload(model),
        });
        match self.ipvs.table() {
            Ok(table) => self.handle(Event::Reconcile(table)),
            Err(error) => warn!("Cannot read the IPVS table to compare it with the configuration: {error}"),
        }
        // First, because a replacement process does not repeat a reload that is reported as applied.
        self.notifier.commit(&mut self.sender);
        self.report_applied();
        os::trim_heap();
    }

    /// Checks whether another program has emptied the IPVS table, and repairs it.
    fn poll_table(&mut self, now: Instant) {
        let open_again = || {
            let model = self.config.unpack().into_model();
            let (mut ipvs, table) = open(&model.global, false)?;
            self.settings.restore_after_module_reload(&model, &mut ipvs);
            Ok((ipvs, table))
        };
        match self.table_watch.poll(now, &self.balancer, &mut self.ipvs, open_again) {
            Ok(None) => self.ipvs_error.clear(),
            Ok(Some(table)) => {
                self.ipvs_error.clear();
                self.handle(table);
                self.report_applied();
            }
            Err(reason) => {
                let message = format!("Cannot load balance the virtual servers any more: {reason}");
                if self.ipvs_error.record(&message) {
                    error!("{message}");
                }
                self.sender.report(&FromChecker::CannotBalance(reason.to_string()));
                self.sender.report(&FromChecker::LoadModule);
            }
        }
    }

    fn handle(&mut self, event: Event) {
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let mut actions = Vec::new();
            self.balancer.handle(kernel::now(), event, &mut actions);
            events.extend(self.perform(actions));
        }
    }

    /// Executes the actions in order, and sends consecutive table changes to the kernel as one batch. Returns
    /// an event for each change that the kernel rejected.
    fn perform(&mut self, actions: Vec<Action>) -> Vec<Event> {
        if actions.iter().all(|action| matches!(action, Action::Change(_))) {
            // Reuse the allocation: there may be tens of thousands of changes.
            return self.change(actions.into_iter().filter_map(change).collect());
        }
        let (mut changes, mut refused) = (Vec::new(), Vec::new());
        for action in actions {
            if !matches!(action, Action::Change(_)) {
                refused.extend(self.change(std::mem::take(&mut changes)));
            }
            match action {
                Action::Change(change) => changes.push(change),
                Action::Check(id, probe) => self.probes.start(id, probe),
                Action::Cancel(id) => self.probes.cancel(id),
                Action::Run(script) => self.notifier.scripts().run(script),
                Action::AwaitDownScripts => self.notifier.scripts().await_down_scripts(),
                Action::Transition(transition) => {
                    if self.transitions.len() == MAX_QUEUED_TRANSITIONS {
                        self.transitions.pop_front();
                    }
                    self.transitions.push_back(transition);
                }
                Action::FifoLine(line) => self.notifier.queue_line(line),
                Action::Record(update) => self.notifier.record(update),
                Action::Mail { subject, body, .. } => {
                    self.sender.report(&FromChecker::Mail(Alert { subject, body }))
                }
            }
        }
        refused.extend(self.change(changes));
        refused
    }

    fn change(&mut self, changes: Vec<Change>) -> Vec<Event> {
        if changes.is_empty() {
            return Vec::new();
        }
        self.table_changed = true;
        let results = self.ipvs.perform(&changes);
        let failed =
            changes.into_iter().zip(results).filter_map(|(change, result)| Some((change, result.err()?)));
        failed.map(|(change, error)| Event::Rejected(change, error.to_string())).collect()
    }

    fn report_applied(&mut self) {
        self.refused = self.unserved();
        self.sender.report(&FromChecker::Applied(self.refused.clone()));
    }

    /// Notifies the supervisor if the set of virtual servers that the kernel rejects has changed. The VRRP
    /// instances of their VIPs must be in FAULT.
    fn report_rejections(&mut self) {
        if !std::mem::take(&mut self.table_changed) {
            return;
        }
        let refused = self.unserved();
        if refused != self.refused {
            self.refused = refused;
            self.sender.report(&FromChecker::Refused(self.refused.clone()));
        }
    }

    fn unserved(&self) -> Option<FailedVirtualServers> {
        let Outage { reason, addresses } = self.balancer.outage()?;
        Some(FailedVirtualServers { reason: reason.into(), addresses })
    }

    fn stop(&mut self) {
        self.notifier.scripts().begin_stop();
        self.handle(Event::Stop);
        self.settings.undo(&mut self.ipvs);
        self.stopped = true;
    }

    async fn finish(&mut self) {
        let heartbeat = || self.heartbeat.heartbeat(kernel::now() + 2 * SHUTDOWN_TIMEOUT);
        heartbeat();
        self.notifier.commit(&mut self.sender);
        self.probes.stop().await;
        let child_wait_time = self.config.unpack().model.into_without_servers().global.child_wait_time;
        self.notifier.finish(child_wait_time, heartbeat).await;
        self.notifier.commit(&mut self.sender);
        drop(tokio::time::timeout(SHUTDOWN_TIMEOUT, self.sender.flush()).await);
        self.dumps.finish(SHUTDOWN_TIMEOUT);
    }
}

/// Rounds a deadline up to a multiple of 50 ms, so that health checks start in batches. With thousands of checks, a
/// separate wake-up for each would cost more than the check itself.
fn round_up(at: Instant) -> Instant {
    const STEP: u64 = 50;
    let milliseconds = u64::try_from(at.since(Instant::ZERO).as_millis()).unwrap_or(u64::MAX - STEP);
    Instant::ZERO + Duration::from_millis((milliseconds / STEP + 1) * STEP)
}

fn change(action: Action) -> Option<Change> {
    match action {
        Action::Change(change) => Some(change),
        _ => None,
    }
}
