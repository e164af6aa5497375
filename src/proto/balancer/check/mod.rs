//! The state of one health check: when it runs next, and how probe results and retries make it up or down.

pub(super) mod messages;
pub(super) mod status;

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;

use super::check_plan::{CheckPlan, Subject};
use super::{Action, CheckFailure, CheckId, Outcome, ProbeKind, ServerProbe};

/// Upper bound for the amount that a `FILE_CHECK` adds to or subtracts from a weight.
const MAX_WEIGHT_ADJUSTMENT: i64 = 1 << 32;

/// How a new health check behaves until its first result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum InitialState {
    /// The real server was configured at startup. It gets traffic at once, and its first failed probe removes
    /// it without retries.
    Provisional,
    /// The real server was added by a reload. Its failed probes are retried as usual.
    Added,
    /// The real server already gets traffic and keeps it until the check fails, even with `alpha`.
    Up,
    /// The real server was down before, and stays down until the health check passes.
    Down,
}

/// What the result of one probe means for its health check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CheckResult {
    /// One of the health check's URLs has passed, and others remain to be probed.
    Partial(Arc<ServerProbe>),
    Passed {
        was_up: bool,
        is_first: bool,
    },
    /// The probe has failed, but the health check has retries left.
    Retrying(CheckFailure),
    /// The probe has failed, but the health check has never succeeded and its failures are ignored until it
    /// does.
    Ignored {
        why: Redacted,
        is_first: bool,
    },
    /// The probe has failed and no retries are left, so the health check is down.
    Failed {
        why: CheckFailure,
        /// Number of retries before the failure took effect.
        retries: u32,
        was_up: bool,
        is_first: bool,
    },
    /// A local error prevented the probe, so the state of the health check is unchanged.
    Unknown {
        why: String,
        /// The previous probe of the health check ended with the same local error.
        is_repeated: bool,
    },
}

/// One health check of a real server, with its current state.
#[derive(Clone, Debug)]
pub(super) struct Check {
    pub(super) id: CheckId,
    pub(super) plan: CheckPlan,
    pub(super) is_up: bool,
    /// The health check's first failure takes effect without retries.
    is_provisional: bool,
    /// The health check has never succeeded, and its failures are ignored until it does.
    is_unproven: bool,
    /// Only results of this process count: an earlier one may have had its health checks suspended.
    pub(super) has_result: bool,
    /// An earlier checker process has reported the state of the health check.
    is_resumed: bool,
    /// Number of consecutive failed probes of the health check.
    failures: u32,
    /// Index of the next probe to run, for a health check with several URLs.
    step: usize,
    /// Start time of the probe in progress.
    since: Option<Instant>,
    /// Start time of the next probe.
    pub(super) next: Option<Instant>,
    weight_effect: WeightEffect,
    /// The local error that prevented the last probe, if any.
    unknown: Option<Box<str>>,
    last: Option<ProbeRecord>,
    /// Since when the results of the probes have been ignored or unobtainable.
    ignored_since: Option<Instant>,
}

/// The times and the result of a completed health check probe.
#[derive(Clone, Debug)]
struct ProbeRecord {
    started: Instant,
    ended: Instant,
    /// Index of the probe within its health check, which has one probe per URL.
    step: usize,
    outcome: Outcome,
}

/// The effect of a health check on the weight of its real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WeightEffect {
    Nothing,
    /// The health check replaces the real server's configured weight with this value.
    Weight(u32),
    /// The health check adds this value to the real server's configured weight.
    Adjustment(i64),
}

impl Check {
    /// Creates a health check. With `is_unproven`, it ignores failures until its first success.
    pub(super) fn new(id: CheckId, plan: CheckPlan, initial: InitialState, is_unproven: bool) -> Self {
        let alpha = plan.timing.alpha && initial != InitialState::Up;
        let may_retry = matches!(plan.first_probe(), Some(ServerProbe { kind: ProbeKind::Smtp { .. }, .. }));
        Self {
            id,
            // A check whose failures are ignored cannot be why its server was down, and it might never pass.
            is_up: (initial != InitialState::Down || is_unproven) && !alpha,
            is_unproven,
            is_provisional: initial == InitialState::Provisional && !may_retry,
            has_result: false,
            is_resumed: false,
            failures: 0,
            step: 0,
            since: None,
            next: None,
            weight_effect: WeightEffect::Nothing,
            unknown: None,
            last: None,
            ignored_since: None,
            plan,
        }
    }

    /// Returns the amount that the health check adds to the `configured` weight of its real server.
    pub(super) fn weight_adjustment(&self, configured: u32) -> i64 {
        match self.weight_effect {
            WeightEffect::Nothing => 0,
            WeightEffect::Weight(weight) => i64::from(weight) - i64::from(configured),
            WeightEffect::Adjustment(adjustment) => adjustment,
        }
    }

