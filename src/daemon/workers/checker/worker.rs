//! The event loop of the checker process: one thread that runs the balancer and executes its actions.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use tracing::{error, warn};
use vrrpd_model::config::{GlobalDefs, Model};
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{Action, Balancer, Change, Event, Outage, Place, TableEntry};
use vrrpd_proto::bfd;
use vrrpd_proto::engine::Unserved;
use vrrpd_sys::checker::{Means, Vips};
use vrrpd_sys::kernel::{self, DeadlineTimer, Fact, FileFact, FileWatch, Ipvs, Monitor, OwnRemovals};
use vrrpd_sys::log::{LogHandle, LogSettings};
use vrrpd_sys::notify::{Alert, FifoWriters};
use vrrpd_sys::os;

use super::dumps::Dumps;
use super::namespace::{AccessError, within};
use super::probes::Looks;
use super::scripts::Scripts;
use super::settings::Surroundings;
use super::table_watch::TableWatch;
use super::traffic::TrafficWatch;
use super::transitions::{Turns, send};
use crate::cli::ProgramName;
use crate::daemon::ipc::bfd_listener::Listener;
use crate::daemon::ipc::channel::{self, Receiver, Sender};
use crate::daemon::ipc::checker::{Order, Report, Start};
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::doing::Doing;
use crate::daemon::process::other_daemon::until_gone;
use crate::daemon::process::run::run_child;
use crate::daemon::process::signals::{Signalled, Signals};
use crate::daemon::process::{heartbeat, role};

/// Interval between attempts to open IPVS.
//=> RETRY_INTERVAL
const RETRY: Duration = Duration::from_secs(10);
/// How long to wait for an orphaned checker process to empty the IPVS table and exit.
//=> ORPHAN_TIMEOUT
const ORPHAN: Duration = Duration::from_secs(5);
/// Maximum number of virtual and real servers in one status message.
//=> SERVERS_PER_MESSAGE
const PIECES: usize = 128;
/// Time at shutdown for FIFO readers, the supervisor and dumps.
//=> SHUTDOWN_TIMEOUT
const LAST_WORDS: Duration = Duration::from_secs(1);

/// Runs the checker process until it is stopped or the supervisor exits. Returns the exit status.
pub(in crate::daemon) fn run(name: ProgramName, log: &LogSettings) -> u8 {
    run_child("healthcheck process", name, log, work)
}

async fn work(log: Option<LogHandle>) -> io::Result<()> {
    let sessions = Listener::enclosed()?;
    let (mut orders, mut reports) = channel::open::<Order, Report>(role::supervisor()?)?;
    let sign = StateWriter::of(io::stdout()).doing("share memory with the supervisor")?;
    let Some(Order::Run(mut start)) = orders.next().await.doing("hear the supervisor")? else {
        return Ok(());
    };
    let mut config = start.config.unpack();
    os::apply("checker", &config.model.global.process.of_checkers());
    // Write the log file on another thread, so that a hanging disk does not stop the health checks.
    let _log_aside = log.as_ref().map(LogHandle::write_aside);
    if let Some(orphan) = start.orphan {
        until_gone(orphan, ORPHAN).await;
    }
    let mut known = None;
    let (ipvs, table) = loop {
        let has_servers = !config.pools.is_empty();
        match open(&config.model.global, start.is_first).map_err(|error| error.to_string()) {
            Ok(opened) => break opened,
            // An idle process does not need IPVS.
            Err(_) if !has_servers && config.model.global.balancing.sync_daemon.is_none() => known = None,
            Err(reason) if known == Some((reason.clone(), has_servers)) => {}
            Err(reason) => {
                if has_servers {
                    error!("virtual servers cannot be served: {reason}");
                    reports.send(&Report::CannotBalance(reason.clone()))?;
                } else {
                    error!("connections are not synchronised: {reason}");
                }
                known = Some((reason, has_servers));
            }
        }
        // Retry, because the module may be loaded later or a reload may remove the virtual servers.
        sign.alive(kernel::now() + 2 * RETRY);
        let order = async {
            reports.flush().await?;
            orders.next().await
        };
        match tokio::time::timeout(RETRY, order).await {
            Ok(Ok(Some(Order::Reload(next)))) => {
                config = next.unpack();
                start.config = next;
            }
            Ok(Ok(Some(Order::IsMaster(is_master)))) => start.is_master = is_master,
            Ok(Ok(Some(Order::Obey(orders)))) => start.orders = orders,
            Ok(Ok(Some(Order::Dump(_) | Order::Look(_) | Order::Tell(..)))) => {}
            Ok(_) => return Ok(()),
            Err(_) => {}
        }
    };
    let links = Links { reports, sessions, sign };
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
    reports: Sender<Report>,
    sessions: Listener,
    //=> heartbeat
    sign: StateWriter,
}

