//! The event loop of the VRRP process, with its startup, reload and shutdown.

use std::collections::VecDeque;
use std::io;
use std::os::fd::OwnedFd;
use std::task::Poll;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tracing::{debug, error, trace, warn};
use vrrpd_control::Identity;
use vrrpd_model::config::{OwnInterface, VrrpTakeover};
use vrrpd_model::units::Instant;
use vrrpd_proto::bfd;
use vrrpd_proto::drain::DrainEvent;
use vrrpd_proto::engine::{DefaultRoute, Engine, Event, stray_vips};
use vrrpd_proto::tickle::ConnectionList;
use vrrpd_sys::kernel::{self, Addresses, HangTimer, LinkChange, LinkMonitor, OwnRemovals, VrrpSockets};
use vrrpd_sys::log::{DeferredLog, LogHandle, LogSettings, LogThread};
use vrrpd_sys::notify::NotifyRunner;
use vrrpd_sys::script::release_units;
use vrrpd_sys::{os, process_settings, resident_code};

use super::client_probes::{CheckedRun, ClientProbes};
use super::connection_lister::ConnectionLister;
use super::default_routes::DefaultRouteMonitor;
use super::driver::{Driver, Turn};
use super::executor::{self, Executor, Outcome};
use super::probe_results::{ProbeResults, ResultBatch};
use super::reload::{self, Reloader, Unpacked};
use super::reporter::Reporter;
use super::rollback::Rollback;
use super::saved_state::{Kept, SavedState};
use super::tap::MasterTap;
use super::tickler::Tickler;
use super::watches::Watches;
use crate::cli::ProgramName;
use crate::daemon::ipc::bfd_listener::Listener;
use crate::daemon::ipc::channel::{self, Receiver, Sender};
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::ipc::vrrp::{FromVrrp, NodeAlertUpdate, Start, ToVrrp, WorkerConfig};
use crate::daemon::process::context::Context;
use crate::daemon::process::run::run_child;
use crate::daemon::process::signals::{self, Signalled, Signals};
use crate::daemon::subprocess::role;
use crate::dump::{Dump, DumpWriter};
use crate::exit::Exit;

/// Time spent on queued address and route changes before packets and timers are handled again.
const BACKLOG_BUDGET: Duration = Duration::from_millis(2);
/// How long a VRRP process that is being replaced waits for its log file. It sends no advert meanwhile.
const RETIREMENT_FLUSH_TIMEOUT: Duration = Duration::from_millis(20);
/// How long the end of a reload waits for its log lines to be written. It is less than the shortest advert interval.
const RELOAD_FLUSH_TIMEOUT: Duration = Duration::from_millis(4);
/// Time spent on link and address events before packets and timers are handled again.
const NETLINK_BUDGET: Duration = Duration::from_millis(1);
/// Time spent on captured adverts before packets and timers are handled again.
const TAP_BUDGET: Duration = Duration::from_micros(500);
/// How long a shutdown waits for a dump that is being written.
const DUMP_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a shutdown waits for the supervisor to read the last messages.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a termination signal waits for [`ToVrrp::Stop`] if there are BFD sessions.
const SIGNAL_DELAY: Duration = Duration::from_secs(1);
/// Number of actions after which free heap memory is returned to the kernel. When thousands of instances change state,
/// their queued jobs, log lines and reports briefly take megabytes.
const ACTIONS_PER_TRIM: usize = 2048;

/// Runs the VRRP process until it is stopped or the supervisor exits. Returns the exit status.
pub(crate) fn run(name: ProgramName, log: &LogSettings) -> Exit {
    run_child("VRRP process", name, log, |handle| work(handle.map(LogHandle::defer), log.file.is_some()))
}

async fn work(log: Option<DeferredLog>, has_log_file: bool) -> io::Result<()> {
    let mut descriptors = os::receive_descriptors(io::stdin())?;
    // A fourth descriptor is passed only during an upgrade.
    let rollback = if descriptors.len() > 3 { descriptors.pop().map(Rollback::new) } else { None };
    let [sessions, probes, hang_timer]: [OwnedFd; 3] =
        descriptors.try_into().map_err(|_| io::ErrorKind::InvalidData)?;
    let (sessions, hang_timer) = (Listener::new(sessions)?, HangTimer::new(hang_timer));
    let probes = ProbeResults::new(probes)?;
    let socket = role::supervisor()?;
    let mut error_socket = socket.try_clone()?;
    let (mut receiver, sender) = channel::open::<ToVrrp, FromVrrp>(socket)?;
    let Some(ToVrrp::Run(mut start)) =
        receiver.next().await.context("receive a message from the supervisor")?
    else {
        return Err(supervisor_exited());
    };
    start.privileges = start.privileges.with_output_files(has_log_file);
    let mut worker =
        Worker::start(start, sender, log, sessions, probes, hang_timer).await.inspect_err(|error| {
            // Nothing else has been sent yet. The write fails only if the supervisor has exited.
            drop(channel::write(&mut error_socket, &FromVrrp::StartFailed(error.to_string())));
        })?;
    worker.rollback = rollback;
    worker.run(&mut receiver).await?;
    worker.finish().await;
    Ok(())
}

