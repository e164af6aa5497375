//! The worker: one thread that runs the engine and the executor until it is told to stop.

use std::collections::VecDeque;
use std::io;
use std::os::fd::OwnedFd;
use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_control::{AdvertDelays, Changed, Identity};
use vrrpd_host::resources::blocking::Task;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Action, Engine, Event, InstanceId};
use vrrpd_proto::vrrp::Rejection;
use vrrpd_sys::kernel;
use vrrpd_sys::kernel::{Fact, Monitor, Ordered, OthersAlarm, OwnRemovals};
use vrrpd_sys::log::{HeldLog, LogAside, LogHandle, LogSettings};
use vrrpd_sys::os;

use super::auto_priority::AutoPriority;
use super::executor::Executor;
use super::outbox::Outbox;
use super::privileges;
use super::quiet::HELD_UP;
use super::reload::{self, Unpacked};
use super::rollback::Rollback;
use super::spare_memory::SpareMemory;
use super::takeover_file::TakeoverFile;
use super::wake::Wake;
use super::watches::Watches;
use crate::cli::ProgramName;
use crate::daemon::ipc::bfd_listener::Listener;
use crate::daemon::ipc::channel;
use crate::daemon::ipc::channel::{Receiver, Sender};
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::ipc::vrrp::{Order, Report, Start, WorkerConfig, listeners};
use crate::daemon::process::doing::Doing;
use crate::daemon::process::role;
use crate::daemon::process::run::run_child;
use crate::daemon::process::signals::Signals;
use crate::daemon::process::wall_clock::{News, WallClock};
use crate::dump::DumpWriter;

/// Packets handled between two looks at the clock: a flood must not stop the adverts.
pub(super) const PACKETS_A_TURN: usize = 1024;
/// Actions for which there is room all the time: the adverts of a thousand instances. When all of them change their state
/// at once it takes more for a moment.
const ROOM: usize = 1024;
/// Times that the engine is asked for what is due before addresses get their time.
pub(super) const DUE_A_TURN: usize = 16;
/// Time for addresses between two looks at the sockets and the clock.
const WORK_A_TURN: Duration = Duration::from_millis(2);
/// Time for what the kernel tells between two looks at the sockets and the clock.
const FACTS_A_TURN: Duration = Duration::from_millis(1);

/// Is a worker until the end of its supervisor or of the daemon.
pub(in crate::daemon) fn run(name: ProgramName, log: &LogSettings) -> u8 {
    os::keep_no_large_pieces();
    run_child("worker", name, log, |log| work(log.map(LogHandle::hold)))
}

async fn work(log: Option<HeldLog>) -> io::Result<()> {
    let mut enclosed = os::take_descriptors(io::stdin())?;
    // A third descriptor is passed only during an upgrade.
    let rollback = if enclosed.len() > 2 { enclosed.pop().map(Rollback::new) } else { None };
    let [sessions, alarm]: [OwnedFd; 2] = enclosed.try_into().map_err(|_| io::ErrorKind::InvalidData)?;
    let (sessions, alarm) = (Listener::new(sessions)?, OthersAlarm::new(alarm));
    let socket = role::supervisor()?;
    let mut last_words = socket.try_clone()?;
    let (mut orders, reports) = channel::open::<Order, Report>(socket)?;
    let Some(Order::Run(start)) = orders.next().await.doing("hear the supervisor")? else {
        return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the supervisor is gone"));
    };
    let mut worker = Worker::start(start, reports, log, sessions, alarm).await.inspect_err(|error| {
        // Nothing has been reported yet. A supervisor that is gone needs no reason.
        drop(channel::write(&mut last_words, &Report::CannotBegin(error.to_string())));
    })?;
    worker.rollback = rollback;
    worker.run(&mut orders).await?;
    worker.finish().await;
    Ok(())
}