struct Worker {
    balancer: Balancer,
    ipvs: Ipvs,
    //=> settings
    surroundings: Surroundings,
    /// Carries the heartbeat, from which the supervisor detects a hang.
    //=> heartbeat
    sign: StateWriter,
    //=> probes
    looks: Looks,
    scripts: Scripts,
    means: Means,
    fifos: FifoWriters,
    dumps: Dumps,
    files: FileWatch,
    /// Receives the states of BFD sessions.
    sessions: Listener,
    monitor: Monitor,
    timer: DeadlineTimer,
    signals: Signals,
    reports: Sender<Report>,
    //=> transitions
    turns: Turns,
    traffic: TrafficWatch,
    table_watch: TableWatch,
    /// The rejected virtual servers as last reported to the supervisor.
    refused: Option<Unserved>,
    /// Changes were sent to the kernel since `refused` was computed.
    table_changed: bool,
    /// [`Report::QuorumReported`] has yet to be sent.
    quorum_pending: bool,
    /// Leave the IPVS table in place at shutdown (`-I`).
    leaves_table: bool,
    stopped: bool,
}

enum Wake {
    Event(Event),
    Sessions(Vec<bfd::News>),
    Order(Option<Order>),
    /// The timer has expired, or a probe has a result.
    Due,
    Fact(Fact),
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
        let Start { config: packed, is_first, quorum_pending, is_master, traces, orders, proven, .. } = start;
        let Links { mut reports, sessions, sign } = links;
        let mut surroundings = Surroundings::new(traces, is_master, is_first);
        let vips = Vips::of(&config.model, config.services());
        let WorkerConfig { model, pools, permissions, fifos } = config;
        let leaves_table = model.global.process.keep_table;
        let (monitor, facts) =
            Monitor::start(OwnRemovals::default()).await.doing("read the addresses of this host")?;
        monitor.set_receive_buffer(&model.global.balancing.netlink);
        let (files, numbers) = FileWatch::start(&model.track_files);
        surroundings.keep(&model, &mut ipvs, |report| send(&mut reports, report));
        let servers = pools.into_iter().map(|pool| pool.server.unpack());
        let mut worker = Self {
            balancer: Balancer::of(&model, servers, &table, kernel::now()),
            ipvs,
            surroundings,
            sign,
            looks: Looks::new().doing("look at real servers")?,
            scripts: Scripts::default(),
            means: Means::new(permissions.clone(), model.global.balancing.tls.clone()).with_vips(vips),
            fifos: FifoWriters::default(),
            dumps: Dumps::new(packed),
            files,
            sessions,
            monitor,
            timer: DeadlineTimer::new().doing("make a timer")?,
            signals: Signals::new().doing("receive signals")?,
            reports,
            turns: Turns::default(),
            traffic: TrafficWatch::default(),
            table_watch: TableWatch::new(kernel::now()),
            refused: None,
            table_changed: false,
            quorum_pending,
            leaves_table,
            stopped: false,
        };
        worker.traffic.follow(&model.global.snmp);
        drop(model);
        worker.scripts.set_permissions(permissions);
        worker.fifos.reopen(&fifos);
        if quorum_pending {
            worker.balancer.mark_daemon_start();
        }
        worker.balancer.proven().extend(proven);
        worker.handle(Event::Orders(orders));
        facts.into_iter().for_each(|fact| worker.see(fact));
        numbers.into_iter().for_each(|fact| worker.handle(of_file(fact)));
        worker.handle(Event::Due);
        // Instances are waiting for this result, and must not claim a virtual IP only to release it after the first retry.
        worker.balancer.confirm_rejections();
        worker.tell_that_it_runs();
        // Notifications follow in a second step, after the table is in place.
        worker.handle(Event::Due);
        os::give_memory_back();
        Ok(worker)
    }

    async fn run(&mut self, orders: &mut Receiver<Order>) -> io::Result<()> {
        while !self.stopped {
            let now = kernel::now();
            self.sign.alive(now);
            self.surroundings.settle_when_due(&mut self.ipvs);
            if self.table_watch.deadline() <= now {
                self.look_at_table(now);
            }
            self.turns.tell(&mut self.reports);
            self.tell_refusals();
            self.report_proven();
            if self.quorum_pending && !self.balancer.has_unreported_quorum() {
                self.quorum_pending = false;
                self.report(&Report::QuorumReported);
            }
            let deadlines = [
                self.balancer.deadline().map(together),
                self.looks.deadline(),
                self.surroundings.deadline(),
                Some(now + heartbeat::INTERVAL),
            ];
            self.timer.set(deadlines.into_iter().flatten().min()).doing("set the timer")?;
            match self.wake(orders).await? {
                Wake::Event(event) => self.handle(event),
                Wake::Sessions(news) => news.into_iter().for_each(|news| self.handle(Event::Bfd(news))),
                Wake::Due => {
                    self.looks
                        .found()
                        .into_iter()
                        .for_each(|(id, outcome)| self.handle(Event::Checked(id, outcome)));
                    self.handle(Event::Due);
                }
                Wake::Fact(fact) => self.see(fact),
                Wake::Order(Some(Order::Reload(config))) => {
                    self.reload(config.unpack(), &self.dumps.config().unpack());
                    self.dumps.set_config(config);
                }
                Wake::Order(Some(Order::IsMaster(is_master))) => {
                    self.surroundings.follow(is_master, &mut self.ipvs);
                }
                Wake::Order(Some(Order::Obey(orders))) => self.handle(Event::Orders(orders)),
                Wake::Order(Some(Order::Tell(number, server, real))) => {
                    self.report(&Report::Told(number, self.balancer.told_of(&server, &real)));
                }
                Wake::Order(Some(Order::Look(from))) => {
                    if from == Place::default() {
                        self.table_watch.refresh(&mut self.ipvs, &mut self.balancer);
                    }
                    self.traffic.renew(&mut self.ipvs, &mut self.balancer);
                    self.report(&Report::Servers(self.balancer.part(from, PIECES)));
                }
                Wake::Order(Some(Order::Dump(dump))) => self.dumps.write(dump, &self.balancer),
                Wake::Order(Some(Order::Leave)) => self.stopped = true,
                // A termination signal arrived, or the supervisor has exited.
                Wake::Order(None) if self.leaves_table => self.stopped = true,
                // The supervisor never sends `Run` twice.
                Wake::Order(Some(Order::Stop | Order::Run(_)) | None) => {
                    self.report_last_status();
                    self.stop();
                }
                Wake::Order(Some(Order::RemoveAll)) => {
                    let global = self.dumps.config().unpack().model.global;
                    self.handle(Event::Reload(Box::new(Model { global, ..Model::default() })));
                    self.stop();
                }
                Wake::Nothing => {}
            }
        }
        Ok(())
    }

    /// Reports the status that the shutdown traps are made from.
    fn report_last_status(&mut self) {
        let snmp = self.dumps.config().unpack().model.global.snmp;
        if snmp.checkers && snmp.traps {
            self.report(&Report::LastStatus(self.balancer.part(Place::default(), usize::MAX)));
        }
    }

    async fn wake(&mut self, orders: &mut Receiver<Order>) -> io::Result<Wake> {
        tokio::select! {
            biased;
            order = orders.next() => order.doing("hear the supervisor").map(Wake::Order),
            signalled = self.signals.next() => Ok(match signalled {
                Signalled::Terminate | Signalled::Interrupt => Wake::Order(None),
                Signalled::Dump(dump) => Wake::Order(Some(Order::Dump(dump))),
                Signalled::Hangup => Wake::Nothing,
            }),
            news = self.sessions.next() => Ok(Wake::Sessions(news)),
            result = self.timer.expired() => result.doing("wait for the timer").map(|()| Wake::Due),
            () = self.looks.next() => Ok(Wake::Due),
            fact = self.monitor.next() => fact.doing("follow addresses").map(Wake::Fact),
            fact = self.files.next() => Ok(Wake::Event(of_file(fact))),
            () = self.surroundings.disturbed() => Ok(Wake::Nothing),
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
    //=> handle_link_event
    fn see(&mut self, fact: Fact) {
        self.surroundings.handle_link_event(&fact);
        match fact {
            Fact::Address(address) => self.handle(Event::AddressHeld(address.address, true)),
            Fact::AddressGone(address) | Fact::AddressSwept(address) => {
                let is_elsewhere = self.monitor.addresses().any(|other| other.address == address.address);
                self.handle(Event::AddressHeld(address.address, is_elsewhere));
            }
            Fact::Link(_) | Fact::LinkGone(_) => {}
        }
    }

    fn reload(&mut self, config: WorkerConfig, before: &WorkerConfig) {
        // A reload of tens of thousands of real servers may take as long as a start.
        self.sign.alive(kernel::now() + heartbeat::PATIENCE_AT_START);
        let vips = Vips::of(&config.model, config.services());
        let changed = config.changed_servers(before);
        let config = if changed.is_some() { config } else { config.whole() };
        let WorkerConfig { model, permissions, fifos, .. } = config;
        self.traffic.follow(&model.global.snmp);
        self.means = Means::new(permissions.clone(), model.global.balancing.tls.clone()).with_vips(vips);
        self.scripts.set_permissions(permissions);
        self.fifos.reopen(&fifos);
        self.monitor.set_receive_buffer(&model.global.balancing.netlink);
        let (files, numbers) = FileWatch::start(&model.track_files);
        self.files = files;
        self.surroundings.keep(&model, &mut self.ipvs, |report| send(&mut self.reports, report));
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
        self.tell_that_it_runs();
        os::give_memory_back();
    }

    /// Checks whether another program has emptied the IPVS table, and repairs it.
    //=> poll_table
    fn look_at_table(&mut self, now: Instant) {
        let open_again = || {
            let config = self.dumps.config().unpack().whole();
            let (mut ipvs, table) = open(&config.model.global, false)?;
            self.surroundings.begin_again(&config.model, &mut ipvs);
            Ok((ipvs, table))
        };
        let found = self.table_watch.look(now, &self.balancer, &mut self.ipvs, open_again);
        match found {
            Ok(None) => {}
            Ok(Some(table)) => {
                self.handle(table);
                self.tell_that_it_runs();
            }
            Err(reason) => {
                error!("virtual servers are not served any more: {reason}");
                self.report(&Report::CannotBalance(reason.to_string()));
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
                Action::Check(id, probe) => self.looks.begin(id, &probe, &self.means),
                Action::Cancel(id) => self.looks.cancel(id),
                Action::Run(hook) => self.scripts.run(hook),
                Action::AwaitDownScripts => self.scripts.await_down_scripts(),
                Action::Turned(turn) => self.turns.add(turn),
                Action::Tell(line) => self.fifos.write(&line),
                Action::Mail { subject, body } => self.report(&Report::Mail(Alert { subject, body })),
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

    //=> report_applied
    fn tell_that_it_runs(&mut self) {
        self.refused = self.unserved();
        self.report(&Report::Runs(self.refused.clone()));
    }

    /// Reports a change in the set of virtual IPs that cannot be served, whose instances must be in FAULT.
    //=> report_rejections
    fn tell_refusals(&mut self) {
        if !std::mem::take(&mut self.table_changed) {
            return;
        }
        let refused = self.unserved();
        if refused != self.refused {
            self.refused = refused;
            self.report(&Report::Refused(self.refused.clone()));
        }
    }

    fn unserved(&self) -> Option<Unserved> {
        let Outage { reason, addresses } = self.balancer.outage()?;
        Some(Unserved { reason: reason.into(), addresses })
    }

    fn report_proven(&mut self) {
        let commands = self.balancer.proven().take_unreported();
        if !commands.is_empty() {
            self.report(&Report::Proven(commands));
        }
    }

    fn report(&mut self, report: &Report) {
        send(&mut self.reports, report);
    }

    fn stop(&mut self) {
        self.scripts.begin_stop();
        self.handle(Event::Stop);
        self.surroundings.put_back(&mut self.ipvs);
        self.stopped = true;
    }

    async fn finish(&mut self) {
        self.sign.alive(kernel::now() + 2 * LAST_WORDS);
        self.looks.end();
        let child_wait_time = self.dumps.config().unpack().model.global.child_wait_time;
        let scripts =
            self.scripts.finish(child_wait_time, || self.sign.alive(kernel::now() + 2 * LAST_WORDS));
        tokio::join!(scripts, self.fifos.finish(LAST_WORDS));
        drop(tokio::time::timeout(LAST_WORDS, self.reports.flush()).await);
        self.dumps.finish(LAST_WORDS);
    }
}

/// Rounds a deadline up so that checks start in batches. With thousands of checks, a wake-up for each would
/// cost more than the check.
//=> round_up
fn together(at: Instant) -> Instant {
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

fn of_file(FileFact { path, value }: FileFact) -> Event {
    Event::File { path, value }
}
