//! The queue of notify scripts for one instance.

use std::collections::VecDeque;
use std::time::Duration;

use vrrpd_model::units::Instant;

/// The reason why the notify scripts of a state change are started now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StartReason {
    /// The notify scripts of the previous state change have exited, or the daemon is shutting down.
    Due,
    /// The notify scripts of the previous state change are still running, but the wait for them has timed
    /// out.
    Overlapping,
}

/// The queued and running notify scripts of one instance.
#[derive(Debug)]
pub(super) struct InstanceQueue<H> {
    /// One batch for each queued state change. The scripts of a batch start together.
    waiting: VecDeque<Vec<H>>,
    /// Number of notify scripts in the most recently started batch that are still running.
    of_state: usize,
    /// Number of running notify scripts of this instance, from all state changes.
    alive: usize,
    /// Sequence number of the most recently started batch of notify scripts.
    state: u64,
    /// When the most recent batch of notify scripts was started.
    started: Instant,
    /// At shutdown, the time after which notify scripts start without waiting for earlier ones.
    ends_waiting: Option<Instant>,
    /// The time under which this instance is listed in the schedule of all notify script queues, so that the
    /// entry can be removed.
    pub(super) scheduled: Option<Instant>,
}

impl<H> Default for InstanceQueue<H> {
    fn default() -> Self {
        Self {
            waiting: VecDeque::new(),
            of_state: 0,
            alive: 0,
            state: 0,
            started: Instant::ZERO,
            ends_waiting: None,
            scheduled: None,
        }
    }
}

impl<H> InstanceQueue<H> {
    /// How long after their start the notify scripts of a state change delay those of the next one. A script that
    /// runs longer may be a service in the foreground, which the next script has to stop.
    pub(super) const WAIT_TIMEOUT: Duration = Duration::from_secs(10);
    /// How long notify scripts still wait for earlier ones after the shutdown has begun.
    pub(super) const STOP_WAIT_TIMEOUT: Duration = Duration::from_secs(1);
    /// Maximum number of state changes whose notify scripts are queued.
    pub(super) const MAX_WAITING: usize = 32;
    /// Maximum number of running notify scripts per instance; further scripts wait until one exits.
    pub(super) const MAX_ALIVE: usize = 64;

    /// Queues the notify scripts of a state change. Returns how many of the oldest state changes were dropped
    /// to make room.
    pub(super) fn push(&mut self, batch: Vec<H>) -> usize {
        self.waiting.push_back(batch);
        let excess = self.waiting.len().saturating_sub(Self::MAX_WAITING);
        self.waiting.drain(..excess);
        excess
    }

    pub(super) fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Begins the shutdown, which shortens the time that notify scripts wait for earlier ones.
    pub(super) fn stop(&mut self, now: Instant) {
        self.ends_waiting.get_or_insert(now + Self::STOP_WAIT_TIMEOUT);
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.ends_waiting.is_some()
    }

    /// Takes the next batch of notify scripts, with its sequence number, if it may start at `now`.
    pub(super) fn next(&mut self, now: Instant) -> Option<(u64, StartReason, Vec<H>)> {
        if self.due()? > now {
            return None;
        }
        let reason = self.start_reason();
        let batch = self.waiting.pop_front()?;
        self.state += 1;
        self.started = now;
        self.of_state = batch.len();
        self.alive += batch.len();
        Some((self.state, reason, batch))
    }

    fn start_reason(&self) -> StartReason {
        if self.of_state > 0 && !self.is_stopping() { StartReason::Overlapping } else { StartReason::Due }
    }

    /// When the next batch of notify scripts may start; `None` if that depends on a script's exit.
    pub(super) fn due(&self) -> Option<Instant> {
        let first = self.waiting.front()?;
        if let Some(end) = self.ends_waiting {
            return Some(if self.of_state > 0 { end } else { Instant::ZERO });
        }
        if self.alive + first.len() > Self::MAX_ALIVE {
            return None;
        }
        let wait = if self.of_state > 0 { Self::WAIT_TIMEOUT } else { Duration::ZERO };
        Some(self.started + wait)
    }

    /// Until when the running scripts delay those of the next state change, unless they exit earlier.
    pub(super) fn blocked_until(&self) -> Option<Instant> {
        (self.of_state > 0).then(|| self.started + Self::WAIT_TIMEOUT)
    }

    /// Adds a notify script to the running batch. Returns `false` if another batch is queued or too many
    /// scripts are running.
    pub(super) fn join(&mut self) -> bool {
        let joins = self.waiting.is_empty() && self.alive < Self::MAX_ALIVE;
        if joins {
            self.of_state += 1;
            self.alive += 1;
        }
        joins
    }

    /// Adds a notify script that a previous process has `started` to the running batch.
    pub(super) fn adopt(&mut self, started: Instant) {
        self.started = self.started.max(started);
        self.of_state += 1;
        self.alive += 1;
    }

    /// Sequence number of the most recently started batch of notify scripts.
    pub(super) fn state(&self) -> u64 {
        self.state
    }

    /// Records the exit of a notify script from the batch with sequence number `state`.
    pub(super) fn ended(&mut self, state: u64) {
        self.alive = self.alive.saturating_sub(1);
        if state == self.state {
            self.of_state = self.of_state.saturating_sub(1);
        }
    }

    /// Whether no notify script of this instance is queued or running.
    pub(super) fn is_empty(&self) -> bool {
        self.alive == 0 && self.waiting.is_empty()
    }
}