fn supervisor_exited() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the supervisor has exited")
}

/// Connects the engine to its event sources and to the executor of its actions.
struct Worker {
    driver: Driver,
    executor: Executor,
    saved: SavedState,
    reporter: Reporter,
    reloader: Reloader,
    monitor: LinkMonitor,
    watches: Watches,
    default_routes: DefaultRouteMonitor,
    tap: MasterTap,
    /// Receives the states of BFD sessions.
    sessions: Listener,
    probes: ProbeResults,
    client_probes: ClientProbes,
    lister: ConnectionLister,
    tickler: Tickler,
    signals: Signals,
    dumps: DumpWriter,
    /// The connection to the rollback process, until the supervisor confirms an upgrade.
    rollback: Option<Rollback>,
    /// The supervisor has exited.
    is_orphaned: bool,
    /// The supervisor has sent [`ToVrrp::Retire`].
    is_retiring: bool,
    /// The last [`FromVrrp::UnsavedScripts`].
    has_unsaved_scripts: bool,
    /// The last [`FromVrrp::EtcdFallback`].
    needs_etcd_fallback: bool,
    /// When a termination signal takes effect, and its name.
    delayed_stop: Option<(Instant, &'static str)>,
    /// Whether log messages from the startup or an earlier event loop iteration are still waiting to be written.
    has_log_backlog: bool,
    /// The threads that write the log to files. They end after `driver`, so that the last messages are written.
    log_thread: Option<LogThread>,
    /// Number of actions that the executor has received since free heap memory was last returned to the kernel.
    untrimmed_actions: usize,
}

/// What ended a wait of the event loop.
enum Wake {
    /// No event needs handling; the event loop only has to run another iteration.
    Turn,
    Event(Event<'static>),
    Link(LinkChange),
    DefaultRoutes(Vec<DefaultRoute>),
    /// The advert tap has captured a packet.
    Tapped,
    Sessions(Vec<bfd::SessionUpdate>),
    Probed(ResultBatch),
    ClientRuns(Vec<CheckedRun>),
    Listed(ConnectionList),
    /// A message from the supervisor; `None` if it has exited.
    Message(Option<ToVrrp>),
    /// A new configuration; `None` if its files could not be opened in time.
    Unpacked(Option<Box<Unpacked>>),
    Signal(Signalled),
    Executor(Outcome),
}

impl Worker {
    /// Returns the worker in a box, because each future that it passes through would otherwise hold a copy of it.
    async fn start(
        start: Start,
        sender: Sender<FromVrrp>,
        log: Option<DeferredLog>,
        sessions: Listener,
        probes: ProbeResults,
        hang_timer: HangTimer,
    ) -> io::Result<Box<Self>> {
        let (mut config, fingerprints) = start.config.unpack_after(&Default::default());
        // The serialized configuration must be freed before the heap is trimmed.
        drop(start.config);
        config.model.without_servers_mut().trust(&start.proven);
        // Before `vrrp_no_swap` is applied, whose locks a failure would remove. `vrrpd doctor` reports the failure.
        if let Err(error) = resident_code::lock() {
            trace!("the code of the VRRP process is not locked in memory: {error}");
        }
        process_settings::apply_scheduling("vrrp", &config.model.global().process.of_worker());
        process_settings::shorten_time_slice();
        start.privileges.apply();
        let reloader = Reloader::new(fingerprints);
        let log_thread = log.as_ref().map(DeferredLog::spawn_threads);
        let fifos = reload::open_fifos(&config);
        let WorkerConfig { model, virtual_servers, permissions, fifos: _, confinement } = config;
        let model = model.into_without_servers();
        let own_removals = OwnRemovals::default();
        let (monitor, links) =
            LinkMonitor::start(own_removals.clone()).await.context("read this host's interfaces")?;
        monitor.set_receive_buffer(&model.global.netlink);
        let states = StateWriter::map(io::stdout()).context("share memory with the supervisor")?;
        let saved = SavedState::new(states.with_hang_timer(hang_timer), start.takeover_file);
        let mut addresses = Addresses::new(own_removals).context("open a netlink socket for addresses")?;
        addresses.check_permission().context("change addresses, which requires CAP_NET_ADMIN")?;
        let sockets = VrrpSockets::new().context("open a socket for adverts, which requires CAP_NET_RAW")?;
        let executor = Executor::new(addresses, start.settings, &model, permissions, fifos, confinement)?;
        let (watches, tracked) = Watches::start(&model);
        let mut engine = Engine::new(model, kernel::now());
        engine.set_virtual_services(virtual_servers);
        let mut worker = Box::new(Self {
            driver: Driver::new(engine, sockets, log)?,
            executor,
            saved,
            reporter: Reporter::new(sender),
            reloader,
            monitor,
            watches,
            default_routes: DefaultRouteMonitor::start(),
            tap: MasterTap::default(),
            sessions,
            probes,
            client_probes: ClientProbes::default(),
            lister: ConnectionLister::default(),
            tickler: Tickler::default(),
            signals: Signals::new().context("install signal handlers")?,
            dumps: DumpWriter::default(),
            rollback: None,
            is_orphaned: false,
            is_retiring: false,
            has_unsaved_scripts: false,
            needs_etcd_fallback: false,
            delayed_stop: None,
            has_log_backlog: true,
            log_thread,
            untrimmed_actions: 0,
        });
        let engine = worker.driver.engine();
        worker.probes.configure(engine);
        worker.client_probes.configure(kernel::now(), engine);
        worker.reporter.set_identities(engine, Identity::of_all(&engine.model().instances));
        for change in links {
            worker.handle_link_event(change);
        }
        worker.lister.configure(kernel::now(), worker.driver.engine());
        let interfaces = worker.driver.engine().model().own_interfaces();
        let rules = worker.executor.firewall().guard_all(&interfaces);
        // A previous process's firewall table must stay until the rules for the resumed VIPs are queued as well.
        if start.resume_states.is_empty() {
            let installed = worker.executor.firewall().wait_for(rules);
            let installed = tokio::time::timeout(reload::FIREWALL_TIMEOUT, installed).await;
            installed.unwrap_or(Ok(())).context("set up the firewall")?;
        }
        worker.create_interfaces(&interfaces);
        worker.handle_all(tracked);
        worker.check_clocks();
        worker.handle(Event::Ipvs(start.balanced));
        let Start { resume_states: instances, admin_states, unmanaged, is_stopping, .. } = start;
        worker.resume(Kept { instances, admin_states, unmanaged, is_stopping });
        worker.enable_flood_filter();
        if !worker.driver.engine().model().global.process.without_vrrp {
            worker.executor.sweep_firewall();
        }
        worker.reporter.queue(FromVrrp::Ready);
        os::trim_heap();
        Ok(worker)
    }