pub(super) struct Worker {
    pub(super) engine: Engine,
    pub(super) executor: Executor,
    pub(super) takeover_file: TakeoverFile,
    /// There were more packets than a turn takes.
    pub(super) flooded: bool,
    pub(super) monitor: Monitor,
    pub(super) watches: Watches,
    /// How BFD sessions are.
    pub(super) sessions: Listener,
    pub(super) signals: Signals,
    pub(super) reports: Sender<Report>,
    /// What waits for the supervisor to read.
    pub(super) outbox: Outbox,
    pub(super) wall_clock: WallClock,
    pub(super) auto_priority: AutoPriority,
    pub(super) spare_memory: SpareMemory,
    pub(super) dumps: DumpWriter,
    /// Lines of a turn are written at its end, after everything that somebody waits for.
    pub(super) log: Option<HeldLog>,
    /// More of them than a turn takes.
    pub(super) has_lines: bool,
    /// Set until the supervisor confirms an upgrade.
    pub(super) rollback: Option<Rollback>,
    /// When what is done at the moment was due, if it was.
    pub(super) due: Option<Instant>,
    /// How late adverts were.
    pub(super) delays: AdvertDelays,
    /// States that changed and have not been told.
    pub(super) changes: Vec<(InstanceId, Changed)>,
    /// Identifies each instance to the control process, whose names are those of the old configuration during a reload.
    pub(super) identities: FxHashMap<InstanceId, Identity>,
    /// The same of packets that were dropped.
    pub(super) rejections: Vec<Rejection>,
    /// After that, so that the last lines are written.
    pub(super) _log_aside: Option<LogAside>,
    /// Those of the instances of the engine, by which a reload knows those that have not changed.
    pub(super) fingerprints: Vec<u64>,
    /// A configuration on its way: to unpack one of ten thousand instances takes as long as some adverts may wait, and to
    /// read what it tracks takes for ever when a file server is dead.
    pub(super) unpacking: Option<(Instant, Task<Unpacked>)>,
    /// A configuration that waits for the rules of its VMACs, and until when: one without them is better than none.
    pub(super) reload: Option<(Ordered, Instant, Unpacked)>,
    /// The engine has a configuration of which the supervisor has not heard that it runs.
    pub(super) is_reloading: bool,
    /// How much later than planned it woke up, until the engine has heard of it.
    pub(super) held_up: Duration,
    /// Its supervisor is gone, and has nothing more to say.
    pub(super) is_alone: bool,
    /// Instances of whose packets the supervisor has to hear.
    pub(super) remembered: FxHashSet<InstanceId>,
    pub(super) actions: Vec<Action>,
    /// What came of actions, to be told when the actions of the moment are done.
    pub(super) outcomes: VecDeque<Event<'static>>,
}

impl Worker {
    async fn start(
        start: Start,
        reports: Sender<Report>,
        log: Option<HeldLog>,
        sessions: Listener,
        alarm: OthersAlarm,
    ) -> io::Result<Self> {
        let Start { config, past, settings, proven, duties, unmanaged, balanced, takeover_file, is_stopping } =
            start;
        let (mut config, fingerprints) = (config.unpack(), config.instances.fingerprints());
        config.model.trust(&proven);
        os::apply("vrrp", &config.model.global.process.of_worker());
        privileges::keep_needed(&config);
        let log_aside = log.as_ref().map(HeldLog::write_aside);
        let WorkerConfig { model, pools, permissions, fifos } = config;
        let own = OwnRemovals::default();
        let (monitor, facts) = Monitor::start(own.clone()).await.doing("read the links of this host")?;
        let states =
            StateWriter::of(io::stdout()).doing("share memory with the supervisor")?.with_alarm(alarm);
        let takeover_file = TakeoverFile::open(takeover_file, states.predecessor_saved_takeovers());
        let mut executor = Executor::new(permissions, settings, own, model.global.firewall.clone(), states)?;
        executor.stores.tokens.follow(&model.takeovers);
        executor.tell_through(&listeners(&model.global, &fifos, |fifo| !fifo.virtual_servers_only));
        executor.set_receive_buffer(&model.global.netlink);
        monitor.set_receive_buffer(&model.global.netlink);
        let (watches, tracked) = Watches::start(&model);
        let owns_firewall = !model.global.process.without_vrrp;
        let mut engine = Engine::new(model, kernel::now());
        engine.set_services(pools);
        let mut worker = Self {
            executor,
            takeover_file,
            flooded: false,
            auto_priority: AutoPriority::new(&engine.model().global.process),
            engine,
            signals: Signals::new().doing("receive signals")?,
            monitor,
            watches,
            sessions,
            reports,
            outbox: Outbox::default(),
            wall_clock: WallClock::default(),
            spare_memory: SpareMemory::default(),
            dumps: DumpWriter::default(),
            log,
            has_lines: false,
            rollback: None,
            due: None,
            delays: AdvertDelays::default(),
            changes: Vec::new(),
            identities: FxHashMap::default(),
            rejections: Vec::new(),
            _log_aside: log_aside,
            fingerprints,
            unpacking: None,
            reload: None,
            is_reloading: false,
            held_up: Duration::ZERO,
            is_alone: false,
            remembered: FxHashSet::default(),
            actions: Vec::new(),
            outcomes: VecDeque::new(),
        };
        worker.assume_left_running();
        worker.set_identities(Identity::of_all(&worker.engine.model().instances));
        worker.arrange_states();
        worker.assume_sessions();
        // Before anything is put in place.
        worker.executor.watch_routing(worker.engine.model());
        facts.into_iter().for_each(|fact| worker.see(fact));
        let own = worker.engine.model().own_interfaces();
        let guarded = worker.executor.firewall.guard_all(&own);
        if past.is_empty() {
            // What a predecessor left stands until its addresses are known to be blocked as well.
            let standing =
                tokio::time::timeout(reload::RULES_PATIENCE, worker.executor.firewall.wait_for(guarded));
            standing.await.unwrap_or(Ok(())).doing("set up the firewall")?;
        }
        worker.prepare(&own);
        worker.report_settings();
        tracked.into_iter().for_each(|event| worker.handle(event));
        worker.look_at_the_clock();
        worker.handle(Event::Duties(duties));
        worker.handle(Event::Unmanaged(unmanaged));
        worker.handle(Event::Balanced(balanced));
        worker.assume_services();
        worker.assume_leases();
        if is_stopping {
            worker.handle(Event::ShuttingDown);
        }
        worker.handle(Event::Start(&past));
        worker.want_own_packets();
        if owns_firewall {
            worker.executor.sweep_firewall();
        }
        worker.report(Report::Ready);
        os::give_memory_back();
        Ok(worker)
    }

