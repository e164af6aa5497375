//! Drives the protocol engine with received packets and timers, and sends its adverts.
//!
//! This is all that a node does in the steady state, and it allocates no memory. Every other action is left
//! to the caller.

use std::io;
use std::time::Duration;

use vrrpd_control::AdvertDelays;
use vrrpd_model::units::Instant;
use vrrpd_proto::drain::DrainEvent;
use vrrpd_proto::engine::{Action, Engine, Event, InstanceId};
use vrrpd_proto::health::Problem;
use vrrpd_proto::packet::Authentication;
use vrrpd_proto::vrrp::{self, Transmission};
use vrrpd_sys::kernel::{self, DeadlineTimer, VrrpSockets};
use vrrpd_sys::log::DeferredLog;
use vrrpd_sys::process_settings;

use super::auto_priority::AutoPriority;
use super::burst::Burst;
use super::send_errors::SendErrors;
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::process::context::Context;
use crate::daemon::process::heartbeat;
use crate::daemon::process::wall_clock::{ClockStep, WallClock};

/// Maximum number of packets handled before a timer, so that a flood cannot stop the adverts.
const PACKETS_PER_TIMER: usize = 1024;
/// Maximum number of timer expiries in one event loop iteration, so that address changes and other events are
/// not starved.
const TIMERS_PER_TURN: usize = 16;
/// Number of adverts sent between two readings of the clock. Each takes a few microseconds.
const ADVERTS_PER_TIMESTAMP: usize = 8;
/// Capacity to which the buffer of engine actions is shrunk; enough for the adverts of a thousand instances.
const RETAINED_ACTIONS: usize = 1024;
/// Smallest wake-up delay that is reported to the engine. It is half of the shortest advert interval.
const MIN_OVERSLEEP: Duration = Duration::from_millis(5);

/// The engine with its sockets, its timer and its clocks.
pub(super) struct Driver {
    engine: Engine,
    /// Actions of the engine that have not been executed yet.
    actions: Vec<Action>,
    sockets: VrrpSockets,
    send_errors: SendErrors,
    /// The instances with an advert that could not be sent, as far as their drains have yet to learn of that.
    unsent: Vec<InstanceId>,
    timer: DeadlineTimer,
    wall_clock: WallClock,
    auto_priority: AutoPriority,
    /// When the pending engine actions were due, if a timer caused them. Used to measure how late adverts are sent.
    due: Option<Instant>,
    /// The latest time at which the current wait for packets should end.
    planned_wakeup: Option<Instant>,
    /// How much later than planned the event loop last woke up. Reset once it has been reported to the engine.
    oversleep: Duration,
    /// Histogram of how late adverts were sent.
    delays: AdvertDelays,
    /// Holds log messages back until the end of an event loop iteration, so that writing them delays no advert.
    log: Option<DeferredLog>,
}

/// The progress of one event loop iteration, which handles a bounded number of queued packets and expired
/// timers.
#[derive(Default)]
pub(super) struct Turn {
    /// Number of VRRP packets that the event loop has handled since it last handled a timer.
    packets: usize,
    timers: usize,
    /// Whether so many packets were queued that the event loop stopped reading them in order to handle timers.
    is_flooded: bool,
    /// The kernel's receive timestamp of the first packet in this event loop iteration.
    first_arrival: Option<Instant>,
}

impl Driver {
    /// Creates the driver for the protocol engine. Must be called within the tokio runtime.
    pub(super) fn new(engine: Engine, sockets: VrrpSockets, log: Option<DeferredLog>) -> io::Result<Self> {
        Ok(Self {
            auto_priority: AutoPriority::new(&engine.model().global.process),
            engine,
            actions: Vec::new(),
            sockets,
            send_errors: SendErrors::new(),
            unsent: Vec::new(),
            timer: DeadlineTimer::new().context("create a timer")?,
            wall_clock: WallClock::default(),
            due: None,
            planned_wakeup: None,
            oversleep: Duration::ZERO,
            delays: AdvertDelays::default(),
            log,
        })
    }

    pub(super) fn engine(&self) -> &Engine {
        &self.engine
    }

    pub(super) fn engine_mut(&mut self) -> &mut Engine {
        &mut self.engine
    }

    pub(super) fn sockets(&mut self) -> &mut VrrpSockets {
        &mut self.sockets
    }

    pub(super) fn delays(&self) -> AdvertDelays {
        self.delays
    }