    /// Starts the engine where the previous VRRP process has left off.
    fn resume(&mut self, kept: Kept) {
        if !kept.instances.is_empty() {
            self.client_probes.resume(kernel::now());
        }
        let resume = self.saved.resume(self.driver.engine(), kept, &mut self.executor);
        self.handle_all(self.saved.resume_sessions());
        if !resume.drains.is_empty() {
            self.report_client_probes();
        }
        self.handle(Event::Start(&resume));
        // An upgrade may have removed the keyword from the configuration.
        if self.driver.engine().model().global.has_drain_connections || !resume.instances.is_empty() {
            self.executor.sweep_drains();
        }
        if resume.is_stopping {
            self.abort_drains();
        }
        self.executor.update_repeatable_scripts(self.driver.engine());
    }

    async fn run(&mut self, receiver: &mut Receiver<ToVrrp>) -> io::Result<()> {
        while !self.driver.engine().is_finished() {
            let wake = self.wait(receiver).await?;
            self.perform();
            // A MASTER that was suspended may have been replaced, and must not send an advert because of what woke it.
            self.check_clocks();
            // After SIGCONT, epoll returns no events, so another source can end the wait before the queued adverts are noticed.
            if self.driver.end_wait(kernel::now()) {
                self.handle_packets_and_timers();
            }
            self.handle_wake(wake)?;
            if let Some((_, signal)) = self.delayed_stop.filter(|(at, _)| *at <= kernel::now()) {
                self.stop(signal);
            }
            let firewall = self.executor.firewall();
            if let Some(unpacked) = self.reloader.take_ready(|rules| firewall.is_applied(rules))
                && !self.driver.engine().is_stopping()
            {
                self.reload(unpacked);
            }
            self.turn();
        }
        Ok(())
    }

