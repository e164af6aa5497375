//! The event loop of the checker process: one thread that runs the balancer and executes its actions.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use tracing::{error, warn};
use vrrpd_model::config::{GlobalDefs, Model};
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{Action, Balancer, Change, Event, Outage, StatusCursor, TableEntry};
use vrrpd_proto::bfd;
use vrrpd_proto::engine::Unserved;
use vrrpd_sys::checker::{ProbeContext, Vips};
use vrrpd_sys::kernel::{
    self, DeadlineTimer, FileUpdate, FileWatch, Ipvs, LinkChange, LinkMonitor, OwnRemovals,
};
use vrrpd_sys::log::{LogHandle, LogSettings};
use vrrpd_sys::notify::{Alert, FifoWriters};
use vrrpd_sys::os;

use super::dumps::Dumps;
use super::namespace::{AccessError, within};
use super::probes::Probes;
use super::scripts::Scripts;
use super::settings::IpvsSettings;
use super::table_watch::TableWatch;
use super::traffic::TrafficWatch;
use super::transitions::{TransitionQueue, send};
use crate::cli::ProgramName;
use crate::daemon::ipc::bfd_listener::Listener;
use crate::daemon::ipc::channel::{self, Receiver, Sender};
use crate::daemon::ipc::checker::{FromChecker, Start, ToChecker};
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::context::Context;
use crate::daemon::process::other_daemon::wait_for_exit;
use crate::daemon::process::run::run_child;
use crate::daemon::process::signals::{Signalled, Signals};
use crate::daemon::process::{heartbeat, role};
use crate::exit::Exit;

/// Interval between attempts to open IPVS.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// How long to wait for an orphaned checker process to empty the IPVS table and exit.
const ORPHAN_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of virtual and real servers in one status message.
const SERVERS_PER_MESSAGE: usize = 128;
/// How long a shutdown waits for FIFO readers, the supervisor and dumps in progress.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs the checker process until it is stopped or the supervisor exits. Returns the exit status.
pub(in crate::daemon) fn run(name: ProgramName, log: &LogSettings) -> Exit {
    run_child("healthcheck process", name, log, work)
}

async fn work(log: Option<LogHandle>) -> io::Result<()> {
    let sessions = Listener::from_stdin()?;
    let (mut orders, mut reports) = channel::open::<ToChecker, FromChecker>(role::supervisor()?)?;
    let sign = StateWriter::map(io::stdout()).context("share memory with the supervisor")?;
    let Some(ToChecker::Run(mut start)) = orders.next().await.context("hear the supervisor")? else {
        return Ok(());
    };
    let mut config = start.config.unpack();
    os::apply_scheduling("checker", &config.model.global().process.of_checkers());
    // Write the log file on another thread, so that a hanging disk does not stop the health checks.
    let _log_aside = log.as_ref().map(LogHandle::spawn_file_thread);
    if let Some(orphan) = start.orphan {
        wait_for_exit(orphan, ORPHAN_TIMEOUT).await;
    }
    let mut known = None;
    let (ipvs, table) = loop {
        let has_servers = !config.virtual_servers.is_empty();
        match open(config.model.global(), start.is_first).map_err(|error| error.to_string()) {
            Ok(opened) => break opened,
            // An idle process does not need IPVS.
            Err(_) if !has_servers && config.model.global().balancing.sync_daemon.is_none() => known = None,
            Err(reason) if known == Some((reason.clone(), has_servers)) => {}
            Err(reason) => {
                if has_servers {
                    error!("virtual servers cannot be served: {reason}");
                    reports.send(&FromChecker::CannotBalance(reason.clone()))?;
                } else {
                    error!("connections are not synchronised: {reason}");
                }
                known = Some((reason, has_servers));
            }
        }
        // Retry, because the module may be loaded later or a reload may remove the virtual servers.
        sign.heartbeat(kernel::now() + 2 * RETRY_INTERVAL);
        let order = async {
            reports.flush().await?;
            orders.next().await
        };
        match tokio::time::timeout(RETRY_INTERVAL, order).await {
            Ok(Ok(Some(ToChecker::Reload(next)))) => {
                config = next.unpack();
                start.config = next;
            }
            Ok(Ok(Some(ToChecker::IsMaster(is_master)))) => start.is_master = is_master,
            Ok(Ok(Some(ToChecker::SetOverrides(orders)))) => start.overrides = orders,
            Ok(Ok(Some(
                ToChecker::Dump(_) | ToChecker::QueryServers(_) | ToChecker::QueryRealServer(..),
            ))) => {}
            Ok(_) => return Ok(()),
            Err(_) => {}
        }
    };
    let links = Links { reports, sessions, heartbeat: sign };
    let mut worker = Worker::start(start, config, ipvs, table, links).await?;
    worker.run(&mut orders).await?;
    worker.finish().await;
    Ok(())
}

