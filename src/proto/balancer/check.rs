//! The state of one health check: when it runs next, and how probe results and retries make it up or down.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::units::Instant;

use super::check_plan::{CheckPlan, Subject};
use super::{Action, CheckId, Outcome, Probe, ProbeKind};

/// Upper bound for the amount that a `FILE_CHECK` adds to or subtracts from a weight.
//=> MAX_WEIGHT_ADJUSTMENT
const MOST_MORE: i64 = 1 << 32;

/// How a new health check behaves until its first result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
//=> InitialState
pub(super) enum Birth {
    /// The real server was configured at startup. It gets traffic at once, and its first failure counts
    /// without retries.
    //=> Provisional
    OnTrial,
    /// The real server was added by a reload. Failures are retried as usual.
    Added,
    /// The real server already gets traffic and keeps it until the check fails, even with `alpha`.
    //=> Up
    Trusted,
    /// The real server was down before, and stays down until the check passes.
    //=> Down
    Fallen,
}

/// What the result of one probe means for its health check.
#[derive(Clone, Debug, PartialEq, Eq)]
//=> Verdict
pub(super) enum News {
    /// One of several probes (URLs) has passed; the check is not complete yet.
    //=> Partial
    Half(Arc<Probe>),
    /// The check has passed.
    Passed { was_up: bool, is_first: bool },
    /// The probe has failed, but retries remain.
    //=> Retrying
    Forgiven(String),
    /// A failure of a check that has never succeeded and has no effect until it does.
    Ignored { why: String, is_first: bool },
    /// The check has failed.
    Failed {
        why: String,
        /// Number of retries before the failure took effect.
        retries: u32,
        was_up: bool,
        is_first: bool,
    },
    /// A local error prevented the probe, so the state of the check is unchanged.
    Unknown {
        why: String,
        /// The previous probe ended with the same error.
        again: bool,
    },
}

/// One health check of a real server, with its current state.
#[derive(Clone, Debug)]
pub(super) struct Check {
    pub(super) id: CheckId,
    pub(super) plan: CheckPlan,
    pub(super) is_up: bool,
    /// The first failure takes effect without retries.
    //=> is_provisional
    on_trial: bool,
    /// The check has never succeeded, and its failures are ignored until it does.
    pub(super) is_unproven: bool,
    /// The check has had at least one result.
    //=> has_result
    pub(super) is_judged: bool,
    /// Number of consecutive failed probes.
    pub(super) failures: u32,
    /// Index of the next probe to run.
    pub(super) step: usize,
    /// Start time of the probe in progress.
    since: Option<Instant>,
    /// Start time of the next probe.
    pub(super) next: Option<Instant>,
    //=> weight_effect
    says: Says,
    /// The local error that prevented the last probe, if any.
    unknown: Option<Box<str>>,
    /// The last completed probe.
    pub(super) last: Option<Look>,
}

/// A completed probe.
#[derive(Clone, Debug)]
//=> ProbeRecord
pub(super) struct Look {
    pub(super) began: Instant,
    pub(super) ended: Instant,
    /// Index of the probe within its check.
    pub(super) step: usize,
    pub(super) outcome: Outcome,
}

/// The effect of a health check on the weight of its real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
//=> WeightEffect
enum Says {
    Nothing,
    /// Replaces the configured weight.
    Weight(u32),
    /// Is added to the configured weight.
    //=> Adjustment
    More(i64),
}

impl Check {
    /// Creates a check. With `is_unproven`, it ignores failures until its first success.
    pub(super) fn new(id: CheckId, plan: CheckPlan, birth: Birth, is_unproven: bool) -> Self {
        let alpha = plan.rhythm.alpha && birth != Birth::Trusted;
        let may_retry = matches!(&plan.subject, Subject::Looks { probes, .. }
            if matches!(probes.first.kind, ProbeKind::Smtp { .. }));
        Self {
            id,
            // An unproven check cannot be why its server was down, and waiting for it to pass might take forever.
            is_up: (birth != Birth::Fallen || is_unproven) && !alpha,
            is_unproven,
            on_trial: birth == Birth::OnTrial && !may_retry,
            is_judged: false,
            failures: 0,
            step: 0,
            since: None,
            next: None,
            says: Says::Nothing,
            unknown: None,
            last: None,
            plan,
        }
    }

