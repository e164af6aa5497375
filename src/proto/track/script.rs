//! Schedules the runs of a `vrrp_script` and combines their results into its state.

use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::VrrpScript;
use vrrpd_model::text::Redacted;
use vrrpd_model::units::{Instant, Rank, Weight};

use super::ranking::Ranking;
use super::{Outcome, RunEnd, RunResult};

/// Time from `SIGTERM` to `SIGKILL` for a track script, and from the first `SIGKILL` to the second.
const GRACE: Duration = Duration::from_secs(2);
/// Time between further `SIGKILL`s for a track script that is stuck in the kernel.
const KILL_REPEAT_INTERVAL: Duration = Duration::from_secs(10);
/// How late a script's timeout must be handled for the daemon to count as stalled. After a stall, the script may have
/// exited in time without the daemon having noticed.
const STALL_THRESHOLD: Duration = Duration::from_millis(50);
/// Maximum delay before retrying a track script that could not be started for lack of resources.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How much later than a probe's first run its service may come up, and still count as having been started with vrrpd.
const STARTUP_RACE_TIME: Duration = Duration::from_secs(1);

/// An operation on a track script that the caller must perform.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptAction {
    /// Start the script, and report its [`Outcome`].
    Run {
        /// Whether this is the track script's first run, whose standard error is logged if it fails.
        first: bool,
    },
    /// Send a signal to the process group of the running script.
    Kill(Signal),
}

/// A signal for a track script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    Term,
    Kill,
}

/// The state of a track script, which combines the results of its runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptState {
    /// The track script has not completed its first run yet.
    Unknown,
    Up,
    Down,
    /// The track script has no effect yet: it has never been able to run, or it has [`VrrpScript::unproven`] and has
    /// never succeeded.
    Unproven,
}

/// The state of a check with probes, from which a replacement VRRP process resumes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SavedCheck {
    pub is_up: bool,
    /// When the check entered this state.
    pub since: Instant,
}

/// The schedule and state of one `vrrp_script`. If it has probes, the checker process schedules them, and only their
/// results are passed to this type.
#[derive(Clone, Debug)]
pub struct ScriptMonitor {
    settings: Arc<VrrpScript>,
    next_run: Instant,
    run: Option<Run>,
    state: ScriptState,
    /// The number of consecutive results that contradict the script's current state; compared with `rise` or
    /// `fall`.
    contrary_results: u32,
    /// The last exit status; 0 before the first run.
    last_status: i32,
    last_result: Option<RunResult>,
    /// The last failed run. It differs from the last result while successes are counted toward `rise`.
    last_failure: Option<RunResult>,
    /// When the first run has ended of those that have failed since the last success.
    failing_since: Option<Instant>,
    /// When the last successful run has ended.
    passed_at: Option<Instant>,
    /// Why the script could not be executed in its last run.
    refusal: Option<Redacted>,
    /// When the script entered its state.
    since: Instant,
    /// Since when every attempt to start the script has failed for lack of resources.
    postponed_since: Option<Instant>,
    /// Whether the state comes from results that a previous VRRP process received.
    is_resumed: bool,
    has_ever_passed: bool,
    /// Set if the check runs the `probe` lines of an instance.
    ranking: Option<Ranking>,
}

#[derive(Clone, Copy, Debug)]
struct Run {
    /// When to send the next signal to the script.
    kill_at: Instant,
    /// The number of signals sent to the script so far. The run counts as failed once the first is sent.
    kills: u32,
    /// Whether the script's timeout has been extended because the daemon was stalled. It is extended only once, so that
    /// the script is still killed on an overloaded host.
    is_extended: bool,
}

impl ScriptMonitor {
    /// Creates a tracked script whose first run is due at `now`.
    pub fn new(settings: Arc<VrrpScript>, now: Instant) -> Self {
        let state = match (settings.unproven, settings.init_fail) {
            (true, _) => ScriptState::Unproven,
            (false, true) => ScriptState::Down,
            (false, false) => ScriptState::Unknown,
        };
        Self {
            ranking: settings.ranked_instance().map(|_| Ranking::default()),
            settings,
            next_run: now,
            run: None,
            state,
            contrary_results: 0,
            last_status: 0,
            last_result: None,
            last_failure: None,
            failing_since: None,
            passed_at: None,
            refusal: None,
            since: now,
            postponed_since: None,
            is_resumed: false,
            has_ever_passed: false,
        }
    }

