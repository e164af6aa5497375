//! The event loop of the probe thread.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rustc_hash::FxHashMap;
use tokio::sync::watch;
use tracing::warn;
use vrrpd_model::config::Probe;
use vrrpd_model::units::{Instant, LogLimit};
use vrrpd_proto::track::{ClientRun, ProbeKey, ProbeRun, ProbeSchedule, RunResult};
use vrrpd_sys::checker::{Closing, PortBudget};
use vrrpd_sys::kernel::{self, DeadlineTimer};

use super::publisher::Publisher;
use super::runs::Runs;
use crate::daemon::ipc::check_client::RunOutcome;
use crate::daemon::ipc::probes::{ClientRunRequest, ProbeList, ProbeReport, ProbeRequest, key_of};
use crate::daemon::workers::checker::client::ProcessSettings;

/// Minimum time between two warnings about probes that cannot be started.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Number of runs that a shortage never limits, because so few cannot be its cause.
const MIN_RUN_LIMIT: usize = 32;
/// Older requests for client probes have queued up while no checker process was running, and would all run at once.
const MAX_REQUEST_AGE: Duration = Duration::from_secs(1);

/// What the main thread tells the probe thread to run.
#[derive(Clone, Default)]
pub(super) struct Plan {
    pub(super) list: ProbeList,
    /// The settings for a check client; `None` in an unprivileged process, which needs none.
    pub(super) client: Option<ProcessSettings>,
}

/// The checks with their schedule, and the runs in progress.
pub(super) struct Runner {
    checks: FxHashMap<ProbeKey, Check>,
    schedule: ProbeSchedule,
    /// These have no schedule here, because only the VRRP process knows when they can run.
    client_probes: FxHashMap<ProbeKey, ClientCheck>,
    runs: Runs,
    /// While this many runs are in progress, checks whose last run has failed must wait. It is lowered after a shortage,
    /// so that dead servers cannot take all file descriptors from the checks that pass.
    run_limit: usize,
    waiting: VecDeque<ProbeRun>,
    publisher: Publisher,
    /// Used instead of tokio's timers, which wake the thread twice for a long sleep.
    timer: DeadlineTimer,
    /// Tells the main thread when this one must next wake up, in nanoseconds.
    wakes_at: Arc<AtomicU64>,
    shortage_log: LogLimit<()>,
}

#[derive(Clone)]
struct Check {
    probes: Arc<[Probe]>,
    closing: Closing,
    /// Whether the last run has failed.
    has_failed: bool,
}

#[derive(Clone)]
struct ClientCheck {
    check: Check,
    timeout: Duration,
}

impl Check {
    fn new(probes: &[Probe], interval: Duration, ports: &mut PortBudget) -> Self {
        let connections = probes
            .iter()
            .filter(|probe| matches!(probe, Probe::Tcp(_) | Probe::Exchange(_) | Probe::Http(_)));
        Self { probes: probes.into(), closing: ports.allot(connections.count(), interval), has_failed: false }
    }
}

impl Runner {
    /// Creates a runner without checks. Must be called within the tokio runtime.
    pub(super) fn new(runs: Runs, publisher: Publisher, wakes_at: Arc<AtomicU64>) -> io::Result<Self> {
        Ok(Self {
            checks: FxHashMap::default(),
            schedule: ProbeSchedule::default(),
            client_probes: FxHashMap::default(),
            runs,
            run_limit: usize::MAX,
            waiting: VecDeque::new(),
            publisher,
            timer: DeadlineTimer::new()?,
            wakes_at,
            shortage_log: LogLimit::new(WARNING_INTERVAL),
        })
    }

    /// Runs the checks that the main thread has most recently set, until that thread drops its end of the channel.
    pub(super) async fn run(mut self, mut plan: watch::Receiver<Plan>) -> io::Result<()> {
        loop {
            let now = kernel::now();
            self.publisher.send_if_due(now);
            self.start_due(now);
            let deadline = Instant::earliest(&[
                self.schedule.deadline(),
                self.publisher.deadline(),
                self.runs.heartbeat_deadline(now),
            ]);
            let wakes_at = Instant::earliest(&[deadline, self.runs.local_timeout()]).unwrap_or(Instant::MAX);
            self.wakes_at.store(wakes_at.as_nanos(), Ordering::Relaxed);
            self.timer.set(deadline)?;
            tokio::select! {
                biased;
                changed = plan.changed() => {
                    if changed.is_err() {
                        return Ok(());
                    }
                    let next = plan.borrow_and_update().clone();
                    self.configure(next);
                }
                ended = self.runs.next() => for (run, outcome) in ended {
                    self.finish(run, outcome);
                },
                request = self.publisher.next_request() => match request {
                    Some(ProbeRequest::Resend) => self.publisher.resend(),
                    Some(ProbeRequest::RunClientProbes { requested_at, runs }) => {
                        self.start_client_probes(requested_at, &runs);
                    }
                    None => {}
                },
                result = self.timer.expired() => result?,
            }
        }
    }