/// Opens IPVS and reads its table. The daemon's first checker process applies `lvs_flush` first.
fn open(global: &GlobalDefs, is_first: bool) -> Result<(Ipvs, Vec<TableEntry>), AccessError> {
    let flushes = is_first && global.balancing.flush_at_start;
    within(global.place.net_namespace_ipvs.as_deref(), move || {
        let mut ipvs = Ipvs::open()?;
        if flushes {
            ipvs.perform(&[Change::Flush])
                .iter()
                .filter_map(|done| done.as_ref().err())
                .for_each(|why| error!("{why}"));
        }
        let table = ipvs.table()?;
        Ok((ipvs, table))
    })
}

/// The connections of the checker process to the other processes.
struct Links {
    reports: Sender<FromChecker>,
    sessions: Listener,
    heartbeat: StateWriter,
}

struct Worker {
    balancer: Balancer,
    ipvs: Ipvs,
    settings: IpvsSettings,
    /// The shared memory for this process's heartbeat, from which the supervisor detects a hang.
    heartbeat: StateWriter,
    probes: Probes,
    scripts: Scripts,
    means: ProbeContext,
    fifos: FifoWriters,
    dumps: Dumps,
    files: FileWatch,
    /// Receives the states of BFD sessions.
    sessions: Listener,
    monitor: LinkMonitor,
    timer: DeadlineTimer,
    signals: Signals,
    reports: Sender<FromChecker>,
    transitions: TransitionQueue,
    traffic: TrafficWatch,
    table_watch: TableWatch,
    /// The rejected virtual servers as last reported to the supervisor.
    refused: Option<Unserved>,
    /// Changes were sent to the kernel since `refused` was computed.
    table_changed: bool,
    /// [`FromChecker::QuorumReported`] has yet to be sent.
    quorum_pending: bool,
    /// Leave the IPVS table in place at shutdown (`-I`).
    leaves_table: bool,
    stopped: bool,
}

enum Wake {
    Event(Event),
    Sessions(Vec<bfd::SessionUpdate>),
    Order(Option<ToChecker>),
    /// The timer has expired, or a probe has a result.
    Due,
    Fact(LinkChange),
    Nothing,
}

impl Worker {
    /// Starts balancing. `config` is the unpacked `start.config`, and `table` the current IPVS table.
    async fn start(
        start: Start,
        config: WorkerConfig,
        mut ipvs: Ipvs,
        table: Vec<TableEntry>,
        links: Links,
    ) -> io::Result<Self> {
        let Start {
            config: packed,
            is_first,
            quorum_pending,
            is_master,
            undo_log: traces,
            overrides: orders,
            proven,
            ..
        } = start;
        let Links { mut reports, sessions, heartbeat: sign } = links;
        let mut surroundings = IpvsSettings::new(traces, is_master, is_first);
        let vips = Vips::of(config.model.without_servers(), config.services());
        let WorkerConfig { model, virtual_servers: pools, permissions, fifos } = config;
        let model = model.into_without_servers();
        let leaves_table = model.global.process.keep_table;
        let (monitor, facts) =
            LinkMonitor::start(OwnRemovals::default()).await.context("read the addresses of this host")?;
        monitor.set_receive_buffer(&model.global.balancing.netlink);
        let (files, numbers) = FileWatch::start(&model.track_files);
        surroundings.configure(&model, &mut ipvs, |report| send(&mut reports, report));
        let servers = pools.into_iter().map(|pool| pool.server.unpack());
        let mut worker = Self {
            balancer: Balancer::with_servers(&model, servers, &table, kernel::now()),
            ipvs,
            settings: surroundings,
            heartbeat: sign,
            probes: Probes::new().context("look at real servers")?,
            scripts: Scripts::default(),
            means: ProbeContext::new(permissions.clone(), model.global.balancing.tls.clone()).with_vips(vips),
            fifos: FifoWriters::default(),
            dumps: Dumps::new(packed),
            files,
            sessions,
            monitor,
            timer: DeadlineTimer::new().context("make a timer")?,
            signals: Signals::new().context("receive signals")?,
            reports,
            transitions: TransitionQueue::default(),
            traffic: TrafficWatch::default(),
            table_watch: TableWatch::new(kernel::now()),
            refused: None,
            table_changed: false,
            quorum_pending,
            leaves_table,
            stopped: false,
        };
        worker.traffic.configure(&model.global.snmp);
        drop(model);
        worker.scripts.set_permissions(permissions);
        worker.fifos.reopen(&fifos);
        if quorum_pending {
            worker.balancer.mark_daemon_start();
        }
        worker.balancer.proven().extend(proven);
        worker.handle(Event::Overrides(orders));
        facts.into_iter().for_each(|fact| worker.handle_link_event(fact));
        numbers.into_iter().for_each(|fact| worker.handle(of_file(fact)));
        worker.handle(Event::Due);
        // Instances are waiting for this result, and must not claim a virtual IP only to release it after the first retry.
        worker.balancer.confirm_rejections();
        worker.report_applied();
        // Notifications follow in a second step, after the table is in place.
        worker.handle(Event::Due);
        os::trim_heap();
        Ok(worker)
    }