    pub fn settings(&self) -> &Arc<VrrpScript> {
        &self.settings
    }

    /// Whether this monitor stays in use after a reload that has these `settings`.
    pub fn continues_as(&self, settings: &VrrpScript) -> bool {
        self.settings.is_same(settings) && (settings.unproven || !self.ignores_failures())
    }

    /// Whether the script's failures are ignored until its first success.
    pub fn ignores_failures(&self) -> bool {
        self.state == ScriptState::Unproven && self.settings.unproven
    }

    /// Returns the script's state. With `init_fail` it is down before the first result.
    pub fn state(&self) -> ScriptState {
        self.state
    }

    /// Returns the script's state for an instance that tracks it with `weight`. Without a weight, `init_fail` has no
    /// effect: the instance waits for the first result anyway, and `notify_fault` might stop the checked service.
    pub fn state_with(&self, weight: Weight) -> ScriptState {
        let is_initial_failure =
            self.settings.init_fail && self.state == ScriptState::Down && !self.has_result();
        if is_initial_failure && weight.is_fault() { ScriptState::Unknown } else { self.state }
    }

    /// Returns the number of consecutive runs whose result contradicts the track script's current state.
    pub fn contrary_results(&self) -> u32 {
        self.contrary_results
    }

    /// Whether any run of the script has finished.
    pub fn has_result(&self) -> bool {
        self.last_result.is_some() || self.is_resumed
    }

    /// Whether a run has succeeded since this process began to monitor the check.
    pub fn has_ever_passed(&self) -> bool {
        self.has_ever_passed
    }

    pub fn has_probes(&self) -> bool {
        !self.settings.probes().is_empty()
    }

    /// Returns the state to save for [`Self::resume`], or `None` before the first result.
    pub fn saved(&self) -> Option<SavedCheck> {
        self.has_result().then_some(SavedCheck { is_up: self.state == ScriptState::Up, since: self.since })
    }

    /// Continues in a saved state. Unlike after [`Self::assume`], a change needs `rise` or `fall` results.
    pub fn resume(&mut self, saved: SavedCheck) {
        self.state = if saved.is_up { ScriptState::Up } else { ScriptState::Down };
        self.since = saved.since;
        self.is_resumed = true;
        self.has_ever_passed |= saved.is_up;
        if let Some(ranking) = &mut self.ranking {
            ranking.reset(saved.is_up);
        }
    }

    /// Returns the rank that the check gives the node, if it runs the `probe` lines of an instance.
    pub fn rank(&self) -> Option<Rank> {
        self.ranking.map(Ranking::rank)
    }

    /// Keeps timeouts from lowering the rank `until` that time.
    pub fn keep_rank(&mut self, until: Instant) {
        if let Some(ranking) = &mut self.ranking {
            ranking.keep(until);
        }
    }

    /// Ends the effect of [`Self::keep_rank`] if its time has passed.
    pub fn expire_kept_rank(&mut self, now: Instant) {
        if let Some(ranking) = &mut self.ranking
            && ranking.deadline().is_some_and(|until| until <= now)
        {
            ranking.stop_keeping();
        }
    }

    /// Processes a result of the probes, unless it is a repetition. Returns whether the check's state changed.
    pub fn handle_probe_result(&mut self, result: RunResult) -> bool {
        let is_known = |last: &RunResult| last.end != RunEnd::NotRun && result.at <= last.at;
        !self.last_result.as_ref().is_some_and(is_known) && self.record_result(result)
    }

    /// Fails the check regardless of `fall`, because its probes have had no result for `silence`. Returns whether the
    /// check's state changed.
    pub fn handle_not_run(&mut self, now: Instant, silence: Duration) -> bool {
        let output = format!("no result from the checker process for {} s", silence.as_secs_f64());
        self.record_result(RunResult { at: now, end: RunEnd::NotRun, output: Some(output.into()) })
    }