    /// Waits for an event other than an advert, such as a message, a link change or a script result. Adverts
    /// are sent and received in the meantime.
    async fn wait(&mut self, receiver: &mut Receiver<ToVrrp>) -> io::Result<Wake> {
        let is_busy = self.has_log_backlog
            || self.executor.has_work()
            || self.driver.engine().is_reloading()
            || self.is_reload_complete();
        let deadline = Instant::earliest(&[
            self.executor.deadline(),
            self.reloader.deadline(),
            self.tap.deadline(),
            self.client_probes.deadline(),
            self.lister.deadline(),
            self.tickler.deadline(),
            self.delayed_stop.map(|(at, _)| at),
        ]);
        let event = async {
            // Sources that can produce thousands of events come after those that must not wait for them.
            tokio::select! {
                biased;
                message = receiver.next(), if !self.is_orphaned => {
                    message.context("receive a message from the supervisor").map(Wake::Message)
                }
                states = self.sessions.next() => Ok(Wake::Sessions(states)),
                config = self.reloader.unpacked() => Ok(Wake::Unpacked(config.map(Box::new))),
                change = self.monitor.next() => change.context("monitor interfaces and addresses").map(Wake::Link),
                outcome = self.executor.next() => outcome.map(Wake::Executor),
                event = self.watches.next() => Ok(Wake::Event(event)),
                signal = self.signals.next() => Ok(Wake::Signal(signal)),
                results = self.probes.next() => Ok(Wake::Probed(results)),
                runs = self.client_probes.next_runs() => Ok(Wake::ClientRuns(runs)),
                list = self.lister.next() => Ok(list.map_or(Wake::Turn, Wake::Listed)),
                () = self.tickler.finish_step() => Ok(Wake::Turn),
                routes = self.default_routes.next() => Ok(Wake::DefaultRoutes(routes)),
                () = self.tap.readable() => Ok(Wake::Tapped),
                () = self.reporter.flush(), if self.reporter.is_blocked() => Ok(Wake::Turn),
            }
        };
        // Polling all these sources costs more than an advert. `FuturesUnordered` polls them only after one has woken it.
        let mut event = FuturesUnordered::from_iter([event]);
        // Let the runtime poll for I/O and run its tasks, so that neither a flood nor a long backlog hides an event.
        tokio::task::yield_now().await;
        match std::future::poll_fn(|context| Poll::Ready(event.poll_next_unpin(context))).await {
            Poll::Ready(Some(wake)) => wake,
            _ if is_busy => Ok(Wake::Turn),
            // After a stall, the queued adverts are handled before any event.
            _ => tokio::select! {
                biased;
                result = self.driver.exchange_adverts(self.saved.states(), deadline) => result.map(|()| Wake::Turn),
                Some(wake) = event.next() => wake,
            },
        }
    }

