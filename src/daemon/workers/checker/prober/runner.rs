//! The event loop of the probe thread.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rustc_hash::FxHashMap;
use tokio::sync::watch;
use tokio::task::{AbortHandle, Id, JoinSet};
use tracing::warn;
use vrrpd_model::config::VrrpScript;
use vrrpd_model::units::{Instant, LogLimit};
use vrrpd_proto::track::{ProbeKey, ProbeRun, ProbeSchedule, RunResult};
use vrrpd_sys::checker::{ProbeFailure, ProbeSet};
use vrrpd_sys::kernel::{self, DeadlineTimer};

use super::publisher::Publisher;
use crate::daemon::ipc::probes::key_of;

/// Minimum time between two warnings about probes that cannot be started.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Number of runs that a shortage never limits, because so few cannot be its cause.
const MIN_RUN_LIMIT: usize = 32;

/// The checks with their schedule, and the runs in progress.
pub(super) struct Runner {
    checks: FxHashMap<ProbeKey, Check>,
    schedule: ProbeSchedule,
    runs: JoinSet<(ProbeRun, Result<(), ProbeFailure>)>,
    /// While this many runs are in progress, checks whose last run has failed must wait. It is lowered after a shortage,
    /// so that dead servers cannot take all file descriptors from the checks that pass.
    run_limit: usize,
    waiting: VecDeque<ProbeRun>,
    /// When all runs in progress will have timed out.
    last_timeout: Instant,
    publisher: Publisher,
    /// Used instead of tokio's timers, which wake the thread twice for a long sleep.
    timer: DeadlineTimer,
    /// Tells the main thread when this one must next wake up, in nanoseconds.
    wakes_at: Arc<AtomicU64>,
    shortage_log: LogLimit<()>,
}

struct Check {
    probes: Arc<ProbeSet>,
    runs: Vec<AbortHandle>,
    /// Whether the last run has failed.
    has_failed: bool,
}

impl Runner {
    /// Creates a runner without checks. Must be called within the tokio runtime.
    pub(super) fn new(publisher: Publisher, wakes_at: Arc<AtomicU64>) -> io::Result<Self> {
        Ok(Self {
            checks: FxHashMap::default(),
            schedule: ProbeSchedule::default(),
            runs: JoinSet::new(),
            run_limit: usize::MAX,
            waiting: VecDeque::new(),
            last_timeout: Instant::ZERO,
            publisher,
            timer: DeadlineTimer::new()?,
            wakes_at,
            shortage_log: LogLimit::new(WARNING_INTERVAL),
        })
    }

    /// Runs the checks that the main thread has most recently set, until that thread drops its end of the channel.
    pub(super) async fn run(mut self, mut checks: watch::Receiver<Vec<VrrpScript>>) -> io::Result<()> {
        loop {
            let now = kernel::now();
            self.publisher.send_if_due(now);
            self.start_due(now);
            let deadline = Instant::earliest(&[self.schedule.deadline(), self.publisher.deadline()]);
            let timeout = (!self.runs.is_empty()).then_some(self.last_timeout);
            let wakes_at = Instant::earliest(&[deadline, timeout]).unwrap_or(Instant::MAX);
            self.wakes_at.store(wakes_at.as_nanos(), Ordering::Relaxed);
            self.timer.set(deadline)?;
            tokio::select! {
                biased;
                changed = checks.changed() => {
                    if changed.is_err() {
                        return Ok(());
                    }
                    let scripts = checks.borrow_and_update().clone();
                    self.configure(&scripts);
                }
                // An error is the end of a run that a reload has cancelled.
                Some(ended) = self.runs.join_next_with_id() => if let Ok((task, (run, outcome))) = ended {
                    self.finish(task, run, outcome);
                },
                () = self.publisher.resend_on_request() => {}
                result = self.timer.expired() => result?,
            }
        }
    }

    fn configure(&mut self, scripts: &[VrrpScript]) {
        let keys: Vec<ProbeKey> = scripts.iter().map(key_of).collect();
        let mut before = std::mem::take(&mut self.checks);
        for (key, script) in keys.iter().zip(scripts) {
            // The probes of an unchanged check are replaced too, so that a reload reads its `ca_file` again.
            let probes = Arc::new(ProbeSet::new(script.probes()));
            let (runs, has_failed) =
                before.remove(key).map(|check| (check.runs, check.has_failed)).unwrap_or_default();
            self.checks.insert(*key, Check { probes, runs, has_failed });
        }
        for run in before.into_values().flat_map(|check| check.runs) {
            run.abort();
        }
        self.waiting.retain(|run| self.checks.contains_key(&run.key));
        self.publisher.retain(|key| self.checks.contains_key(key));
        self.schedule.configure(kernel::now(), keys.into_iter().zip(scripts));
    }

    fn start_due(&mut self, now: Instant) {
        while let Some(run) = self.schedule.start_next(now) {
            if self.checks.get(&run.key).is_some_and(|check| check.has_failed) {
                self.waiting.push_back(run);
            } else {
                self.start(now, run);
            }
        }
        while self.runs.len() < self.run_limit
            && let Some(run) = self.waiting.pop_front()
        {
            self.start(now, run.starting_at(now));
        }
    }

    fn start(&mut self, now: Instant, run: ProbeRun) {
        let Some(check) = self.checks.get_mut(&run.key) else { return };
        let probes = check.probes.clone();
        self.last_timeout = self.last_timeout.max(now + run.timeout);
        check.runs.push(self.runs.spawn(async move { (run, probes.run(run.timeout).await) }));
    }

    fn finish(&mut self, task: Id, run: ProbeRun, outcome: Result<(), ProbeFailure>) {
        // A run can complete just before a reload cancels it.
        let Some(check) = self.checks.get_mut(&run.key) else { return };
        let Some(index) = check.runs.iter().position(|handle| handle.id() == task) else { return };
        check.runs.swap_remove(index);
        let now = kernel::now();
        if let Some(failure) = outcome.as_ref().err().filter(|failure| failure.is_shortage()) {
            if let Some(suppressed) = self.shortage_log.admit(now, &()) {
                warn!("Cannot run a probe, retrying: {failure}{suppressed}");
            }
            self.run_limit = (self.runs.len() / 2).max(MIN_RUN_LIMIT);
            return self.schedule.postpone(now, run);
        }
        if self.schedule.finish(now, run, outcome.is_ok()) {
            check.has_failed = outcome.is_err();
            let cause = outcome.err().map(|failure| failure.to_string().into());
            self.publisher.publish(run.key, RunResult::of_probes(now, cause));
        }
    }
}