    /// Returns the result of the last run that has ended or timed out.
    pub fn last_result(&self) -> Option<&RunResult> {
        self.last_result.as_ref()
    }

    /// Returns the last failed run, even if the script has succeeded since.
    pub fn last_failure(&self) -> Option<&RunResult> {
        self.last_failure.as_ref()
    }

    /// Returns since when all runs have failed.
    pub fn failing_since(&self) -> Option<Instant> {
        self.failing_since
    }

    /// Estimates when the service of a failed check has failed: between two runs. Returns `None` if the check is up, or
    /// has never passed.
    pub fn estimated_failure(&self) -> Option<Instant> {
        let passed_at = self.passed_at.filter(|_| self.state == ScriptState::Down)?;
        Some(passed_at + self.settings.interval / 2)
    }

    /// Estimates when the service has recovered from its last failure, which is before `rise` runs have passed.
    pub fn estimated_recovery(&self) -> Option<Instant> {
        Some(self.last_failure.as_ref()?.at + self.settings.interval / 2)
    }

    /// Returns when the script last changed between passing and failing, or else when it was configured.
    pub fn since(&self) -> Instant {
        self.since
    }

    /// Returns why the script has no effect on its instances although it is configured. Returns `None` before its
    /// first result.
    pub fn disabled_reason(&self) -> Option<Redacted> {
        let result = self.last_result.as_ref()?;
        match (self.state, &self.refusal) {
            (ScriptState::Up | ScriptState::Unproven, Some(refusal)) => Some(refusal.clone()),
            (ScriptState::Unproven, None) => Some(
                result
                    .describe()
                    .map(|end| format!("it is ignored until it first succeeds (last run {end})")),
            ),
            (ScriptState::Unknown | ScriptState::Up | ScriptState::Down, _) => None,
        }
    }

    /// Returns since when the host has lacked the resources to start the script, once several retries have failed.
    pub fn starved_since(&self, now: Instant) -> Option<Instant> {
        self.postponed_since.filter(|since| now.since(*since) >= 3 * RETRY_INTERVAL)
    }

    /// Returns the number of signals sent to the running script, or `None` if it is not running.
    pub fn kills(&self) -> Option<u32> {
        self.run.map(|run| run.kills)
    }

    /// Whether the track script has never been started.
    pub fn is_new(&self) -> bool {
        !self.has_result() && self.run.is_none()
    }

    /// Sets the track script's state until its first result, as inherited from the previous VRRP process.
    /// This has no effect on a script whose failures are ignored until its first success.
    pub fn assume(&mut self, state: ScriptState) {
        if !self.has_result() && self.state != ScriptState::Unproven {
            self.state = state;
        }
    }

    /// Returns when to call [`Self::handle_timeout`].
    pub fn deadline(&self) -> Instant {
        self.run.map_or(self.next_run, |run| run.kill_at.min(self.next_run))
    }

    /// Kills a run that has timed out and starts the next one if it is due. Returns whether the script's
    /// state changed.
    pub fn handle_timeout(&mut self, now: Instant, out: &mut Vec<ScriptAction>) -> bool {
        let changed = self.kill_if_late(now, out);
        if self.next_run <= now {
            self.start(now, out);
        }
        changed
    }

    /// Schedules the next run after the fraction `part` of the interval, so that scripts do not all run at
    /// once.
    pub fn spread(&mut self, now: Instant, part: f64) {
        self.next_run = now + self.settings.interval.mul_f64(part.clamp(0.0, 1.0));
    }

    /// Restarts the timeout when the script's process has started, which can take a while on a busy host.
    pub fn started(&mut self, now: Instant) {
        self.postponed_since = None;
        let time = self.timeout();
        if let Some(run) = self.run.as_mut().filter(|run| run.kills == 0) {
            run.kill_at = now + time;
        }
    }

    /// Processes the exit of a run. `output` is as in [`RunResult`]. Returns whether the script's state changed.
    pub fn handle_exit(&mut self, now: Instant, outcome: Outcome, output: Option<Redacted>) -> bool {
        self.postponed_since = None;
        match self.run.take() {
            // The failure was counted when the run timed out.
            Some(run) if run.kills > 0 => {
                // The next run was due a moment before the kill. Omitting it would double the time to reach `fall`.
                if self.timeout() == self.settings.interval {
                    self.next_run = now;
                }
                if let Some(result) = &mut self.last_result {
                    result.output = output;
                    self.last_failure = Some(result.clone());
                }
                false
            }
            Some(_) => self.result(now, outcome, output),
            None => false,
        }
    }