    fn handle_wake(&mut self, wake: Wake) -> io::Result<()> {
        match wake {
            Wake::Turn | Wake::Executor(Outcome::Handled) => {}
            Wake::Executor(Outcome::Event(claim @ Event::Claimed(..))) => {
                // A new master advertises before it announces the VIPs, but the two arrive on different sockets.
                self.handle_packets_and_timers();
                self.handle(claim);
            }
            Wake::Event(event) | Wake::Executor(Outcome::Event(event)) => self.handle(event),
            Wake::Link(change) => self.handle_link_events(change),
            Wake::DefaultRoutes(routes) => self.default_routes.record(self.driver.engine(), routes),
            Wake::Tapped => self.handle_tapped(),
            Wake::ClientRuns(runs) => {
                self.client_probes.record_runs(kernel::now(), self.driver.engine(), runs)
            }
            Wake::Listed(list) => self.reporter.queue(FromVrrp::Connections(list)),
            Wake::Probed(results) => self.handle_probe_results(results),
            Wake::Sessions(sessions) => {
                for session in sessions {
                    self.saved.states().record_session(&session.name, session.up);
                    self.handle(Event::Bfd(session));
                }
            }
            Wake::Message(Some(message)) => self.handle_message(message),
            Wake::Message(None) if self.rollback.as_ref().is_some_and(Rollback::is_waiting) => {
                return Err(supervisor_exited());
            }
            Wake::Message(None) => {
                self.is_orphaned = true;
                self.abort_drains();
                self.stop("the supervisor has exited");
            }
            Wake::Unpacked(Some(unpacked)) => {
                let firewall = self.executor.firewall();
                let rules = firewall.guard_all(&unpacked.config.model.without_servers().own_interfaces());
                firewall.begin();
                self.reloader.stage(*unpacked, rules);
            }
            Wake::Unpacked(None) => {
                let reason = "a tracked file or notify FIFO cannot be opened, because its file system does not respond";
                self.reporter.queue(FromVrrp::ReloadFailed(reason.to_owned()));
            }
            Wake::Signal(Signalled::Terminate) => self.stop_on_signal("SIGTERM"),
            Wake::Signal(Signalled::Interrupt) => self.stop_on_signal("SIGINT"),
            Wake::Signal(Signalled::Hangup) => self.reporter.queue(FromVrrp::ReloadRequested),
            Wake::Signal(Signalled::Dump(dump)) => self.dump(dump),
            Wake::Executor(Outcome::AgentStarted(id, pid)) => {
                self.saved.record_agent(id, pid);
                self.save_takeovers();
            }
        }
        Ok(())
    }

    fn handle_message(&mut self, message: ToVrrp) {
        match message {
            ToVrrp::Reload(config) => self.reloader.start(config, self.driver.engine().model()),
            ToVrrp::Balanced(balanced) => self.handle(Event::Ipvs(balanced)),
            ToVrrp::ProbesExpected => self.handle(Event::ProbesExpected),
            ToVrrp::ProbesSuspended => self.handle(Event::ProbesSuspended),
            ToVrrp::Dump(dump) => self.dump(dump),
            ToVrrp::QueryInstances(first) => {
                self.reporter.queue_statuses(first, &self.driver, &self.executor, &self.client_probes)
            }
            ToVrrp::QueryProblems(first) => {
                let now = kernel::now();
                let (mut problems, next) = self.driver.engine().problems(now, first);
                if first == 0 {
                    problems.extend(self.driver.problems());
                    problems.extend(self.executor.problems(now, self.driver.engine()));
                    problems.extend(self.default_routes.problems(now, self.driver.engine()));
                    // The backlog may be about to remove them.
                    if self.executor.is_backlog_empty() {
                        problems.extend(stray_vips(
                            self.driver.engine().view(),
                            now,
                            self.monitor.addresses(),
                        ));
                    }
                }
                self.reporter.queue(FromVrrp::Problems { first, problems, next });
            }
            ToVrrp::Command(command) => self.handle(Event::Command(command)),
            ToVrrp::ReportedMaster(instance, master) => {
                self.handle(Event::ReportedMaster { instance: &instance, master })
            }
            ToVrrp::RunClientProbes(instances) => {
                self.client_probes.run_now(kernel::now(), self.driver.engine(), &instances)
            }
            ToVrrp::WatchServices(watches) => {
                self.client_probes.watch(kernel::now(), self.driver.engine(), &watches)
            }
            ToVrrp::SilentNode(node, clients) => self.tickler.set_silent(kernel::now(), node, clients),
            ToVrrp::NodeAlerts(updates) => self.notify_node_alerts(&updates),
            ToVrrp::Retire => self.is_retiring = true,
            ToVrrp::Stop => self.stop("requested by the supervisor"),
            ToVrrp::SuccessorLacksDrain(vips) => {
                self.handle(Event::Drain(DrainEvent::SuccessorLacksKeyword(vips)))
            }
            ToVrrp::AbortDrains => self.abort_drains(),
            ToVrrp::ConfirmUpgrade => {
                if let Some(rollback) = self.rollback.take() {
                    rollback.dismiss();
                }
            }
            ToVrrp::Run(..) => warn!("ignoring a second start message from the supervisor"),
        }
    }

    fn handle_probe_results(&mut self, ResultBatch { of_checks, of_client_probes }: ResultBatch) {
        if !of_checks.is_empty() {
            self.handle(Event::Probed(of_checks));
        }
        self.client_probes.add_runs(of_client_probes);
    }