    /// The amount that this check adds to the `configured` weight of its real server.
    //=> weight_adjustment
    pub(super) fn adds_to(&self, configured: u32) -> i64 {
        match self.says {
            Says::Nothing => 0,
            Says::Weight(weight) => i64::from(weight) - i64::from(configured),
            Says::More(more) => more,
        }
    }

    /// Whether the check sends probes, unlike `FILE_CHECK` and `BFD_CHECK`.
    pub(super) fn has_probes(&self) -> bool {
        matches!(self.plan.subject, Subject::Looks { .. })
    }

    /// Whether this is a `MISC_CHECK` with `misc_dynamic`, whose exit status sets the weight.
    pub(super) fn is_dynamic(&self) -> bool {
        matches!(&self.plan.subject, Subject::Looks { probes, .. }
            if matches!(probes.first.kind, ProbeKind::Misc { dynamic: true, .. }))
    }

    //=> is_misc_check
    pub(super) fn is_program(&self) -> bool {
        matches!(&self.plan.subject, Subject::Looks { probes, .. }
            if matches!(probes.first.kind, ProbeKind::Misc { .. }))
    }

    /// Adopts the dynamic weight found in the IPVS table, until the check has a result of its own.
    pub(super) fn assume_weight(&mut self, weight: u32) {
        self.says = Says::Weight(weight);
    }

    /// Whether a probe is in progress.
    pub(super) fn is_running(&self) -> bool {
        self.since.is_some()
    }

    /// Whether no probe is scheduled or running: the check has not started yet, or is suspended.
    pub(super) fn is_idle(&self) -> bool {
        self.next.is_none() && !self.is_running()
    }

    /// Starts the next probe. Returns `None` for `FILE_CHECK` and `BFD_CHECK`, which send no probes.
    pub(super) fn begin(&mut self, now: Instant) -> Option<Arc<Probe>> {
        self.next = None;
        let Subject::Looks { probes, .. } = &self.plan.subject else { return None };
        self.since = Some(now);
        probes.get(self.step).cloned()
    }

    /// Suspends the check. Returns whether a probe was in progress and must be cancelled.
    //=> suspend
    pub(super) fn rest(&mut self) -> bool {
        self.next = None;
        self.since.take().is_some()
    }

    /// Applies reloaded settings and keeps the state. A changed `delay_loop` reschedules the check.
    //=> reconfigure
    pub(super) fn adopt(&mut self, plan: CheckPlan) {
        if self.failures == 0 && self.plan.rhythm.delay_loop != plan.rhythm.delay_loop {
            self.next = None;
        }
        self.is_unproven &= plan.rhythm.unproven;
        self.plan = plan;
    }

    /// Records the result of the running probe and schedules the next one. Returns `None` if no probe was
    /// running.
    //=> record_outcome
    pub(super) fn ended(&mut self, now: Instant, outcome: Outcome) -> Option<News> {
        let since = self.since.take()?;
        // A `MISC_CHECK` runs at a fixed rate, regardless of how long each run takes.
        let is_program = self.is_program();
        self.last = Some(Look { began: since, ended: now, step: self.step, outcome: outcome.clone() });
        let before = self.unknown.take();
        let (pause, verdict) = match outcome {
            // `misc_dynamic` maps exit status 2 to weight 0, but shells and grep exit with 2 on a usage error.
            Outcome::Passed { weight: Some(0) } if self.is_unproven => self.ignore("weight 0".to_owned()),
            Outcome::Passed { weight } => self.passed(weight),
            Outcome::Failed(why) if self.is_unproven => self.ignore(why),
            Outcome::Failed(why) => self.failed(why),
            Outcome::Unknown(why) => {
                let again = before.as_deref() == Some(&*why);
                self.unknown = Some(why.as_str().into());
                (self.plan.rhythm.delay_loop, News::Unknown { why, again })
            }
        };
        self.next = Some(if is_program { (since + pause).max(now) } else { now + pause });
        Some(verdict)
    }