    /// Schedules a retry of a run that the host lacked the resources to start. The script's state and its
    /// `rise` and `fall` counts are unchanged.
    pub fn postpone(&mut self, now: Instant) {
        self.run = None;
        self.postponed_since.get_or_insert(now);
        self.next_run = self.next_run.min(now + RETRY_INTERVAL);
    }

    /// Terminates the running script, because it is no longer configured.
    pub fn end(&mut self, out: &mut Vec<ScriptAction>) {
        if self.run.is_some() {
            out.push(ScriptAction::Kill(Signal::Term));
        }
    }

    fn timeout(&self) -> Duration {
        self.settings.timeout.unwrap_or(self.settings.interval)
    }

    fn start(&mut self, now: Instant, out: &mut Vec<ScriptAction>) {
        let planned = self.next_run + self.settings.interval;
        self.next_run = if planned > now { planned } else { now + self.settings.interval };
        if self.run.is_some() {
            info!("Track script {} is already running, expect idle - skipping run", self.settings.name);
            return;
        }
        let kill_at = now + self.timeout();
        self.run = Some(Run { kill_at, kills: 0, is_extended: false });
        out.push(ScriptAction::Run { first: !self.has_result() });
    }

    fn kill_if_late(&mut self, now: Instant, out: &mut Vec<ScriptAction>) -> bool {
        let Some(run) = self.run.as_mut().filter(|run| run.kill_at <= now) else { return false };
        let first = run.kills == 0;
        if first && !run.is_extended && now.since(run.kill_at) >= STALL_THRESHOLD {
            run.is_extended = true;
            run.kill_at = now + STALL_THRESHOLD / 2;
            return false;
        }
        run.kills += 1;
        run.kill_at = now + if run.kills <= 2 { GRACE } else { KILL_REPEAT_INTERVAL };
        out.push(ScriptAction::Kill(if first { Signal::Term } else { Signal::Kill }));
        if first {
            warn!("VRRP_Script({}) timed out", self.settings.name);
        }
        first
            && self.record_result(RunResult { at: now, end: RunEnd::TimedOut(self.timeout()), output: None })
    }

    fn result(&mut self, now: Instant, outcome: Outcome, output: Option<Redacted>) -> bool {
        let result = RunResult { at: now, end: outcome.into(), output };
        if outcome == Outcome::Refused {
            return self.ignore(result);
        }
        // Every version of keepalived counts this as a success. It is usually a bash script, and the same on all nodes.
        if outcome == Outcome::CommandNotFound && !self.ignores_failures() {
            let has_changed = self.record_result(RunResult { end: RunEnd::Exited(0), ..result });
            self.refusal = Some(format!("its script {outcome}").into());
            return has_changed;
        }
        if let Outcome::Exited(status) = outcome
            && std::mem::replace(&mut self.last_status, status) != status
        {
            info!("Script `{}` now returning {status}", self.settings.name);
        }
        self.record_result(result)
    }

    /// Ignores a run in which the script could not be executed. That is no evidence about the service and is likely to
    /// happen on all nodes at once, so the state from earlier runs stays.
    fn ignore(&mut self, result: RunResult) -> bool {
        // After a reload has removed `strict_script_exec`, the failures that it caused must not last.
        let was_not_started = self.last_result.as_ref().is_some_and(|last| last.end == RunEnd::NotStarted);
        let is_down_without_run =
            self.state == ScriptState::Down && was_not_started && self.refusal.is_none();

        let reason = result.output.clone().unwrap_or_else(|| "it cannot be executed".into());
        if self.refusal.replace(reason.clone()).is_none() {
            warn!("VRRP_Script({}) cannot run and is ignored: {}", self.settings.name, reason.reveal());
        }
        let has_changed = is_down_without_run || (!self.has_result() && self.state != ScriptState::Unproven);
        if has_changed {
            self.since = result.at;
            self.state = ScriptState::Unproven;
        }
        self.last_failure = Some(result.clone());
        self.last_result = Some(result);
        has_changed
    }