    fn request_client_probes(&mut self) {
        if self.client_probes.is_empty() {
            return;
        }
        let now = kernel::now();
        // Until its VIPs are removed, an old master would answer its own probe.
        if self.executor.is_backlog_empty() {
            self.client_probes.schedule_new_masters(now);
        }
        let due = self.client_probes.take_due(now, self.driver.engine());
        if !due.is_empty() {
            self.probes.request_runs(now, due);
        }
    }

    fn reset_waiting_clients(&mut self) {
        let (now, engine) = (kernel::now(), self.driver.engine());
        self.lister.start_if_due(now, engine.model());
        self.tickler.add_stranded(now, self.executor.resets().take_stranded());
        self.executor.resets().push_stranded(&self.tickler.advance(now, engine), engine);
    }

    /// Tells the engine about any change of the client probes, for which a `notify_drain` script may wait.
    fn report_client_probes(&mut self) {
        if let Some(reports) = self.client_probes.take_changed_reports() {
            self.handle(Event::Drain(DrainEvent::ClientProbes(reports)));
        }
    }

    fn notify_node_alerts(&mut self, updates: &[NodeAlertUpdate]) {
        let engine = self.driver.engine();
        for (id, instance) in engine.ids().zip(engine.instances()) {
            let identity = self.reporter.identity(id);
            for update in updates.iter().filter(|update| Some(update.instance) == identity) {
                self.executor.record_node_alert(id, instance, update);
            }
        }
    }

    /// Passes a batch of the adverts that were captured ahead of the firewall to the engine.
    fn handle_tapped(&mut self) {
        let until = kernel::now() + TAP_BUDGET;
        while self.tap.next_event(|event| self.driver.handle(event)) {
            self.perform();
            if kernel::now() >= until {
                break;
            }
        }
    }

    /// Handles a batch of netlink events. Each VIP change causes one, and a link failure must not wait behind thousands of them.
    fn handle_link_events(&mut self, first: LinkChange) {
        let until = kernel::now() + NETLINK_BUDGET;
        self.handle_link_event(first);
        while kernel::now() < until
            && let Some(change) = self.monitor.try_next()
        {
            self.handle_link_event(change);
        }
        self.lister.review_links(kernel::now(), self.driver.engine());
    }

    fn handle_link_event(&mut self, change: LinkChange) {
        let engine = self.driver.engine();
        if let LinkChange::Link(link) = &change
            && !engine.view().has_interface(&link.name)
        {
            self.reporter.queue(FromVrrp::Interfaces(vec![link.name.clone()]));
        }
        self.executor.handle_link_event(&change, engine.model());
        let removed = match &change {
            LinkChange::AddressGone(gone) | LinkChange::AddressSwept(gone) => Some(*gone),
            LinkChange::Link(_) | LinkChange::LinkGone(_) | LinkChange::Address(_) => None,
        };
        let event = match self.watches.link_event(change) {
            Event::AddressGone(gone) if self.monitor.removed_by_manager(&gone) => {
                Event::ManagerRemovedAddress(gone)
            }
            event => event,
        };
        self.handle(event);
        if let Some(gone) = removed
            && self.driver.engine().view().lacks_virtual_address(gone.interface, gone.address)
        {
            self.executor.mark_missing(&gone);
        }
    }

    /// Does a bounded share of everything that is pending: packets, timers, address changes, messages and log output.
    fn turn(&mut self) {
        // This precedes the timers, one of which may be that of a `notify_drain` script.
        if !self.client_probes.is_empty() && self.driver.engine().view().needs_probe_reports() {
            self.report_client_probes();
        }
        self.handle_packets_and_timers();
        // A timer can change a service or a lease without producing an action.
        self.save_takeovers();
        self.executor.run(BACKLOG_BUDGET, self.driver.engine(), &mut self.monitor, self.saved.states());
        self.tap.update(kernel::now(), self.driver.engine_mut());
        self.request_client_probes();
        self.reset_waiting_clients();
        self.default_routes.record_initial_routes(self.driver.engine(), &self.executor);
        self.saved.save_scripts(self.executor.notify_scripts());
        self.report_unsaved_scripts();
        self.report_etcd_fallback();
        // The log must show the changes of a reload before the supervisor logs its end.
        if self.is_reload_complete() && !self.has_log_backlog {
            self.reloader.confirm();
            self.executor.update_repeatable_scripts(self.driver.engine());
            self.driver.forget_send_errors();
            self.enable_flood_filter();
            self.wait_for_log_thread();
            self.reporter.queue_reloaded(self.driver.engine());
            os::trim_heap();
        }
        self.report();
        self.saved.states().heartbeat(kernel::now());
        self.has_log_backlog = self.driver.write_log();
        if self.untrimmed_actions >= ACTIONS_PER_TRIM && self.is_idle() {
            self.untrimmed_actions = 0;
            os::trim_heap();
        }
        if self.is_retiring
            && !self.has_unsaved_scripts
            && !self.has_log_backlog
            && !self.reporter.is_blocked()
            && self.executor.is_settled()
        {
            if let Some(thread) = &mut self.log_thread {
                thread.end(RETIREMENT_FLUSH_TIMEOUT);
            }
            // Any other exit would tell a supervisor that is stopping that the VIPs have been released.
            signals::raise_sigkill();
        }
    }