    fn passed(&mut self, weight: Option<u32>) -> (Duration, News) {
        let Subject::Looks { probes, fast_recovery } = &self.plan.subject else {
            return (self.plan.rhythm.delay_loop, self.is_well());
        };
        let recovers = !self.is_up || !self.is_judged;
        let pause = if *fast_recovery && recovers { Duration::ZERO } else { self.plan.rhythm.delay_loop };
        let probe = Arc::clone(probes.get(self.step).unwrap_or(&probes.first));
        // A failed URL is retried alone. Once it passes, all URLs are probed again.
        let had_failed = !self.is_up && self.failures > 0 && matches!(probe.kind, ProbeKind::Http(_));
        let last = self.step + 1 == probes.count();
        self.step = if last || had_failed { 0 } else { self.step + 1 };
        self.failures = 0;
        if had_failed || !last {
            return (pause, News::Half(probe));
        }
        self.says = match weight {
            Some(weight) if self.is_dynamic() => Says::Weight(weight),
            Some(_) | None => Says::Nothing,
        };
        (self.plan.rhythm.delay_loop, self.is_well())
    }

    fn ignore(&mut self, why: String) -> (Duration, News) {
        let is_first = !std::mem::replace(&mut self.is_judged, true);
        (self.plan.rhythm.delay_loop, News::Ignored { why, is_first })
    }

    //=> mark_up
    fn is_well(&mut self) -> News {
        let was_unproven = std::mem::take(&mut self.is_unproven);
        let is_first = !std::mem::replace(&mut self.is_judged, true) || was_unproven;
        self.on_trial = false;
        News::Passed { was_up: std::mem::replace(&mut self.is_up, true), is_first }
    }

    fn failed(&mut self, why: String) -> (Duration, News) {
        let Subject::Looks { probes, .. } = &self.plan.subject else {
            return (self.plan.rhythm.delay_loop, self.is_broken(why, 0));
        };
        let rhythm = &self.plan.rhythm;
        // `SMTP_CHECK` is retried even while the server is down.
        let (may_retry, http) = match probes.first.kind {
            ProbeKind::Smtp { .. } => (true, false),
            ProbeKind::Http(_) => (self.is_up, true),
            _ => (self.is_up, false),
        };
        let retries = self.failures;
        if may_retry && !self.on_trial && retries < rhythm.retry {
            self.failures += 1;
            return (rhythm.delay_before_retry, News::Forgiven(why));
        }
        let pause = if http { rhythm.delay_loop.max(rhythm.delay_before_retry) } else { rhythm.delay_loop };
        // A check that is retried while it is down gets all its retries again in each round.
        self.failures = if http { 1 } else { 0 };
        (pause, self.is_broken(why, retries))
    }

    //=> mark_down
    fn is_broken(&mut self, why: String, retries: u32) -> News {
        let is_first = !std::mem::replace(&mut self.is_judged, true);
        self.on_trial = false;
        self.says = Says::Nothing;
        News::Failed { why, retries, was_up: std::mem::replace(&mut self.is_up, false), is_first }
    }

    /// Applies the value of a tracked file. Returns whether the state or the weight changed.
    //=> apply_file_value
    pub(super) fn hear_file(&mut self, path: &str, value: i32) -> bool {
        let Subject::File { path: own, factor, reverse } = &self.plan.subject else { return false };
        if own != path {
            return false;
        }
        let product = i64::from(value) * factor;
        let is_up = if *factor == 0 { (value != 0) == *reverse } else { product > i64::from(i32::MIN) };
        // The bound exceeds any weight, yet the sum over several files cannot overflow.
        let more = product.clamp(-MOST_MORE, MOST_MORE);
        let says = if is_up { Says::More(more) } else { Says::Nothing };
        self.is_judged = true;
        let before = (std::mem::replace(&mut self.is_up, is_up), std::mem::replace(&mut self.says, says));
        before != (is_up, says)
    }

    /// Applies the state of a BFD session. Returns `None` if this check tracks another session or nothing
    /// changed.
    //=> apply_session_state
    pub(super) fn hear_session(&mut self, name: &str, is_up: bool) -> Option<News> {
        let own = matches!(&self.plan.subject, Subject::Session(own) if own == name);
        let has_changed = own && (!self.is_judged || self.is_up != is_up);
        has_changed
            .then(|| if is_up { self.is_well() } else { self.is_broken("session is down".to_owned(), 0) })
    }
}

/// Cancels the probes of `checks` that are in progress.
pub(super) fn cancel<'c>(checks: impl Iterator<Item = &'c Check>, out: &mut Vec<Action>) {
    out.extend(checks.filter(|check| check.is_running()).map(|check| Action::Cancel(check.id)));
}