    /// Whether the probes have only just failed their first run. Had that run come a moment later and passed, it would
    /// have needed no `rise`.
    fn is_in_startup_race(&self, now: Instant) -> bool {
        let has_only_failed = !self.has_ever_passed && !self.is_resumed;
        self.has_probes() && has_only_failed && now.since(self.since) < STARTUP_RACE_TIME
    }

    /// Applies the result of a run. Returns whether the state or the rank has changed.
    fn record_result(&mut self, result: RunResult) -> bool {
        let Some(mut ranking) = self.ranking else { return self.count_result(result) };
        let before = ranking.rank();
        if result.is_success() && self.is_in_startup_race(result.at) {
            ranking.reset(true);
        }

        let has_changed = self.count_result(result.clone());
        ranking.record(&result, self.state == ScriptState::Up);
        self.ranking = Some(ranking);
        if ranking.rank() != before {
            info!("VRRP_Script({}) ranks this node as {}", self.settings.name, ranking.rank());
        }
        has_changed || ranking.rank() != before
    }

    /// The first result sets the state at once; later changes need `rise` or `fall` consecutive results.
    fn count_result(&mut self, result: RunResult) -> bool {
        let success = result.is_success();
        let skips_rise = self.is_in_startup_race(result.at);
        self.has_ever_passed |= success;
        if success {
            self.failing_since = None;
            self.passed_at = Some(result.at);
        } else {
            self.failing_since.get_or_insert(result.at);
            self.last_failure = Some(result.clone());
        }
        self.refusal = None;
        let first = !self.has_result();
        self.last_result = Some(result.clone());
        let name = &self.settings.name;
        let (held, needed) = match self.state {
            ScriptState::Unproven if !success && self.settings.unproven => {
                if first {
                    let reason = logged_reason(&result);
                    warn!("VRRP_Script({name}) failed ({reason}) and is ignored until it first succeeds");
                }
                return false;
            }
            ScriptState::Unknown | ScriptState::Unproven => (None, 1),
            ScriptState::Up if result.end == RunEnd::NotRun => (Some(true), 1),
            ScriptState::Up => (Some(true), if first { 1 } else { self.settings.fall.get() }),
            ScriptState::Down => {
                (Some(false), if first || skips_rise { 1 } else { self.settings.rise.get() })
            }
        };
        if held == Some(success) {
            self.contrary_results = 0;
            return false;
        }
        self.contrary_results += 1;
        if self.contrary_results < needed {
            return false;
        }
        self.contrary_results = 0;
        self.state = if success { ScriptState::Up } else { ScriptState::Down };
        self.since = result.at;
        if success {
            info!("VRRP_Script({name}) succeeded");
        } else {
            warn!("VRRP_Script({name}) failed ({})", logged_reason(&result));
            // The output of a first run has been logged with its exit status.
            if let Some(output) = result.output.filter(|_| !first && !self.has_probes()) {
                warn!("Track script {name} output: {}", output.reveal());
            }
        }
        true
    }
}