    /// Keeps the lines of this process ahead of the supervisor's if standard error is a file on a healthy disk.
    fn wait_for_log_thread(&self) {
        if let Some(thread) = &self.log_thread {
            thread.wait_for_console(RELOAD_FLUSH_TIMEOUT);
        }
    }

    /// Whether no reload step, kernel change, log line or report is queued.
    fn is_idle(&self) -> bool {
        !self.driver.engine().is_reloading()
            && self.executor.is_backlog_empty()
            && !self.has_log_backlog
            && !self.reporter.is_blocked()
    }

    fn handle_packets_and_timers(&mut self) {
        let mut turn = Turn::default();
        while !self.driver.resume_turn(&mut turn, self.saved.states()) {
            self.perform();
        }
    }

    fn report(&mut self) {
        let outages = self.reporter.outages();
        outages.add(self.driver.engine_mut().take_interruptions());
        outages.add(self.client_probes.take_outages());
        outages.add_resets(self.executor.resets().take_counts(), self.driver.engine());
        outages.add_resets(self.tickler.take_counts(), self.driver.engine());

        self.reporter.queue_updates(self.driver.engine_mut());
        for report in self.executor.take_reports() {
            self.reporter.queue(report);
        }
        self.reporter.send();
    }

    fn report_unsaved_scripts(&mut self) {
        // Only a reload removes records, so the other turns need not search thousands of queues.
        let may_be_unsaved = self.has_unsaved_scripts || self.is_reload_complete();
        let scripts = self.executor.notify_scripts();
        let has_unsaved = may_be_unsaved && scripts.upcoming().any(|id| !self.saved.states().has_record(id));
        if std::mem::replace(&mut self.has_unsaved_scripts, has_unsaved) != has_unsaved {
            self.reporter.queue(FromVrrp::UnsavedScripts(has_unsaved));
        }
    }

    fn report_etcd_fallback(&mut self) {
        let is_needed = self.executor.etcd().cache().needs_fallback(&self.driver.engine().model().takeovers);
        if std::mem::replace(&mut self.needs_etcd_fallback, is_needed) != is_needed {
            self.reporter.queue(FromVrrp::EtcdFallback(is_needed));
        }
    }

    fn check_clocks(&mut self) {
        for event in self.driver.clock_events() {
            self.handle(event);
        }
    }

    fn handle_all<'a>(&mut self, events: impl IntoIterator<Item = Event<'a>>) {
        for event in events {
            self.handle(event);
        }
    }

    fn handle(&mut self, event: Event<'_>) {
        self.driver.handle(event);
        self.perform();
    }

    /// Executes the engine's pending actions and passes their results back to it, until no action is left.
    fn perform(&mut self) {
        let mut results = VecDeque::new();
        loop {
            self.save_takeovers();
            self.driver.execute_actions(|action, driver| {
                self.untrimmed_actions = self.untrimmed_actions.saturating_add(1);
                self.saved.record(&action);
                self.reporter.record(&action, driver.engine());
                self.client_probes.record_action(&action);
                results.extend(self.executor.perform(action, driver, self.saved.states()));
            });
            let Some(result) = results.pop_front() else { return };
            self.driver.handle(result);
        }
    }

    fn save_takeovers(&mut self) {
        self.saved.save_takeovers(self.driver.engine_mut(), self.executor.etcd());
    }