    pub(super) fn see(&mut self, fact: Fact) {
        if let Fact::Link(link) = &fact
            && self.engine.model().promoted().any(|name| *name == link.name)
        {
            // It may be new.
            self.executor.own_interfaces.promote_secondaries(&link.name);
        }
        if let Fact::Link(link) = &fact
            && !self.engine.has_interface(&link.name)
        {
            self.report(Report::Interfaces(vec![link.name.clone()]));
        }
        self.executor.seen(&fact);
        let removed = match &fact {
            Fact::AddressGone(gone) | Fact::AddressSwept(gone) => Some(*gone),
            Fact::Link(_) | Fact::LinkGone(_) | Fact::Address(_) => None,
        };
        let event = self.watches.seen(fact);
        self.handle(event);
        if let Some(gone) = removed
            && self.engine.lacks_virtual_address(gone.interface, gone.address)
        {
            self.executor.addresses.mark_missing(gone.interface, gone.address);
        }
    }

    /// Each address that we add or remove is told of: the link that goes down must not wait behind thousands of them.
    fn see_with_others(&mut self, first: Fact) {
        let until = kernel::now() + FACTS_A_TURN;
        self.see(first);
        while kernel::now() < until
            && let Some(fact) = self.monitor.try_next()
        {
            self.see(fact);
        }
    }

    async fn run(&mut self, orders: &mut Receiver<Order>) -> io::Result<()> {
        while !self.engine.finished() {
            let wake = self.wake(orders).await?;
            // What adverts led to.
            self.perform();
            self.due = None;
            // First: who was suspended may have been replaced, and is to say nothing because of what woke it.
            self.look_at_the_clock();
            match wake {
                Wake::Turn => {}
                Wake::Event(event) => self.handle(event),
                Wake::Fact(fact) => self.see_with_others(fact),
                Wake::Sessions(news) => news.into_iter().for_each(|news| self.session_told(news)),
                Wake::Order(order) => self.order(order),
                Wake::Unpacked(Some(unpacked)) => self.guard(*unpacked),
                Wake::Unpacked(None) => {
                    let reason = "a file that it tracks cannot be read: its file server does not answer";
                    self.report(Report::NotReloaded(reason.to_owned()));
                }
                Wake::Stop(why) => self.stop(why),
                Wake::Alone if self.rollback.as_ref().is_some_and(Rollback::is_waiting) => {
                    return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the supervisor is gone"));
                }
                Wake::Alone => {
                    self.is_alone = true;
                    self.stop("the supervisor is gone");
                }
                Wake::AgentStarted(id, pid) => self.agent_started(id, pid),
                Wake::HookEnded(ended) => self.executor.hooks.ended(kernel::now(), ended),
                Wake::RoomInFifo => self.executor.fifos.flush(),
                Wake::FirewallStands => self.executor.firewall_stands(),
                Wake::ReloadWanted => self.report(Report::ReloadWanted),
                Wake::Dump(dump) => self.dump(dump),
            }
            // First, so that what came of it is told in this turn.
            self.reload_when_guarded()?;
            self.turn()?;
        }
        Ok(())
    }