    /// Whether the health check sends probes, unlike `FILE_CHECK` and `BFD_CHECK`.
    pub(super) fn has_probes(&self) -> bool {
        matches!(self.plan.subject, Subject::Probes { .. })
    }

    /// Whether this is a `MISC_CHECK` with `misc_dynamic`, whose exit status sets the weight.
    pub(super) fn is_dynamic(&self) -> bool {
        self.plan.subject.program().is_some_and(|(_, is_dynamic)| is_dynamic)
    }

    fn is_misc_check(&self) -> bool {
        self.plan.subject.program().is_some()
    }

    /// Returns when the last probe of the health check ended.
    pub(super) fn last_probed_at(&self) -> Option<Instant> {
        self.last.as_ref().map(|last| last.ended)
    }

    /// Returns since when the health check has been unable to take its real server down: it cannot run, or it fails and
    /// has never succeeded.
    pub(super) fn ignored_since(&self) -> Option<Instant> {
        self.ignored_since.filter(|_| self.is_unproven || self.unknown.is_some())
    }

    /// Adopts the weight found in the IPVS table as a `misc_dynamic` script's result, until the script runs again.
    pub(super) fn assume_weight(&mut self, weight: u32) {
        self.weight_effect = WeightEffect::Weight(weight);
    }

    /// Records that the health check continues one of an earlier checker process.
    pub(super) fn mark_resumed(&mut self) {
        self.is_resumed = !self.is_unproven;
    }

    /// Whether `result` is a success that an earlier checker process may already have reported.
    pub(super) fn may_repeat(&self, result: &CheckResult) -> bool {
        self.is_resumed && matches!(result, CheckResult::Passed { is_first: true, .. })
    }

    /// Whether the health check has no scheduled or running probe, because it is new or suspended.
    pub(super) fn is_idle(&self) -> bool {
        self.next.is_none() && self.since.is_none()
    }

    /// Starts the next probe. Returns `None` for `FILE_CHECK` and `BFD_CHECK`, which send no probes.
    pub(super) fn begin(&mut self, now: Instant) -> Option<Arc<ServerProbe>> {
        self.next = None;
        let Subject::Probes { probes, .. } = &self.plan.subject else { return None };
        self.since = Some(now);
        probes.get(self.step).cloned()
    }

    /// Suspends the health check. Returns whether a probe was in progress and must be cancelled.
    pub(super) fn suspend(&mut self) -> bool {
        self.next = None;
        // A round in progress is outdated when the check resumes, and finishing it would delay a recovery.
        self.step = 0;
        self.failures = 0;
        self.since.take().is_some()
    }

    /// Applies reloaded settings to a health check and keeps its state. A changed `delay_loop` reschedules
    /// the next probe.
    pub(super) fn reconfigure(&mut self, plan: CheckPlan) {
        if self.failures == 0 && self.plan.timing.delay_loop != plan.timing.delay_loop {
            self.next = None;
        }
        self.is_unproven &= plan.timing.unproven;
        self.plan = plan;
    }

    /// Records the result of the running probe and schedules the next one. Returns `None` if no probe was
    /// running.
    pub(super) fn record_outcome(&mut self, now: Instant, outcome: Outcome) -> Option<CheckResult> {
        let since = self.since.take()?;
        // A `MISC_CHECK` runs at a fixed rate, regardless of how long each run takes.
        let is_misc_check = self.is_misc_check();
        self.last =
            Some(ProbeRecord { started: since, ended: now, step: self.step, outcome: outcome.clone() });
        let before = self.unknown.take();
        let (pause, result) = match outcome {
            // `misc_dynamic` maps exit status 2 to weight 0, but shells and grep exit with 2 on a usage error.
            Outcome::Passed { weight: Some(0) } if self.is_unproven => self.ignore("weight 0".into()),
            Outcome::Passed { weight } => self.passed(weight),
            Outcome::CommandNotFound if self.is_unproven => self.ignore("command not found".into()),
            Outcome::CommandNotFound => self.passed(None),
            Outcome::Failed(why) if self.is_unproven => self.ignore(why.reason()),
            Outcome::Failed(why) => self.failed(why),
            Outcome::Unknown(why) => {
                let is_repeated = before.as_deref() == Some(&*why);
                self.unknown = Some(why.as_str().into());
                (self.plan.timing.delay_loop, CheckResult::Unknown { why, is_repeated })
            }
        };
        let is_ignored = matches!(result, CheckResult::Ignored { .. } | CheckResult::Unknown { .. });
        self.ignored_since = is_ignored.then(|| self.ignored_since.unwrap_or(now));
        self.next = Some(if is_misc_check { (since + pause).max(now) } else { now + pause });
        Some(result)
    }