    fn reload(&mut self, unpacked: Unpacked) {
        let WorkerConfig { model, virtual_servers, permissions, fifos: _, confinement } = unpacked.config;
        let model = model.into_without_servers();
        let running = self.driver.engine().model();
        release_units(&running.takeovers, &model.takeovers);
        self.executor.reload(running, &model, permissions, unpacked.fifos);
        self.executor.etcd().set_confinement(confinement);
        self.monitor.set_receive_buffer(&model.global.netlink);
        let tracked = self.watches.restart(&model, unpacked.files);
        self.handle_all(tracked);
        self.create_interfaces(&model.own_interfaces());
        self.driver.sockets().set_local_vrids(None);
        self.driver.engine_mut().set_virtual_services(virtual_servers);
        self.handle(Event::Reload(Box::new(model)));
        let engine = self.driver.engine();
        self.probes.configure(engine);
        self.client_probes.configure(kernel::now(), engine);
        self.lister.configure(kernel::now(), engine);
        self.reporter.set_identities(engine, unpacked.identities);
        self.saved.arrange(engine);
        self.saved.save_instances(engine, |id| self.executor.is_notify_pending(id));
        // A script must not wait for a probe that the reload has removed.
        if engine.view().needs_probe_reports() {
            self.report_client_probes();
        }
    }

    /// Whether a reload can now be confirmed: every instance has applied it, and no kernel change is still queued.
    fn is_reload_complete(&self) -> bool {
        self.reloader.is_unconfirmed()
            && !self.driver.engine().is_reloading()
            && self.executor.is_backlog_empty()
    }

    /// Creates the VMAC and ipvlan interfaces of a configuration before its instances start.
    fn create_interfaces(&mut self, interfaces: &[OwnInterface]) {
        self.handle(Event::Prepare(interfaces));
        while let Some(change) = self.monitor.try_next() {
            self.handle_link_event(change);
        }
    }

    /// Lets the sockets filter floods of packets for VRIDs that are not configured.
    fn enable_flood_filter(&mut self) {
        let vrids = self.driver.engine().model().instances.iter().map(|instance| instance.vrid).collect();
        self.driver.sockets().set_local_vrids(Some(vrids));
    }

    /// Starts writing a dump on a background thread.
    fn dump(&mut self, dump: Dump) {
        dump.log();
        self.dumps.write(dump.file(), self.driver.engine().view().snapshot());
        if dump == Dump::StatsThenClear {
            self.handle(Event::ClearCounters);
        }
    }

    /// `killall` signals the supervisor too, which must end the BFD sessions before the priority 0 adverts are sent.
    fn stop_on_signal(&mut self, signal: &'static str) {
        if self.driver.engine().model().bfd_instances.is_empty() {
            self.stop(signal);
        } else {
            self.delayed_stop.get_or_insert((kernel::now() + SIGNAL_DELAY, signal));
        }
    }

    fn stop(&mut self, reason: &str) {
        self.delayed_stop = None;
        debug!(reason, "stopping the VRRP instances");
        self.is_retiring = false;
        self.executor.notify_scripts().begin_shutdown();
        if self.driver.engine().model().global.process.keep_at_stop {
            self.executor.leave_everything();
        }
        self.handle(Event::Stop);
    }

    /// Keeps the shutdown from waiting for drains. After a crash, the next daemon must not be delayed.
    fn abort_drains(&mut self) {
        self.handle(Event::Drain(DrainEvent::Abort));
    }

    /// Completes the shutdown after the engine has stopped: removes the VIPs, revokes the leases and runs the last notify scripts.
    async fn finish(&mut self) {
        let engine = self.driver.engine();
        let child_wait_time = engine.model().global.child_wait_time;
        // Announce how long the shutdown may take, so that the supervisor does not treat it as a hang.
        let revocations: Duration = engine.model().takeovers.iter().map(VrrpTakeover::longest_farewell).sum();
        let longest = NotifyRunner::longest_stop(child_wait_time)
            + revocations
            + executor::FIFO_TIMEOUT
            + REPORT_TIMEOUT;
        self.saved.states().heartbeat(kernel::now() + longest);
        if let Err(error) = self.executor.release(engine, &mut self.monitor, self.saved.states()).await {
            error!("cannot complete the cleanup, so addresses or firewall rules may remain: {error}");
        }
        if self.executor.are_removals_verified() {
            self.executor.etcd().finish().await;
        } else if engine.view().leases().next().is_some() {
            error!(
                "not revoking the lease, because a VIP could not be removed; another node can take over when \
                 the lease expires"
            );
        }
        while self.driver.write_log() {}
        self.executor.promote_secondaries(engine.model(), None);
        self.report();
        self.executor.stop_scripts(child_wait_time).await;
        self.dumps.finish(DUMP_TIMEOUT);
        drop(tokio::time::timeout(REPORT_TIMEOUT, self.reporter.flush()).await);
    }
}