    /// Whatever woke us: first everything that was received, then what is due.
    fn turn(&mut self) -> io::Result<()> {
        let mut now = self.hear_and_look();
        let late = std::mem::take(&mut self.held_up);
        if late >= HELD_UP {
            self.handle(Event::HeldUp(late));
        }
        // What comes due while adverts are sent needs no wake-up of its own.
        for _ in 0..DUE_A_TURN {
            let Some(deadline) = self.engine.deadline().filter(|&deadline| deadline <= now) else { break };
            self.auto_priority.late(deadline, now).into_iter().for_each(os::raise);
            self.due = Some(deadline);
            self.handle(Event::Due);
            self.due = None;
            now = kernel::now();
            if self.engine.is_reloading() {
                // What it has ordered by now does not wait for its other steps.
                break;
            }
            if self.engine.deadline().is_some_and(|deadline| deadline <= now) {
                now = self.hear_and_look();
            }
        }
        if self.executor.work(WORK_A_TURN) {
            self.verify_removals(now);
            if self.executor.has_done_everything() && self.executor.addresses.deadline().is_none() {
                self.executor.stores.addresses_are_gone();
            }
        }
        self.executor.listen_for_claims(self.engine.defended());
        if self.executor.deadline().is_some_and(|deadline| deadline <= now) {
            self.executor.due(now, &self.engine);
        }
        self.report_reload();
        self.report_memories();
        self.report_proven();
        self.report_answers();
        self.report_settings();
        self.report_notices();
        self.tell();
        self.executor.states.alive(now);
        self.has_lines = self.log.as_ref().is_some_and(HeldLog::write_some);
        if self.spare_memory.is_due(now) {
            os::give_memory_back();
        }
        Ok(())
    }

    /// An address that stays when it was given up is held by two nodes.
    pub(super) fn verify_removals(&mut self, now: Instant) {
        let addresses = &mut self.executor.addresses;
        if addresses.deadline().is_some_and(|deadline| deadline <= now) {
            addresses.verify(now, self.monitor.addresses());
        }
    }

    /// Hears what was received until now, which it answers.
    fn hear_and_look(&mut self) -> Instant {
        self.hear();
        // An instance that hears nobody would take every address.
        while let Some(listen) = self.executor.sockets.take_broken() {
            self.handle(Event::ListenFailed(listen));
        }
        kernel::now()
    }

    pub(super) fn look_at_the_clock(&mut self) {
        if let Some(News { unix_at_zero, slept }) = self.wall_clock.news() {
            slept.into_iter().for_each(|time| self.handle(Event::Slept(time)));
            self.handle(Event::Clock(unix_at_zero));
        }
    }

    fn hear(&mut self) {
        self.flooded = false;
        for _ in 0..PACKETS_A_TURN {
            let now = kernel::now();
            let Some(received) = self.executor.sockets.try_receive() else { return };
            if let Ok(datagram) = received.datagram() {
                self.engine.handle(now, Event::Packet(received.listen, datagram), &mut self.actions);
            }
            if !self.actions.is_empty() {
                self.perform();
            }
        }
        self.flooded = true;
    }

    pub(super) fn handle(&mut self, event: Event<'_>) {
        self.engine.handle(kernel::now(), event, &mut self.actions);
        self.perform();
    }

    /// Carries out what was ordered, and tells what came of it until nothing new is ordered.
    pub(super) fn perform(&mut self) {
        loop {
            self.write_services();
            self.write_leases();
            let mut actions = std::mem::take(&mut self.actions);
            for action in actions.drain(..) {
                self.note(&action);
                self.outcomes.extend(self.executor.perform(action));
            }
            actions.shrink_to(ROOM);
            self.actions = actions;
            let Some(outcome) = self.outcomes.pop_front() else { return };
            self.engine.handle(kernel::now(), outcome, &mut self.actions);
        }
    }
}
