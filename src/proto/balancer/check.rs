//! When one check of a real server runs, and what its runs say together.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::units::Instant;

use super::check_plan::{CheckPlan, Subject};
use super::{CheckId, Outcome, Probe, ProbeKind};

/// Most that a file adds to a weight, or takes from it.
const MOST_MORE: i64 = 1 << 32;

/// A check before its first result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Birth {
    /// Of a real server that the daemon found in the file: it gets traffic at once, and its first failure ends that.
    OnTrial,
    /// Of a real server that comes with a reload: its failures are forgiven as ever.
    Added,
    /// Of a real server that has traffic already, which it keeps until the check fails.
    Trusted,
    /// Of a real server that has failed before: it must pass.
    Fallen,
}

/// What a result means.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum News {
    /// One look of several has passed, and the others follow.
    Half(Arc<Probe>),
    /// All is well.
    Passed { was_up: bool, is_first: bool },
    /// A failure that is forgiven for now.
    Forgiven(String),
    /// A failure of a check that has never succeeded and has no effect until it does.
    Ignored { why: String, is_first: bool },
    /// It has failed.
    Failed {
        why: String,
        /// How often it was tried again before it counted.
        retries: u32,
        was_up: bool,
        is_first: bool,
    },
    /// Nothing is known.
    Unknown {
        why: String,
        /// The same was said of the run before.
        again: bool,
    },
}

/// A check with its history.
#[derive(Clone, Debug)]
pub(super) struct Check {
    pub(super) id: CheckId,
    pub(super) plan: CheckPlan,
    pub(super) is_up: bool,
    /// Its first failure counts.
    on_trial: bool,
    /// It has never succeeded, and its failures are ignored until it does.
    pub(super) is_unproven: bool,
    /// It has had a result.
    pub(super) is_judged: bool,
    /// Failures in a row.
    pub(super) failures: u32,
    /// Which of its looks comes next.
    pub(super) step: usize,
    /// When the run that is under way began.
    since: Option<Instant>,
    /// When it runs next.
    pub(super) next: Option<Instant>,
    /// What it adds to the weight of the real server.
    says: Says,
    /// Why nothing was known after the last run.
    unknown: Option<Box<str>>,
    /// The last look that has ended.
    pub(super) last: Option<Look>,
}

/// A look that has ended.
#[derive(Clone, Debug)]
pub(super) struct Look {
    pub(super) began: Instant,
    pub(super) ended: Instant,
    /// Which one of several it was.
    pub(super) step: usize,
    pub(super) outcome: Outcome,
}

/// What a check says of the weight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Says {
    Nothing,
    /// Instead of the configured one.
    Weight(u32),
    /// Beside the configured one.
    More(i64),
}