/// Returns the reason for a failure as keepalived logs it.
fn logged_reason(result: &RunResult) -> String {
    match result.end {
        RunEnd::TimedOut(_) => "timed_out".to_owned(),
        RunEnd::Exited(_) | RunEnd::Killed(_) | RunEnd::NotStarted => result.end.to_string(),
        RunEnd::ProbesPassed
        | RunEnd::ProbeFailed
        | RunEnd::ProbeRefused
        | RunEnd::ProbeTimedOut
        | RunEnd::NotRun => result.parts().0.reveal().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use vrrpd_model::config::{Probe, ProbeEndpoint, ProbeHost, Test};

    use super::*;

    fn script(rise: u32, fall: u32) -> VrrpScript {
        VrrpScript {
            name: "check".into(),
            test: Test::Readable("/dev/null".into()),
            interval: Duration::from_secs(10),
            timeout: Some(Duration::from_secs(3)),
            weight: Weight::FAULT,
            reverse: false,
            rise: NonZeroU32::new(rise).unwrap(),
            fall: NonZeroU32::new(fall).unwrap(),
            init_fail: false,
            unproven: false,
        }
    }

    fn check(settings: VrrpScript) -> ScriptMonitor {
        ScriptMonitor::new(Arc::new(settings), Instant::ZERO)
    }

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    fn run(check: &mut ScriptMonitor, outcome: Outcome) -> ScriptState {
        let (now, mut out) = (check.deadline(), Vec::new());
        check.handle_timeout(now, &mut out);
        assert!(matches!(out[..], [ScriptAction::Run { .. }]));
        check.handle_exit(now, outcome, (outcome != OK).then(|| "no route".into()));
        check.state()
    }

    const OK: Outcome = Outcome::Exited(0);
    const BAD: Outcome = Outcome::Exited(1);

    #[test]
    fn the_first_result_sets_the_state_and_later_changes_need_rise_or_fall() {
        let mut check = check(script(3, 2));
        let results = [OK, BAD, OK, BAD, BAD, OK, OK, BAD, OK, OK, OK];
        let states: Vec<bool> = results.map(|result| run(&mut check, result) == ScriptState::Up).into();
        assert_eq!(states, [true, true, true, true, false, false, false, false, false, false, true]);
    }

    #[test]
    fn the_failure_and_its_start_are_kept_while_successes_count_toward_rise() {
        let mut check = check(script(2, 1));
        for outcome in [OK, BAD, BAD, OK] {
            run(&mut check, outcome);
        }
        assert_eq!((check.state(), check.since()), (ScriptState::Down, at(10)));
        assert_eq!(check.last_result().map(|result| (result.at, result.is_success())), Some((at(30), true)));
        assert_eq!(check.last_failure().unwrap().describe().to_string(), "exited with status 1: no route");
    }

    #[test]
    fn an_ignored_script_has_a_reason_from_its_first_result_until_it_succeeds() {
        let mut check = check(VrrpScript { unproven: true, ..script(1, 1) });
        assert_eq!(check.disabled_reason(), None);
        run(&mut check, BAD);
        assert!(check.disabled_reason().unwrap().contains("until it first succeeds (last run exited"));
        run(&mut check, Outcome::Refused);
        assert_eq!(check.disabled_reason().as_deref(), Some("no route"));
        run(&mut check, OK);
        assert_eq!(check.disabled_reason(), None);
    }

    #[test]
    fn init_fail_is_a_failure_that_the_first_result_may_lift() {
        let init_fail = || check(VrrpScript { init_fail: true, ..script(2, 1) });
        assert_eq!(init_fail().state(), ScriptState::Down);
        assert_eq!(run(&mut init_fail(), OK), ScriptState::Up);
        let mut failing = init_fail();
        let states = [BAD, OK, OK].map(|result| run(&mut failing, result));
        assert_eq!(states, [ScriptState::Down, ScriptState::Down, ScriptState::Up]);
    }

    #[test]
    fn an_inherited_state_lasts_until_the_first_result() {
        for init_fail in [false, true] {
            let mut check = check(VrrpScript { init_fail, ..script(3, 3) });
            check.assume(ScriptState::Up);
            assert_eq!(check.state(), ScriptState::Up);
            assert_eq!(run(&mut check, BAD), ScriptState::Down, "which decides alone");
            check.assume(ScriptState::Up);
            assert_eq!(check.state(), ScriptState::Down);
        }
    }

    #[test]
    fn death_by_signal_and_failure_to_start_are_failures() {
        for outcome in [Outcome::Killed(9), Outcome::NotStarted, Outcome::Exited(127)] {
            assert_eq!(run(&mut check(script(1, 1)), outcome), ScriptState::Down, "{outcome:?}");
        }
    }

    #[test]
    fn a_postponed_run_is_no_result_and_is_retried_within_a_second() {
        let mut check = check(script(1, 1));
        assert_eq!(run(&mut check, OK), ScriptState::Up);
        for _ in 0..10 {
            let (now, mut out) = (check.deadline(), Vec::new());
            assert!(!check.handle_timeout(now, &mut out));
            assert_eq!(out, [ScriptAction::Run { first: false }]);
            check.postpone(now);
            assert_eq!((check.state(), check.deadline()), (ScriptState::Up, now + RETRY_INTERVAL));
        }
    }

    #[test]
    fn a_timed_out_run_fails_and_gets_sigterm_then_sigkill() {
        let mut check = check(script(1, 1));
        let mut trace = Vec::new();
        let mut out = Vec::new();
        while check.deadline() <= at(26) {
            let due = check.deadline();
            let changed = check.handle_timeout(due, &mut out);
            trace.extend(out.drain(..).map(|action| (due, action, changed)));
        }
        let (term, kill) = (ScriptAction::Kill(Signal::Term), ScriptAction::Kill(Signal::Kill));
        let expected = [
            (at(0), ScriptAction::Run { first: true }, false),
            (at(3), term, true),
            (at(5), kill, false),
            (at(7), kill, false),
            (at(17), kill, false),
        ];
        assert_eq!(trace, expected);
        assert_eq!(check.state(), ScriptState::Down);
        assert!(
            !check.handle_exit(at(27), Outcome::Killed(9), Some("slow".into())),
            "the failure was counted already"
        );
        assert_eq!(check.last_failure().unwrap().describe().to_string(), "timed out after 3 s: slow");
    }

    #[test]
    fn a_hung_script_with_the_default_timeout_fails_once_per_interval() {
        let mut check = check(VrrpScript { timeout: None, ..script(1, 3) });
        run(&mut check, OK);
        while check.state() == ScriptState::Up {
            let (now, mut out) = (check.deadline(), Vec::new());
            check.handle_timeout(now, &mut out);
            if out == [ScriptAction::Kill(Signal::Term)] {
                check.handle_exit(now, Outcome::Killed(15), None);
            }
        }
        assert_eq!(check.since(), at(40));
    }

    #[test]
    fn a_failure_to_start_ends_once_such_runs_are_ignored() {
        let mut check = check(script(1, 1));
        let states = [OK, Outcome::NotStarted, Outcome::Refused].map(|outcome| run(&mut check, outcome));
        assert_eq!(states, [ScriptState::Up, ScriptState::Down, ScriptState::Unproven]);
    }

    #[test]
    fn an_unproven_script_is_ignored_until_it_succeeds() {
        for init_fail in [false, true] {
            let mut check = check(VrrpScript { unproven: true, init_fail, ..script(3, 2) });
            check.assume(ScriptState::Up);
            let states = [BAD, Outcome::Killed(9), BAD, OK, BAD, BAD].map(|result| run(&mut check, result));
            assert_eq!(states[..3], [ScriptState::Unproven; 3], "init_fail: {init_fail}");
            assert_eq!(
                states[3..],
                [ScriptState::Up, ScriptState::Up, ScriptState::Down],
                "then like any other"
            );
        }
    }

    #[test]
    fn a_script_that_cannot_run_is_ignored_unless_it_was_failing() {
        for init_fail in [false, true] {
            let mut refused = check(VrrpScript { init_fail, ..script(1, 1) });
            assert_eq!([0; 2].map(|_| run(&mut refused, Outcome::Refused)), [ScriptState::Unproven; 2]);
            assert_eq!(run(&mut refused, OK), ScriptState::Up);
            assert_eq!(run(&mut refused, BAD), ScriptState::Down);
            assert_eq!(run(&mut refused, Outcome::Refused), ScriptState::Down);
        }
    }

    #[test]
    fn a_run_that_cannot_be_executed_neither_fails_the_check_nor_hides_later_failures() {
        let mut passing = check(script(1, 1));
        assert_eq!([OK, Outcome::Refused].map(|result| run(&mut passing, result)), [ScriptState::Up; 2]);
        assert!(passing.disabled_reason().is_some());
        for mut check in [passing, check(script(1, 1))] {
            run(&mut check, Outcome::Refused);
            assert_eq!((run(&mut check, BAD), check.disabled_reason()), (ScriptState::Down, None));
        }
    }

    #[test]
    fn a_command_that_the_default_shell_lacks_is_reported_and_passes() {
        let mut check = check(script(1, 1));
        run(&mut check, BAD);
        assert_eq!(run(&mut check, Outcome::CommandNotFound), ScriptState::Up);
        assert!(check.disabled_reason().unwrap().contains("has no `#!` line"));
    }

    #[test]
    fn the_time_of_a_run_counts_from_the_start_of_its_process() {
        let mut check = check(script(1, 1));
        check.handle_timeout(at(0), &mut Vec::new());
        check.started(at(2));
        assert_eq!(check.deadline(), at(5));
    }

    #[test]
    fn a_local_stall_is_not_mistaken_for_a_script_timeout() {
        let mut out = Vec::new();
        let mut slept = check(script(1, 1));
        slept.handle_timeout(at(0), &mut out);
        out.clear();
        let late = at(3) + Duration::from_millis(900);
        assert!(!slept.handle_timeout(late, &mut out) && out.is_empty());
        assert!(slept.handle_exit(late, OK, None), "which was waiting");
        assert_eq!(slept.state(), ScriptState::Up);
        let mut hangs = check(script(1, 1));
        hangs.handle_timeout(at(0), &mut out);
        hangs.handle_timeout(late, &mut out);
        let mut late_again = hangs.clone();
        assert!(late_again.handle_timeout(at(5), &mut out), "and not put off for ever");
        assert!(hangs.handle_timeout(hangs.deadline(), &mut out) && hangs.deadline() < at(7), "soon after");
    }

    fn probed(check: &mut ScriptMonitor, second: u64, passes: bool) -> ScriptState {
        let failure = (!passes).then(|| "http://[::1]/ returned 503".into());
        check.handle_probe_result(RunResult::of_probes(at(second), failure));
        check.state()
    }

    #[test]
    fn a_repeated_probe_result_counts_once() {
        let mut check = check(script(1, 2));
        probed(&mut check, 1, true);
        assert_eq!([2, 2, 1].map(|second| probed(&mut check, second, false)), [ScriptState::Up; 3]);
        assert_eq!(probed(&mut check, 3, false), ScriptState::Down);
        let failure = check.last_failure().unwrap();
        assert_eq!((&*failure.describe(), failure.exit_status()), ("http://[::1]/ returned 503", None));
    }

    #[test]
    fn missing_probe_results_fail_the_check_at_once_and_recovery_needs_rise() {
        let mut check = check(script(2, 5));
        probed(&mut check, 1, true);
        assert!(check.handle_not_run(at(4), Duration::from_secs(3)));
        let cause = check.last_failure().unwrap().describe().to_string();
        assert_eq!(cause, "not run: no result from the checker process for 3 s");
        assert_eq!(
            [5, 6].map(|second| probed(&mut check, second, true)),
            [ScriptState::Down, ScriptState::Up]
        );
    }

    #[test]
    fn a_probe_needs_no_rise_for_a_service_that_comes_up_just_after_its_first_run() {
        let probe = Probe::Tcp(ProbeEndpoint { host: ProbeHost::Localhost, port: 80 });
        for (delay, expected) in [(150, ScriptState::Up), (1000, ScriptState::Down)] {
            let mut check = check(VrrpScript { test: Test::Probes(vec![probe.clone()]), ..script(200, 2) });
            assert_eq!(probed(&mut check, 1, false), ScriptState::Down);
            check.handle_probe_result(RunResult::of_probes(at(1) + Duration::from_millis(delay), None));
            assert_eq!(check.state(), expected);
        }
    }

    #[test]
    fn a_resumed_check_keeps_its_state_until_rise_or_fall() {
        for is_up in [false, true] {
            let (mut check, saved) = (check(script(2, 2)), SavedCheck { is_up, since: at(1) });
            check.resume(saved);
            check.assume(ScriptState::Up);
            probed(&mut check, 5, !is_up);
            assert_eq!(check.saved(), Some(saved));
            probed(&mut check, 6, !is_up);
            assert_eq!(check.saved(), Some(SavedCheck { is_up: !is_up, since: at(6) }));
        }
    }

    #[test]
    fn a_result_without_a_run_is_ignored() {
        let mut check = check(script(1, 1));
        assert!(!check.handle_exit(at(0), BAD, None));
        assert_eq!(check.state(), ScriptState::Unknown);
    }
}
