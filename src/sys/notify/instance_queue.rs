//! Decides when the notify scripts of one instance or sync group start, and whether they run once more.
//!
//! A script waits only briefly for those of earlier states, because clients may depend on it. An earlier script can
//! therefore finish last and undo its work. The scripts of the current state are then repeated.

use std::collections::VecDeque;
use std::time::Duration;

use vrrpd_model::units::Instant;

/// A script that runs longer is a service in the foreground, which neither causes nor delays a repetition.
pub(super) const FOREGROUND_AGE: Duration = Duration::from_secs(60);
/// The longest time that notify scripts still wait for earlier ones after the shutdown has begun.
pub(super) const STOP_WAIT_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of state changes whose notify scripts are queued.
pub(super) const MAX_WAITING: usize = 32;

/// Identifies a started notify script; never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct RunId(pub(super) u64);

/// The reason why notify scripts are started now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StartReason {
    /// The scripts of the previous state have exited, the wait is disabled, or the daemon is shutting down.
    Due,
    /// The scripts of the previous state are still running, but the wait for them has timed out.
    Overlapping,
    /// A script of an earlier state has exited after these scripts.
    Repetition,
}

/// The queued notify scripts of one state change, which start together.
#[derive(Debug)]
struct Batch<H> {
    scripts: Vec<H>,
    queued_at: Instant,
    /// Limits the wait from `queued_at`, and also from the start of each earlier script.
    wait: Duration,
}

/// A notify script that has not exited.
#[derive(Clone, Copy, Debug)]
struct Run {
    id: RunId,
    started: Instant,
    /// Whether the scripts of a later state change have started.
    is_overtaken: bool,
}

/// The queued and running notify scripts of one instance or sync group.
#[derive(Debug)]
pub(super) struct InstanceQueue<H> {
    waiting: VecDeque<Batch<H>>,
    /// In the order of their starts.
    running: Vec<Run>,
    /// The running `notify_master_rx_lower_pri` script.
    lower_priority_script: Option<RunId>,
    /// The scripts that a repetition would run.
    repeatable: Vec<H>,
    /// Whether a script of an earlier state has exited after all those of the current state.
    needs_repetition: bool,
    /// At shutdown, the time after which notify scripts start without waiting for earlier ones.
    stop_deadline: Option<Instant>,
}

impl<H> Default for InstanceQueue<H> {
    fn default() -> Self {
        Self {
            waiting: VecDeque::new(),
            running: Vec::new(),
            lower_priority_script: None,
            repeatable: Vec::new(),
            needs_repetition: false,
            stop_deadline: None,
        }
    }
}

impl<H> InstanceQueue<H> {
    /// Records a state change, and queues its scripts for at most `wait`. Returns how many of the oldest state changes
    /// were dropped to make room.
    pub(super) fn push(&mut self, now: Instant, scripts: Vec<H>, wait: Duration) -> usize {
        self.repeatable.clear();
        self.needs_repetition = false;
        if !scripts.is_empty() {
            self.waiting.push_back(Batch { scripts, queued_at: now, wait });
        }

        let excess = self.waiting.len().saturating_sub(MAX_WAITING);
        self.waiting.drain(..excess);
        excess
    }

    /// Sets the scripts that a repetition runs, until the next state change.
    pub(super) fn set_repeatable(&mut self, scripts: Vec<H>) {
        self.repeatable = scripts;
    }

    pub(super) fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Begins the shutdown, which limits the time that notify scripts wait for earlier ones.
    pub(super) fn stop(&mut self, now: Instant) {
        self.stop_deadline.get_or_insert(now + STOP_WAIT_TIMEOUT);
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.stop_deadline.is_some()
    }

    /// When the next scripts start, unless a running script exits earlier.
    pub(super) fn deadline(&self) -> Option<Instant> {
        match self.waiting.front() {
            Some(batch) => Some(self.start_time(batch)),
            None => self.repetition_time(),
        }
    }

    fn start_time(&self, batch: &Batch<H>) -> Instant {
        let Some(latest) = self.running.iter().map(|run| run.started).max() else { return Instant::ZERO };
        let timeout = latest.min(batch.queued_at) + batch.wait;
        self.stop_deadline.map_or(timeout, |deadline| deadline.min(timeout))
    }

    fn repetition_time(&self) -> Option<Instant> {
        if !self.needs_repetition || self.repeatable.is_empty() || self.is_stopping() {
            return None;
        }
        let earlier = self.running.iter().filter(|run| run.is_overtaken);
        Some(earlier.map(|run| run.started + FOREGROUND_AGE).max().unwrap_or(Instant::ZERO))
    }

    /// Takes the scripts that start at `now`, if any. The caller passes each to [`Self::record_start`].
    pub(super) fn take_due(&mut self, now: Instant) -> Option<(StartReason, Vec<H>)> {
        if self.deadline()? > now {
            return None;
        }
        let Some(batch) = self.waiting.pop_front() else {
            self.needs_repetition = false;
            return Some((StartReason::Repetition, std::mem::take(&mut self.repeatable)));
        };

        let has_timed_out = self.has_script_of_latest_batch() && !batch.wait.is_zero() && !self.is_stopping();
        for run in &mut self.running {
            run.is_overtaken = true;
        }
        Some((if has_timed_out { StartReason::Overlapping } else { StartReason::Due }, batch.scripts))
    }

    pub(super) fn record_start(&mut self, id: RunId, now: Instant) {
        self.running.push(Run { id, started: now, is_overtaken: false });
    }

    /// Records a script that a previous VRRP process has started.
    pub(super) fn adopt(&mut self, id: RunId, started: Instant, is_overtaken: bool) {
        self.running.push(Run { id, started, is_overtaken });
    }

    /// Whether `notify_master_rx_lower_pri` may start. Since a peer can trigger this script at will, it is skipped while
    /// its previous run continues or other scripts are queued.
    pub(super) fn admits_lower_priority_script(&self) -> bool {
        self.lower_priority_script.is_none() && self.waiting.is_empty()
    }

    pub(super) fn record_lower_priority_start(&mut self, id: RunId, now: Instant) {
        self.lower_priority_script = Some(id);
        self.record_start(id, now);
    }

    pub(super) fn record_exit(&mut self, id: RunId, now: Instant) {
        let Some(index) = self.running.iter().position(|run| run.id == id) else { return };
        let run = self.running.remove(index);
        self.lower_priority_script.take_if(|script| *script == id);

        let is_foreground_service = now.since(run.started) > FOREGROUND_AGE;
        let has_current_state_finished = self.waiting.is_empty() && !self.has_script_of_latest_batch();
        if run.is_overtaken && !is_foreground_service && has_current_state_finished {
            self.needs_repetition = true;
        }
    }

    fn has_script_of_latest_batch(&self) -> bool {
        self.running.iter().any(|run| !run.is_overtaken && Some(run.id) != self.lower_priority_script)
    }

    /// Returns the scripts that have not exited, oldest first.
    pub(super) fn running(&self) -> impl Iterator<Item = RunId> {
        self.running.iter().map(|run| run.id)
    }

    /// Whether a script is still running although those of a later state change have started.
    pub(super) fn is_overtaken(&self, id: RunId) -> bool {
        self.running.iter().any(|run| run.id == id && run.is_overtaken)
    }

    /// Whether no notify script of this instance is queued or running.
    pub(super) fn is_empty(&self) -> bool {
        self.running.is_empty() && self.waiting.is_empty()
    }
}