    async fn run(&mut self, orders: &mut Receiver<ToChecker>) -> io::Result<()> {
        while !self.stopped {
            let now = kernel::now();
            self.heartbeat.heartbeat(now);
            self.settings.reconcile_if_due(&mut self.ipvs);
            if self.table_watch.deadline() <= now {
                self.poll_table(now);
            }
            self.transitions.send(&mut self.reports);
            self.report_rejections();
            self.report_proven();
            if self.quorum_pending && !self.balancer.has_unreported_quorum() {
                self.quorum_pending = false;
                self.report(&FromChecker::QuorumReported);
            }
            let deadlines = [
                self.balancer.deadline().map(round_up),
                self.probes.deadline(),
                self.settings.deadline(),
                Some(now + heartbeat::INTERVAL),
            ];
            self.timer.set(deadlines.into_iter().flatten().min()).context("set the timer")?;
            match self.wake(orders).await? {
                Wake::Event(event) => self.handle(event),
                Wake::Sessions(news) => news.into_iter().for_each(|news| self.handle(Event::Bfd(news))),
                Wake::Due => {
                    self.probes
                        .found()
                        .into_iter()
                        .for_each(|(id, outcome)| self.handle(Event::Checked(id, outcome)));
                    self.handle(Event::Due);
                }
                Wake::Fact(fact) => self.handle_link_event(fact),
                Wake::Order(Some(ToChecker::Reload(config))) => {
                    self.reload(config.unpack(), &self.dumps.config().unpack());
                    self.dumps.set_config(config);
                }
                Wake::Order(Some(ToChecker::IsMaster(is_master))) => {
                    self.settings.set_master(is_master, &mut self.ipvs);
                }
                Wake::Order(Some(ToChecker::SetOverrides(orders))) => self.handle(Event::Overrides(orders)),
                Wake::Order(Some(ToChecker::QueryRealServer(number, server, real))) => {
                    self.report(&FromChecker::RealServer(
                        number,
                        self.balancer.describe_real_server(&server, &real),
                    ));
                }
                Wake::Order(Some(ToChecker::QueryServers(from))) => {
                    if from == StatusCursor::default() {
                        self.table_watch.refresh(&mut self.ipvs, &mut self.balancer);
                    }
                    self.traffic.refresh(&mut self.ipvs, &mut self.balancer);
                    self.report(&FromChecker::Servers(self.balancer.status_page(from, SERVERS_PER_MESSAGE)));
                }
                Wake::Order(Some(ToChecker::Dump(dump))) => self.dumps.write(dump, &self.balancer),
                Wake::Order(Some(ToChecker::Leave)) => self.stopped = true,
                // A termination signal arrived, or the supervisor has exited.
                Wake::Order(None) if self.leaves_table => self.stopped = true,
                // The supervisor never sends `Run` twice.
                Wake::Order(Some(ToChecker::Stop | ToChecker::Run(_)) | None) => {
                    self.report_last_status();
                    self.stop();
                }
                Wake::Order(Some(ToChecker::RemoveAll)) => {
                    let global = self.dumps.config().unpack().model.into_without_servers().global;
                    self.handle(Event::Reload(Box::new(Model { global, ..Model::default() })));
                    self.stop();
                }
                Wake::Nothing => {}
            }
        }
        Ok(())
    }