impl Check {
    /// `is_unproven` makes it ignore failures until its first success.
    pub(super) fn new(id: CheckId, plan: CheckPlan, birth: Birth, is_unproven: bool) -> Self {
        let alpha = plan.rhythm.alpha && birth != Birth::Trusted;
        let forgives = matches!(&plan.subject, Subject::Looks { probes, .. }
            if matches!(probes.first.kind, ProbeKind::Smtp { .. }));
        Self {
            id,
            // An unproven check cannot be why its server was down, and waiting for it to pass might take forever.
            is_up: (birth != Birth::Fallen || is_unproven) && !alpha,
            is_unproven,
            on_trial: birth == Birth::OnTrial && !forgives,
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

    /// What it adds to this weight.
    pub(super) fn adds_to(&self, configured: u32) -> i64 {
        match self.says {
            Says::Nothing => 0,
            Says::Weight(weight) => i64::from(weight) - i64::from(configured),
            Says::More(more) => more,
        }
    }

    /// Whether a program says how much its real server gets.
    pub(super) fn is_dynamic(&self) -> bool {
        matches!(&self.plan.subject, Subject::Looks { probes, .. }
            if matches!(probes.first.kind, ProbeKind::Misc { dynamic: true, .. }))
    }

    pub(super) fn is_program(&self) -> bool {
        matches!(&self.plan.subject, Subject::Looks { probes, .. }
            if matches!(probes.first.kind, ProbeKind::Misc { .. }))
    }

    /// What it said to a predecessor, until it says something itself.
    pub(super) fn assume_weight(&mut self, weight: u32) {
        self.says = Says::Weight(weight);
    }

    /// Whether a run is under way.
    pub(super) fn is_running(&self) -> bool {
        self.since.is_some()
    }

    /// Nothing is planned: it has not begun, or it rests.
    pub(super) fn is_idle(&self) -> bool {
        self.next.is_none() && !self.is_running()
    }

    /// The next run begins; it is of no meaning to checks that wait for facts.
    pub(super) fn begin(&mut self, now: Instant) -> Option<Arc<Probe>> {
        self.next = None;
        let Subject::Looks { probes, .. } = &self.plan.subject else { return None };
        self.since = Some(now);
        probes.get(self.step).cloned()
    }

    /// It rests; answers whether a run is to be forgotten.
    pub(super) fn rest(&mut self) -> bool {
        self.next = None;
        self.since.take().is_some()
    }

    /// Settings that leave its history as it is. With another `delay_loop` it finds a new place in time.
    pub(super) fn adopt(&mut self, plan: CheckPlan) {
        if self.failures == 0 && self.plan.rhythm.delay_loop != plan.rhythm.delay_loop {
            self.next = None;
        }
        self.is_unproven &= plan.rhythm.unproven;
        self.plan = plan;
    }

    /// The run has ended.
    pub(super) fn ended(&mut self, now: Instant, outcome: Outcome) -> Option<News> {
        let since = self.since.take()?;
        // Programs run at even times, however long they take.
        let is_program = self.is_program();
        self.last = Some(Look { began: since, ended: now, step: self.step, outcome: outcome.clone() });
        let before = self.unknown.take();
        let (pause, news) = match outcome {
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
        Some(news)
    }

    fn passed(&mut self, weight: Option<u32>) -> (Duration, News) {
        let Subject::Looks { probes, fast_recovery } = &self.plan.subject else {
            return (self.plan.rhythm.delay_loop, self.is_well());
        };
        let recovers = !self.is_up || !self.is_judged;
        let pause = if *fast_recovery && recovers { Duration::ZERO } else { self.plan.rhythm.delay_loop };
        let probe = Arc::clone(probes.get(self.step).unwrap_or(&probes.first));
        // What has failed is asked alone; when it passes, all of them are asked again.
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
        // SMTP is tried again however it stood before.
        let (forgives, http) = match probes.first.kind {
            ProbeKind::Smtp { .. } => (true, false),
            ProbeKind::Http(_) => (self.is_up, true),
            _ => (self.is_up, false),
        };
        let retries = self.failures;
        if forgives && !self.on_trial && retries < rhythm.retry {
            self.failures += 1;
            return (rhythm.delay_before_retry, News::Forgiven(why));
        }
        let pause = if http { rhythm.delay_loop.max(rhythm.delay_before_retry) } else { rhythm.delay_loop };
        // Of those that are forgiven while they are down every round begins anew.
        self.failures = if http { 1 } else { 0 };
        (pause, self.is_broken(why, retries))
    }

    fn is_broken(&mut self, why: String, retries: u32) -> News {
        let is_first = !std::mem::replace(&mut self.is_judged, true);
        self.on_trial = false;
        self.says = Says::Nothing;
        News::Failed { why, retries, was_up: std::mem::replace(&mut self.is_up, false), is_first }
    }

    /// A number stands in a file. Answers whether that changed anything.
    pub(super) fn hear_file(&mut self, path: &str, value: i32) -> bool {
        let Subject::File { path: own, factor, reverse } = &self.plan.subject else { return false };
        if own != path {
            return false;
        }
        let product = i64::from(value) * factor;
        let is_up = if *factor == 0 { (value != 0) == *reverse } else { product > i64::from(i32::MIN) };
        // More than any weight, and several of them can still be added.
        let more = product.clamp(-MOST_MORE, MOST_MORE);
        let says = if is_up { Says::More(more) } else { Says::Nothing };
        self.is_judged = true;
        let before = (std::mem::replace(&mut self.is_up, is_up), std::mem::replace(&mut self.says, says));
        before != (is_up, says)
    }

    /// A session is up or down; `None` when it is another one's, or has been told.
    pub(super) fn hear_session(&mut self, name: &str, is_up: bool) -> Option<News> {
        let own = matches!(&self.plan.subject, Subject::Session(own) if own == name);
        let is_news = own && (!self.is_judged || self.is_up != is_up);
        is_news.then(|| if is_up { self.is_well() } else { self.is_broken("session is down".to_owned(), 0) })
    }
}