    /// Passes an event to the engine. The caller must execute the resulting actions.
    pub(super) fn handle(&mut self, event: Event<'_>) {
        self.due = None;
        self.engine.handle(kernel::now(), event, &mut self.actions);
    }

    /// Passes each pending action of the engine to `execute`, in order.
    pub(super) fn execute_actions(&mut self, mut execute: impl FnMut(Action, &mut Self)) {
        let mut actions = std::mem::take(&mut self.actions);
        for action in actions.drain(..) {
            execute(action, self);
        }
        actions.shrink_to(RETAINED_ACTIONS);
        self.actions = actions;
    }

    /// Returns the events for the engine if the host was suspended or the system time was set.
    pub(super) fn clock_events(&mut self) -> impl Iterator<Item = Event<'static>> + use<> {
        let events = match self.wall_clock.take_step() {
            Some(ClockStep { unix_at_zero, slept }) => {
                [slept.map(Event::Suspended), Some(Event::Clock(unix_at_zero))]
            }
            None => [None, None],
        };
        events.into_iter().flatten()
    }

    /// Receives and sends adverts until the caller has something to do, at the latest until `until`. Cancel-safe.
    pub(super) async fn exchange_adverts(
        &mut self,
        states: &StateWriter,
        until: Option<Instant>,
    ) -> io::Result<()> {
        let mut burst = Burst::default();
        let mut now = kernel::now();
        loop {
            let started = now;
            let deadline = self.next_wakeup(now, until);
            if let Some(pause) = burst.pause(now, deadline) {
                std::thread::sleep(pause);
            }
            self.planned_wakeup = Some(deadline.max(started));
            self.wait(now, deadline).await.context("wait for adverts")?;

            now = kernel::now();
            self.end_wait(now);
            let mut turn = Turn::default();
            if self.wall_clock.has_stepped(now) || !self.resume_turn(&mut turn, states) {
                return Ok(());
            }

            now = kernel::now();
            burst.record(started, turn.first_arrival);
            states.heartbeat(now);

            let is_over = until.is_some_and(|until| until <= now) || self.engine.is_finished();
            // In a flood the sockets are always readable, so this loop would never yield to the runtime.
            if turn.is_flooded || is_over || self.engine.has_updates() || self.write_log() {
                return Ok(());
            }
        }
    }

    /// Returns when the event loop must wake up if no packet arrives.
    fn next_wakeup(&self, now: Instant, until: Option<Instant>) -> Instant {
        let pause_check = self.engine.pause_check().filter(|at| *at > now);
        let deadlines = [self.engine.deadline(), pause_check, self.sockets.deadline(), until];
        Instant::earliest(&deadlines).unwrap_or(Instant::MAX).min(now + heartbeat::INTERVAL)
    }

    /// Records that the event loop's wait for packets has ended or was cancelled. Returns whether the process
    /// woke up late.
    pub(super) fn end_wait(&mut self, now: Instant) -> bool {
        let Some(planned) = self.planned_wakeup.take() else { return false };
        self.oversleep = now.since(planned);
        self.oversleep >= MIN_OVERSLEEP
    }

    /// Waits for a packet, at the latest until `deadline`.
    async fn wait(&mut self, now: Instant, deadline: Instant) -> io::Result<()> {
        self.timer.set_no_later_than(now, deadline)?;
        tokio::select! {
            biased;
            result = self.sockets.readable() => result,
            result = self.timer.expired() => result,
        }
    }

    /// Handles further packets and timers of the event loop iteration `turn`, and returns `true` when it is complete.
    /// On `false`, the caller must execute the engine's pending actions and call this again.
    pub(super) fn resume_turn(&mut self, turn: &mut Turn, states: &StateWriter) -> bool {
        while self.step(turn) {
            if !self.actions.is_empty() && !self.send_if_only_adverts(states) {
                return false;
            }
        }
        true
    }

    /// Passes the next packet or expired timer to the engine. Returns `false` if this event loop iteration
    /// has nothing left to do.
    ///
    /// A timer fires only after the sockets have been drained, so an advert that arrived before its deadline
    /// always counts.
    fn step(&mut self, turn: &mut Turn) -> bool {
        self.due = None;
        let now = kernel::now();
        if turn.timers > 0 && self.expired(turn, now).is_none() {
            return false;
        }

        if turn.packets < PACKETS_PER_TIMER && self.receive_packet(turn) {
            return true;
        }

        let event = if let Some(listen) = self.sockets.take_broken() {
            // Before the timers, because an instance that receives nothing would become MASTER.
            Event::ListenFailed(listen)
        } else if !self.unsent.is_empty() {
            Event::Drain(DrainEvent::AdvertsUnsent(std::mem::take(&mut self.unsent)))
        } else if self.oversleep >= MIN_OVERSLEEP {
            Event::WokeLate(std::mem::take(&mut self.oversleep))
        } else if let Some(deadline) = self.expired(turn, now) {
            if let Some(priority) = self.auto_priority.record_timer(deadline, now) {
                process_settings::raise_priority(priority);
            }
            self.due = Some(deadline);
            turn.timers += 1;
            turn.packets = 0;
            Event::Due
        } else {
            return false;
        };
        self.engine.handle(now, event, &mut self.actions);
        true
    }

    /// Passes the next queued packet to the engine. Returns whether there was one.
    fn receive_packet(&mut self, turn: &mut Turn) -> bool {
        let Some(received) = self.sockets.try_receive() else { return false };

        // Read after `waited` was, so that a preemption in between cannot make the packet seem older than it is.
        let now = kernel::now();
        turn.packets += 1;
        turn.is_flooded |= turn.packets == PACKETS_PER_TIMER;
        turn.first_arrival.get_or_insert_with(|| now - received.waited);

        if let Ok(datagram) = received.datagram() {
            self.engine.handle(now, Event::Packet(received.listen, datagram), &mut self.actions);
        }
        true
    }

    /// Returns the engine's deadline if it has passed, unless this event loop iteration has reached its limit
    /// of timers.
    fn expired(&self, turn: &Turn, now: Instant) -> Option<Instant> {
        // A reload proceeds in steps, and the address changes of one step must not wait for the following ones.
        let limit = if self.engine.is_reloading() { 1 } else { TIMERS_PER_TURN };
        if turn.timers >= limit {
            return None;
        }
        self.engine.deadline().filter(|deadline| *deadline <= now)
    }

    /// Executes the pending actions if all of them are adverts. Returns whether it did.
    fn send_if_only_adverts(&mut self, states: &StateWriter) -> bool {
        if !self.actions.iter().all(|action| matches!(action, Action::Vrrp(_, vrrp::Action::Send(_)))) {
            return false;
        }

        let mut actions = std::mem::take(&mut self.actions);
        for chunk in actions.chunks(ADVERTS_PER_TIMESTAMP) {
            let now = kernel::now();
            for action in chunk {
                if let Action::Vrrp(id, vrrp::Action::Send(transmission)) = action {
                    self.transmit(now, *id, transmission, states);
                }
            }
        }
        self.send_errors.correct_counters(&mut self.engine);

        actions.clear();
        self.actions = actions;
        true
    }

    /// Sends a single advert.
    pub(super) fn send(
        &mut self,
        now: Instant,
        id: InstanceId,
        transmission: &Transmission,
        states: &StateWriter,
    ) {
        self.transmit(now, id, transmission, states);
        self.send_errors.correct_counters(&mut self.engine);
    }

    /// Passes an advert to the kernel. Its time is recorded first, so that a new VRRP process knows it if this one crashes.
    fn transmit(&mut self, now: Instant, id: InstanceId, transmission: &Transmission, states: &StateWriter) {
        states.record_advert(id, now);
        if let Authentication::Header(signer) = &transmission.authentication {
            states.record_ah_sequence(id, signer.sequence);
        }
        if let Some(due) = self.due {
            self.delays.count(now.since(due), 1);
        }
        if let Err(error) = self.sockets.send(transmission) {
            self.send_errors.record(now, id, transmission, error);
            // A unicast advert also fails if only its peer is off.
            if self.engine.model().global.has_drain_connections && transmission.destination.is_multicast() {
                self.unsent.push(id);
            }
        }
    }

    /// Returns the health problems of masters that cannot send their adverts.
    pub(super) fn problems(&mut self) -> Vec<Problem> {
        self.send_errors.problems(&self.engine)
    }

    /// Forgets the send errors that are over, including those of the instances that a reload has removed.
    pub(super) fn forget_send_errors(&mut self) {
        self.send_errors.forget_ended(&self.engine);
    }

    /// Writes some of the held-back log messages. Returns whether more are waiting.
    pub(super) fn write_log(&self) -> bool {
        self.log.as_ref().is_some_and(DeferredLog::write_some)
    }
}