    /// Sends the supervisor the final status of the virtual servers, for the SNMP traps at shutdown.
    fn report_last_status(&mut self) {
        let snmp = self.dumps.config().unpack().model.into_without_servers().global.snmp;
        if snmp.checkers && snmp.traps {
            self.report(&FromChecker::LastStatus(
                self.balancer.status_page(StatusCursor::default(), usize::MAX),
            ));
        }
    }

    async fn wake(&mut self, orders: &mut Receiver<ToChecker>) -> io::Result<Wake> {
        tokio::select! {
            biased;
            order = orders.next() => order.context("hear the supervisor").map(Wake::Order),
            signalled = self.signals.next() => Ok(match signalled {
                Signalled::Terminate | Signalled::Interrupt => Wake::Order(None),
                Signalled::Dump(dump) => Wake::Order(Some(ToChecker::Dump(dump))),
                Signalled::Hangup => Wake::Nothing,
            }),
            news = self.sessions.next() => Ok(Wake::Sessions(news)),
            result = self.timer.expired() => result.context("wait for the timer").map(|()| Wake::Due),
            () = self.probes.next() => Ok(Wake::Due),
            fact = self.monitor.next() => fact.context("follow addresses").map(Wake::Fact),
            fact = self.files.next() => Ok(Wake::Event(of_file(fact))),
            () = self.settings.marks_removed() => Ok(Wake::Nothing),
            () = self.scripts.next() => Ok(Wake::Nothing),
            () = self.fifos.writable() => {
                self.fifos.flush();
                Ok(Wake::Nothing)
            }
            // If the supervisor has exited, the receiver reports that.
            _ = self.reports.flush(), if self.reports.is_waiting() => Ok(Wake::Nothing),
        }
    }

