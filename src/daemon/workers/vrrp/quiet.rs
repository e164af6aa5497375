//! Turns in which nothing happens but adverts: what a node does all day. They do without the runtime, whose turn would take
//! longer than the advert; it gets one as soon as it has something to do.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use vrrpd_control::AdvertDelays;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{Action, Engine, Event};
use vrrpd_proto::vrrp;
use vrrpd_sys::kernel::{self, Received, VrrpSockets};
use vrrpd_sys::log::HeldLog;
use vrrpd_sys::os;

use super::auto_priority::AutoPriority;
use super::complaints::Complaints;
use super::executor::send;
use super::row::Row;
use super::worker::{DUE_A_TURN, PACKETS_A_TURN};
use crate::daemon::ipc::state_file::StateWriter;
use crate::daemon::process::doing::Doing;
use crate::daemon::process::heartbeat;
use crate::daemon::process::wall_clock::WallClock;

/// Adverts that leave between two looks at the clock; they take some microseconds each.
const AT_ONE_TIME: usize = 8;

/// Who wakes up so much later than planned may have missed an advert of those that come most often.
pub(super) const HELD_UP: Duration = Duration::from_micros(500);

/// What adverts take of a worker.
pub(super) struct Quiet<'w> {
    pub(super) engine: &'w mut Engine,
    pub(super) sockets: &'w mut VrrpSockets,
    pub(super) complaints: &'w mut Complaints,
    pub(super) states: &'w StateWriter,
    pub(super) wall_clock: &'w WallClock,
    pub(super) auto_priority: &'w mut AutoPriority,
    pub(super) log: Option<&'w HeldLog>,
    pub(super) delays: &'w mut AdvertDelays,
    pub(super) due: &'w mut Option<Instant>,
    pub(super) actions: &'w mut Vec<Action>,
    pub(super) outcomes: &'w mut VecDeque<Event<'static>>,
    /// When the engine has something to do.
    pub(super) deadline: Option<Instant>,
    /// How much later than planned it woke up, until the engine has heard of it.
    pub(super) held_up: &'w mut Duration,
    /// When there is something else to do.
    pub(super) others: Option<Instant>,
    /// Somebody wants to look at what each turn has changed: a reload is under way.
    pub(super) is_watched: bool,
}

impl Quiet<'_> {
    /// Hears and sends adverts until there is more to do than that, which is left in `actions` and `outcomes`, or until the
    /// runtime has something to do or has waited for so long, which it answers.
    // By itself, so that it can stand beside what it calls: see `packaging/order`.
    #[inline(never)]
    pub(super) fn adverts(&mut self, patience: Duration) -> io::Result<bool> {
        let mut now = kernel::now();
        let (until, mut row) = (now + patience, Row::default());
        self.deadline = self.engine.deadline();
        while now < until {
            // An advert that comes soon after the end of its time wakes it anyway.
            let latest = if patience < heartbeat::INTERVAL { until } else { now + heartbeat::INTERVAL };
            let deadline = latest.min(self.deadline.unwrap_or(latest)).min(self.others.unwrap_or(latest));
            let began = now;
            if let Some(pause) = row.pause(now, deadline) {
                std::thread::sleep(pause);
            }
            let runtime_waits = self.sockets.wait(now, deadline).doing("wait for adverts")?;
            now = kernel::now();
            let planned = deadline.max(began);
            *self.held_up = if now < planned + HELD_UP { Duration::ZERO } else { now.since(planned) };
            if !self.turn(&mut row, began, &mut now) || self.is_watched {
                return Ok(false);
            }
            if runtime_waits {
                return Ok(true);
            }
        }
        Ok(true)
    }

    /// Answers whether all is done. What comes first is what the wait has found, which `began` and ended at `now`.
    fn turn(&mut self, row: &mut Row, began: Instant, now: &mut Instant) -> bool {
        if self.wall_clock.has_news(*now) {
            return false;
        }
        let has_found = self.sockets.has_found();
        // Who was not scheduled when its wait had ended knows nothing of what came meanwhile.
        let mut drained = !has_found && *now < self.sockets.looked() + HELD_UP;
        let waited =
            if has_found { self.hear(now, VrrpSockets::receive_found) } else { Some(Duration::ZERO) };
        let Some(waited) = waited else { return false };
        // Where packets come one by one, the next wait finds whether there is another.
        if row.woken(began, has_found.then(|| *now - waited)) {
            if self.hear(now, VrrpSockets::try_receive).is_none() {
                return false;
            }
            drained = true;
        }
        let late = std::mem::take(self.held_up);
        if late >= HELD_UP {
            self.engine.handle(*now, Event::HeldUp(late), self.actions);
            self.deadline = self.engine.deadline();
            // What was due meanwhile for a service or a lease comes with it.
            if !self.send(now) {
                return false;
            }
        }
        for _ in 0..DUE_A_TURN {
            let Some(deadline) = self.deadline.filter(|deadline| deadline <= now) else { break };
            // One that came in before the deadline counts.
            if !std::mem::replace(&mut drained, true) {
                if self.hear(now, VrrpSockets::try_receive).is_none() {
                    return false;
                }
                continue;
            }
            self.auto_priority.late(deadline, *now).into_iter().for_each(os::raise);
            *self.due = Some(deadline);
            self.engine.handle(*now, Event::Due, self.actions);
            self.deadline = self.engine.deadline();
            if self.actions.is_empty() {
                // It may have taken a while: a part of a reload.
                *now = kernel::now();
            }
            if !self.send(now) {
                return false;
            }
            *self.due = None;
            // What comes due while adverts are sent needs no wake-up of its own, but a look at what was received.
            drained = false;
        }
        self.states.alive(*now);
        let has_lines = self.log.is_some_and(HeldLog::write_some);
        !has_lines && !self.engine.has_news() && self.others.is_none_or(|others| others > *now)
    }

    /// Hears what `next` hands out, and answers how long the last one had waited; `None` when there is more to do than that.
    fn hear(
        &mut self,
        now: &mut Instant,
        next: fn(&mut VrrpSockets) -> Option<Received<'_>>,
    ) -> Option<Duration> {
        let mut waited = Duration::ZERO;
        for heard in 0..PACKETS_A_TURN {
            let Some(received) = next(self.sockets) else {
                if heard > 0 {
                    self.deadline = self.engine.deadline();
                }
                if let Some(listen) = self.sockets.take_broken() {
                    self.outcomes.push_back(Event::ListenFailed(listen));
                }
                return self.outcomes.is_empty().then_some(waited);
            };
            if heard > 0 {
                *now = kernel::now();
            }
            waited = received.waited;
            if let Ok(datagram) = received.datagram() {
                self.engine.handle(*now, Event::Packet(received.listen, datagram), self.actions);
            }
            if !self.actions.is_empty() && !self.send(now) {
                return None;
            }
        }
        // A flood: the turn that follows takes care of it.
        None
    }

    /// Carries out what is ordered if that is nothing but adverts. It is `now` afterwards.
    fn send(&mut self, now: &mut Instant) -> bool {
        if !self.actions.iter().all(|action| matches!(action, Action::Vrrp(_, vrrp::Action::Send(_)))) {
            return false;
        }
        for some in self.actions.chunks(AT_ONE_TIME) {
            self.due.iter().for_each(|due| self.delays.count(now.since(*due), some.len() as u32));
            for action in some {
                if let Action::Vrrp(id, vrrp::Action::Send(transmission)) = action {
                    self.states.advertised(*id, *now);
                    send(self.sockets, self.complaints, *id, transmission);
                }
            }
            *now = kernel::now();
        }
        self.actions.clear();
        true
    }
}