    fn passed(&mut self, weight: Option<u32>) -> (Duration, CheckResult) {
        let Subject::Probes { probes, fast_recovery } = &self.plan.subject else {
            return (self.plan.timing.delay_loop, self.mark_up());
        };
        let recovers = !self.is_up || !self.has_result;
        let pause = if *fast_recovery && recovers { Duration::ZERO } else { self.plan.timing.delay_loop };
        let probe = Arc::clone(probes.get(self.step).unwrap_or(&probes.first));
        // A failed URL is retried alone. Once it passes, all URLs are probed again.
        let had_failed = !self.is_up && self.failures > 0 && matches!(probe.kind, ProbeKind::Http(_));
        let last = self.step + 1 == probes.count();
        self.step = if last || had_failed { 0 } else { self.step + 1 };
        self.failures = 0;
        if had_failed || !last {
            return (pause, CheckResult::Partial(probe));
        }
        self.weight_effect = match weight {
            Some(weight) if self.is_dynamic() => WeightEffect::Weight(weight),
            Some(_) | None => WeightEffect::Nothing,
        };
        (self.plan.timing.delay_loop, self.mark_up())
    }

    fn ignore(&mut self, why: Redacted) -> (Duration, CheckResult) {
        let is_first = !std::mem::replace(&mut self.has_result, true);
        (self.plan.timing.delay_loop, CheckResult::Ignored { why, is_first })
    }

    fn mark_up(&mut self) -> CheckResult {
        let was_unproven = std::mem::take(&mut self.is_unproven);
        let is_first = !std::mem::replace(&mut self.has_result, true) || was_unproven;
        self.is_provisional = false;
        CheckResult::Passed { was_up: std::mem::replace(&mut self.is_up, true), is_first }
    }

    fn failed(&mut self, why: CheckFailure) -> (Duration, CheckResult) {
        let Some(probe) = self.plan.first_probe() else {
            return (self.plan.timing.delay_loop, self.mark_down(why, 0));
        };
        let timing = &self.plan.timing;
        // `SMTP_CHECK` is retried even while the server is down.
        let (may_retry, http) = match probe.kind {
            ProbeKind::Smtp { .. } => (true, false),
            ProbeKind::Http(_) => (self.is_up, true),
            _ => (self.is_up, false),
        };
        let retries = self.failures;
        if may_retry && !self.is_provisional && retries < timing.retry {
            self.failures += 1;
            return (timing.delay_before_retry, CheckResult::Retrying(why));
        }
        let pause = if http { timing.delay_loop.max(timing.delay_before_retry) } else { timing.delay_loop };
        // A check that is retried while it is down gets all its retries again in each round.
        self.failures = if http { 1 } else { 0 };
        (pause, self.mark_down(why, retries))
    }

    fn mark_down(&mut self, why: CheckFailure, retries: u32) -> CheckResult {
        let is_first = !std::mem::replace(&mut self.has_result, true);
        self.is_provisional = false;
        self.weight_effect = WeightEffect::Nothing;
        CheckResult::Failed { why, retries, was_up: std::mem::replace(&mut self.is_up, false), is_first }
    }

    /// Applies the value of a tracked file to a `FILE_CHECK`. Returns whether the check's state or weight
    /// changed.
    pub(super) fn apply_file_value(&mut self, path: &str, value: i32) -> bool {
        let Subject::File { path: own, factor, reverse } = &self.plan.subject else { return false };
        if own != path {
            return false;
        }
        let product = i64::from(value) * factor;
        let is_up = if *factor == 0 { (value != 0) == *reverse } else { product > i64::from(i32::MIN) };
        // The bound exceeds any weight, yet the sum over several files cannot overflow.
        let adjustment = product.clamp(-MAX_WEIGHT_ADJUSTMENT, MAX_WEIGHT_ADJUSTMENT);
        let effect = if is_up { WeightEffect::Adjustment(adjustment) } else { WeightEffect::Nothing };
        self.has_result = true;
        let was_up = std::mem::replace(&mut self.is_up, is_up);
        std::mem::replace(&mut self.weight_effect, effect) != effect || was_up != is_up
    }

    /// Applies the state of a BFD session to a `BFD_CHECK`. Returns `None` if the check tracks another
    /// session or nothing changed.
    pub(super) fn apply_session_state(&mut self, name: &str, is_up: bool) -> Option<CheckResult> {
        let is_tracked = matches!(&self.plan.subject, Subject::Session(own) if own == name);
        let is_new = is_tracked && (!self.has_result || self.is_up != is_up);
        is_new.then(|| if is_up { self.mark_up() } else { self.mark_down("session is down".into(), 0) })
    }
}

/// Cancels the running probes of the health checks in `checks`.
pub(super) fn cancel<'c>(checks: impl Iterator<Item = &'c Check>, out: &mut Vec<Action>) {
    out.extend(checks.filter(|check| check.since.is_some()).map(|check| Action::Cancel(check.id)));
}