    /// Handles a link or address event, which matters to `ha_suspend` and `lvs_sync_daemon`.
    fn handle_link_event(&mut self, fact: LinkChange) {
        self.settings.handle_link_event(&fact);
        match fact {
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
        let vips = Vips::of(config.model.without_servers(), config.services());
        let changed = config.changed_servers(before);
        let (permissions, fifos) = (config.permissions.clone(), config.fifos.clone());
        let model = if changed.is_some() { config.model.into_without_servers() } else { config.into_model() };
        self.traffic.configure(&model.global.snmp);
        self.means =
            ProbeContext::new(permissions.clone(), model.global.balancing.tls.clone()).with_vips(vips);
        self.scripts.set_permissions(permissions);
        self.fifos.reopen(&fifos);
        self.monitor.set_receive_buffer(&model.global.balancing.netlink);
        let (files, numbers) = FileWatch::start(&model.track_files);
        self.files = files;
        self.settings.configure(&model, &mut self.ipvs, |report| send(&mut self.reports, report));
        // Before the reload, so that no real server gets traffic that a tracked file forbids.
        numbers.into_iter().for_each(|fact| self.handle(of_file(fact)));
        let model = Box::new(model);
        self.handle(match changed {
            Some(servers) => Event::ReloadSome(model, servers),
            None => Event::Reload(model),
        });
        match self.ipvs.table() {
            Ok(table) => self.handle(Event::Reconcile(table)),
            Err(error) => warn!("Cannot read the IPVS table to compare it with the configuration: {error}"),
        }
        self.report_applied();
        os::trim_heap();
    }

    /// Checks whether another program has emptied the IPVS table, and repairs it.
    fn poll_table(&mut self, now: Instant) {
        let open_again = || {
            let model = self.dumps.config().unpack().into_model();
            let (mut ipvs, table) = open(&model.global, false)?;
            self.settings.restore_after_module_reload(&model, &mut ipvs);
            Ok((ipvs, table))
        };
        let found = self.table_watch.poll(now, &self.balancer, &mut self.ipvs, open_again);
        match found {
            Ok(None) => {}
            Ok(Some(table)) => {
                self.handle(table);
                self.report_applied();
            }
            Err(reason) => {
                error!("virtual servers are not served any more: {reason}");
                self.report(&FromChecker::CannotBalance(reason.to_string()));
            }
        }
    }

    fn handle(&mut self, event: Event) {
        let (mut orders, mut events) = (Vec::new(), VecDeque::from([event]));
        while let Some(event) = events.pop_front() {
            self.balancer.handle(kernel::now(), event, &mut orders);
            events.extend(self.perform(std::mem::take(&mut orders)));
        }
    }

    /// Executes the actions in order, and sends consecutive table changes to the kernel as one batch. Returns
    /// an event for each change that the kernel rejected.
    fn perform(&mut self, orders: Vec<Action>) -> Vec<Event> {
        if orders.iter().all(|order| matches!(order, Action::Change(_))) {
            // Reuse the allocation: there may be tens of thousands of changes.
            return self.change(orders.into_iter().filter_map(change).collect());
        }
        let (mut changes, mut refused) = (Vec::new(), Vec::new());
        for order in orders {
            if let Action::Change(change) = order {
                changes.push(change);
                continue;
            }
            refused.extend(self.change(std::mem::take(&mut changes)));
            match order {
                Action::Change(_) => {}
                Action::Check(id, probe) => self.probes.start(id, &probe, &self.means),
                Action::Cancel(id) => self.probes.cancel(id),
                Action::Run(hook) => self.scripts.run(hook),
                Action::AwaitDownScripts => self.scripts.await_down_scripts(),
                Action::Transition(turn) => self.transitions.add(turn),
                Action::FifoLine(line) => self.fifos.write(&line),
                Action::Mail { subject, body } => self.report(&FromChecker::Mail(Alert { subject, body })),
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
        let refused = changes.into_iter().zip(results).filter_map(|(change, result)| {
            let error = result.err()?;
            Some(Event::Refused(change, error.to_string()))
        });
        refused.collect()
    }

    fn report_applied(&mut self) {
        self.refused = self.unserved();
        self.report(&FromChecker::Applied(self.refused.clone()));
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
            self.report(&FromChecker::Refused(self.refused.clone()));
        }
    }

    fn unserved(&self) -> Option<Unserved> {
        let Outage { reason, addresses } = self.balancer.outage()?;
        Some(Unserved { reason: reason.into(), addresses })
    }

    fn report_proven(&mut self) {
        let commands = self.balancer.proven().take_unreported();
        if !commands.is_empty() {
            self.report(&FromChecker::Proven(commands));
        }
    }

    fn report(&mut self, report: &FromChecker) {
        send(&mut self.reports, report);
    }

    fn stop(&mut self) {
        self.scripts.begin_stop();
        self.handle(Event::Stop);
        self.settings.undo(&mut self.ipvs);
        self.stopped = true;
    }

    async fn finish(&mut self) {
        self.heartbeat.heartbeat(kernel::now() + 2 * SHUTDOWN_TIMEOUT);
        self.probes.abort_all();
        let child_wait_time =
            self.dumps.config().unpack().model.into_without_servers().global.child_wait_time;
        let scripts = self
            .scripts
            .finish(child_wait_time, || self.heartbeat.heartbeat(kernel::now() + 2 * SHUTDOWN_TIMEOUT));
        tokio::join!(scripts, self.fifos.finish(SHUTDOWN_TIMEOUT));
        drop(tokio::time::timeout(SHUTDOWN_TIMEOUT, self.reports.flush()).await);
        self.dumps.finish(SHUTDOWN_TIMEOUT);
    }
}

/// Rounds a deadline up so that checks start in batches. With thousands of checks, a wake-up for each would
/// cost more than the check.
fn round_up(at: Instant) -> Instant {
    const STEP: u64 = 50;
    let milliseconds = u64::try_from(at.since(Instant::ZERO).as_millis()).unwrap_or(u64::MAX - STEP);
    Instant::ZERO + Duration::from_millis((milliseconds / STEP + 1) * STEP)
}

fn change(order: Action) -> Option<Change> {
    match order {
        Action::Change(change) => Some(change),
        _ => None,
    }
}

fn of_file(FileUpdate { path, value }: FileUpdate) -> Event {
    Event::File { path, value }
}