    fn configure(&mut self, Plan { list, client }: Plan) {
        let keys: Vec<ProbeKey> = list.checks().iter().map(key_of).collect();
        let before = std::mem::take(&mut self.checks);
        let mut ports = PortBudget::default();
        for (key, script) in keys.iter().zip(list.checks()) {
            let has_failed = before.get(key).is_some_and(|check| check.has_failed);
            let check = Check::new(script.probes(), script.interval, &mut ports);
            self.checks.insert(*key, Check { has_failed, ..check });
        }
        self.client_probes.clear();
        for client_probe in list.client_probes() {
            let check = Check::new(&client_probe.probes, client_probe.timing.period(), &mut ports);
            let check = ClientCheck { check, timeout: client_probe.timing.timeout() };
            let key = key_of(client_probe);
            self.client_probes.insert(key.of_own_test(), check.clone());
            self.client_probes.insert(key, check);
        }

        let is_configured =
            |key: &ProbeKey| self.checks.contains_key(key) || self.client_probes.contains_key(key);
        self.runs.retain(is_configured);
        self.runs.configure(&list, client);
        self.waiting.retain(|run| is_configured(&run.key));
        self.publisher.retain(is_configured);
        self.schedule.configure(kernel::now(), keys.into_iter().zip(list.checks()));
    }

    fn start_client_probes(&mut self, requested_at: Instant, requests: &[ClientRunRequest]) {
        let now = kernel::now();
        if now.since(requested_at) > MAX_REQUEST_AGE {
            return;
        }
        for request in requests {
            // The checks on which an election depends must keep their file descriptors.
            if self.runs.count() < self.run_limit
                && let Some(ClientCheck { check, timeout }) = self.client_probes.get(&request.key)
            {
                let run = ProbeRun::new(request.key, *timeout, now);
                self.runs.start_client_probe(
                    now,
                    run,
                    &request.select(&check.probes),
                    check.closing,
                    request.own,
                );
            }
        }
    }

    fn start_due(&mut self, now: Instant) {
        while let Some(run) = self.schedule.start_next(now) {
            if self.checks.get(&run.key).is_some_and(|check| check.has_failed) {
                self.waiting.push_back(run);
            } else {
                self.start(now, run);
            }
        }
        while self.runs.count() < self.run_limit
            && let Some(run) = self.waiting.pop_front()
        {
            self.start(now, run.starting_at(now));
        }
    }

    fn start(&mut self, now: Instant, run: ProbeRun) {
        if let Some(check) = self.checks.get(&run.key) {
            self.runs.start_check(now, run, &check.probes, check.closing);
        }
    }

    fn finish(&mut self, run: ProbeRun, outcome: RunOutcome) {
        let now = kernel::now();
        let result = match outcome {
            RunOutcome::Passed => RunResult::of_probes(now, None),
            RunOutcome::ProbeFailed(kind, cause) => RunResult::of_failure(now, kind, cause),
            RunOutcome::Failed(cause, _) => RunResult::of_probes(now, Some(cause)),
            RunOutcome::Client { failure, flows } => {
                if self.client_probes.contains_key(&run.key) {
                    let ended = ClientRun { began: run.started(), failure, flows };
                    self.publisher.publish(run.key, ProbeReport::Client(ended));
                }
                return;
            }
            RunOutcome::Unknown(shortage) => {
                if let Some(suppressed) = self.shortage_log.admit(now, &()) {
                    warn!("Cannot run a probe, retrying: {shortage}{suppressed}");
                }
                self.run_limit = (self.runs.count() / 2).max(MIN_RUN_LIMIT);
                return self.schedule.postpone(now, run);
            }
        };
        if let Some(check) = self.checks.get_mut(&run.key)
            && self.schedule.finish(now, run, result.is_success())
        {
            check.has_failed = !result.is_success();
            self.publisher.publish(run.key, ProbeReport::Check(result));
        }
    }
}
