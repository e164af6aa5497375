//! When a check runs, and what its runs say together (`vrrp_script`).

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::config::VrrpScript;
use vrrpd_model::units::Instant;

/// From SIGTERM to SIGKILL, and to the next SIGKILL.
const GRACE: Duration = Duration::from_secs(2);
/// Between later SIGKILLs: a process stuck in the kernel may need many.
const INSIST: Duration = Duration::from_secs(10);
/// Whoever notices so much too late that the time of a run is over did not run itself: the end of the run may wait to be
/// heard.
const STALLED: Duration = Duration::from_millis(50);
/// Maximum delay before a run that could not be started for lack of resources is retried.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// How one run of a check ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The command exited with this status; 0 is success.
    Exited(i32),
    /// The command was killed by this signal.
    Killed(i32),
    /// The command could not be started.
    NotStarted,
    /// The command may not be run by its user, or is not there: decided with the configuration, and told then.
    Refused,
}

impl fmt::Display for Outcome {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited(status) => write!(out, "exited with status {status}"),
            Self::Killed(signal) => write!(out, "killed by signal {signal}"),
            Self::NotStarted => out.write_str("could not be started"),
            Self::Refused => out.write_str("may not run"),
        }
    }
}

/// An order concerning one check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptAction {
    /// Start a run; it answers with an [`Outcome`].
    Run {
        /// None has ended before: what it says when it fails is worth a line in the log.
        first: bool,
    },
    /// Send a signal to the process group of the run that is under way.
    Kill(Signal),
}

/// The signals that a run can be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// `SIGTERM`.
    Term,
    /// `SIGKILL`.
    Kill,
}

/// What the runs of a check say together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// No run has ended yet.
    Unknown,
    /// It succeeds.
    Up,
    /// It fails.
    Down,
    /// It has not succeeded yet, and counts from its first success on: keepalived would leave it out.
    Unproven,
}

/// One `vrrp_script` with its history.
#[derive(Clone, Debug)]
pub struct Check {
    settings: Arc<VrrpScript>,
    next_run: Instant,
    run: Option<Run>,
    verdict: Verdict,
    /// Results in a row that contradict the verdict.
    against: u32,
    /// The last exit status; before the first run it was well.
    returned: i32,
    judged: bool,
}

/// The run that is under way.
#[derive(Clone, Copy, Debug)]
struct Run {
    /// When to send the next signal.
    kill_at: Instant,
    /// Signals sent so far; with the first one the run has failed.
    kills: u32,
    /// It got time because we were late: once, else a host that is always late would never end it.
    excused: bool,
}

impl Check {
    /// A check whose first run is due at `now`.
    pub fn new(settings: Arc<VrrpScript>, now: Instant) -> Self {
        let verdict = match (settings.unproven, settings.init_fail) {
            (true, _) => Verdict::Unproven,
            (false, true) => Verdict::Down,
            (false, false) => Verdict::Unknown,
        };
        Self { settings, next_run: now, run: None, verdict, against: 0, returned: 0, judged: false }
    }

    /// Its part of the configuration.
    pub fn settings(&self) -> &Arc<VrrpScript> {
        &self.settings
    }

    /// What its runs say so far; before the first one `init_fail` says down.
    pub fn verdict(&self) -> Verdict {
        self.verdict
    }

    /// Results in a row that contradict [`Self::verdict`].
    pub fn against(&self) -> u32 {
        self.against
    }

    /// Whether a run has ended.
    pub fn is_judged(&self) -> bool {
        self.judged
    }

    /// How often the run that is under way has been told to end; `None` when there is none.
    pub fn kills(&self) -> Option<u32> {
        self.run.map(|run| run.kills)
    }

    /// Whether no run has begun yet.
    pub fn is_new(&self) -> bool {
        !self.judged && self.run.is_none()
    }

    /// What a predecessor process had seen, until the first result. Of one that did not count nothing was seen.
    pub fn assume(&mut self, verdict: Verdict) {
        if !self.judged && self.verdict != Verdict::Unproven {
            self.verdict = verdict;
        }
    }

    /// When to call [`Self::due`].
    pub fn deadline(&self) -> Instant {
        self.run.map_or(self.next_run, |run| run.kill_at.min(self.next_run))
    }

    /// The deadline has passed. Answers whether the verdict changed.
    pub fn due(&mut self, now: Instant, out: &mut Vec<ScriptAction>) -> bool {
        let changed = self.kill_if_late(now, out);
        if self.next_run <= now {
            self.start(now, out);
        }
        changed
    }

    /// The next run, of which none has ended yet, begins after this part of the interval.
    pub fn spread(&mut self, now: Instant, part: f64) {
        self.next_run = now + self.settings.interval.mul_f64(part.clamp(0.0, 1.0));
    }

    /// The run that was ordered has begun: on a busy host that takes its time.
    pub fn started(&mut self, now: Instant) {
        let time = self.settings.timeout.unwrap_or(self.settings.interval);
        if let Some(run) = self.run.as_mut().filter(|run| run.kills == 0) {
            run.kill_at = now + time;
        }
    }

    /// A run ended. Answers whether the verdict changed.
    pub fn ended(&mut self, outcome: Outcome) -> bool {
        match self.run.take() {
            // Its failure has been counted when its time was over.
            Some(run) if run.kills > 0 => false,
            Some(_) => self.result(outcome),
            None => false,
        }
    }

    /// The host lacks the resources to start the run. That is no result: the verdict and the `rise` and `fall` counts stay.
    pub fn postpone(&mut self, now: Instant) {
        self.run = None;
        self.next_run = self.next_run.min(now + RETRY_INTERVAL);
    }

    /// The check is no longer wanted.
    pub fn end(&mut self, out: &mut Vec<ScriptAction>) {
        if self.run.is_some() {
            out.push(ScriptAction::Kill(Signal::Term));
        }
    }

    fn start(&mut self, now: Instant, out: &mut Vec<ScriptAction>) {
        let planned = self.next_run + self.settings.interval;
        self.next_run = if planned > now { planned } else { now + self.settings.interval };
        if self.run.is_some() {
            info!("Track script {} is already running, expect idle - skipping run", self.settings.name);
            return;
        }
        let kill_at = now + self.settings.timeout.unwrap_or(self.settings.interval);
        self.run = Some(Run { kill_at, kills: 0, excused: false });
        out.push(ScriptAction::Run { first: !self.judged });
    }

    fn kill_if_late(&mut self, now: Instant, out: &mut Vec<ScriptAction>) -> bool {
        let Some(run) = self.run.as_mut().filter(|run| run.kill_at <= now) else { return false };
        let first = run.kills == 0;
        if first && now.since(run.kill_at) >= STALLED && !std::mem::replace(&mut run.excused, true) {
            run.kill_at = now + STALLED / 2;
            return false;
        }
        run.kills += 1;
        run.kill_at = now + if run.kills <= 2 { GRACE } else { INSIST };
        out.push(ScriptAction::Kill(if first { Signal::Term } else { Signal::Kill }));
        if first {
            warn!("VRRP_Script({}) timed out", self.settings.name);
        }
        first && self.judge(false, "timed_out")
    }

    fn result(&mut self, outcome: Outcome) -> bool {
        if outcome == Outcome::Refused {
            return self.leave_out();
        }
        if let Outcome::Exited(status) = outcome
            && std::mem::replace(&mut self.returned, status) != status
        {
            info!("Script `{}` now returning {status}", self.settings.name);
        }
        self.judge(outcome == Outcome::Exited(0), &outcome.to_string())
    }

    /// Serves as keepalived does, which leaves such a check out. One that has failed before it was refused stays failed.
    fn leave_out(&mut self) -> bool {
        let failed = std::mem::replace(&mut self.judged, true) && self.verdict == Verdict::Down;
        if failed || self.verdict == Verdict::Unproven {
            return false;
        }
        warn!("VRRP_Script({}) cannot run and does not count", self.settings.name);
        (self.verdict, self.against) = (Verdict::Unproven, 0);
        true
    }

    /// The first result decides alone; later ones must come `rise` or `fall` times in a row to change anything.
    fn judge(&mut self, success: bool, why: &str) -> bool {
        let first = !std::mem::replace(&mut self.judged, true);
        let (held, needed) = match self.verdict {
            Verdict::Unproven if !success => {
                if first {
                    let name = &self.settings.name;
                    warn!("VRRP_Script({name}) failed ({why}), and does not count until it succeeds");
                }
                return false;
            }
            Verdict::Unknown | Verdict::Unproven => (None, 1),
            Verdict::Up => (Some(true), if first { 1 } else { self.settings.fall.get() }),
            Verdict::Down => (Some(false), if first { 1 } else { self.settings.rise.get() }),
        };
        if held == Some(success) {
            self.against = 0;
            return false;
        }
        self.against += 1;
        if self.against < needed {
            return false;
        }
        self.against = 0;
        self.verdict = if success { Verdict::Up } else { Verdict::Down };
        if success {
            info!("VRRP_Script({}) succeeded", self.settings.name);
        } else {
            warn!("VRRP_Script({}) failed ({why})", self.settings.name);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;

    use vrrpd_model::config::Test;
    use vrrpd_model::units::Weight;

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

    fn check(settings: VrrpScript) -> Check {
        Check::new(Arc::new(settings), Instant::ZERO)
    }

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    fn run(check: &mut Check, outcome: Outcome) -> Verdict {
        let mut out = Vec::new();
        check.due(check.deadline(), &mut out);
        assert!(matches!(out[..], [ScriptAction::Run { .. }]));
        check.ended(outcome);
        check.verdict()
    }

    const OK: Outcome = Outcome::Exited(0);
    const BAD: Outcome = Outcome::Exited(1);

    #[test]
    fn the_first_result_decides_alone_later_ones_need_company() {
        let mut check = check(script(3, 2));
        let results = [OK, BAD, OK, BAD, BAD, OK, OK, BAD, OK, OK, OK];
        let verdicts: Vec<bool> = results.map(|result| run(&mut check, result) == Verdict::Up).into();
        assert_eq!(verdicts, [true, true, true, true, false, false, false, false, false, false, true]);
    }

    #[test]
    fn init_fail_is_a_failure_that_the_first_result_may_lift() {
        let init_fail = || check(VrrpScript { init_fail: true, ..script(2, 1) });
        assert_eq!(init_fail().verdict(), Verdict::Down);
        assert_eq!(run(&mut init_fail(), OK), Verdict::Up);
        let mut failing = init_fail();
        let verdicts = [BAD, OK, OK].map(|result| run(&mut failing, result));
        assert_eq!(verdicts, [Verdict::Down, Verdict::Down, Verdict::Up]);
    }

    #[test]
    fn what_a_predecessor_saw_stands_until_the_first_result() {
        for init_fail in [false, true] {
            let mut check = check(VrrpScript { init_fail, ..script(3, 3) });
            check.assume(Verdict::Up);
            assert_eq!(check.verdict(), Verdict::Up);
            assert_eq!(run(&mut check, BAD), Verdict::Down, "which decides alone");
            check.assume(Verdict::Up);
            assert_eq!(check.verdict(), Verdict::Down);
        }
    }

    #[test]
    fn death_by_signal_and_failure_to_start_are_failures() {
        for outcome in [Outcome::Killed(9), Outcome::NotStarted, Outcome::Exited(127)] {
            assert_eq!(run(&mut check(script(1, 1)), outcome), Verdict::Down, "{outcome:?}");
        }
    }

    #[test]
    fn a_postponed_run_is_no_result_and_is_retried_within_a_second() {
        let mut check = check(script(1, 1));
        assert_eq!(run(&mut check, OK), Verdict::Up);
        for _ in 0..10 {
            let (now, mut out) = (check.deadline(), Vec::new());
            assert!(!check.due(now, &mut out));
            assert_eq!(out, [ScriptAction::Run { first: false }]);
            check.postpone(now);
            assert_eq!((check.verdict(), check.deadline()), (Verdict::Up, now + RETRY_INTERVAL));
        }
    }

    #[test]
    fn a_run_over_its_time_has_failed_and_is_killed_ever_harder() {
        let mut check = check(script(1, 1));
        let mut trace = Vec::new();
        let mut out = Vec::new();
        while check.deadline() <= at(26) {
            let due = check.deadline();
            let changed = check.due(due, &mut out);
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
        assert_eq!(check.verdict(), Verdict::Down);
        assert!(!check.ended(Outcome::Killed(9)), "the failure was counted already");
    }

    #[test]
    fn one_that_has_never_succeeded_does_not_count_until_it_does() {
        for init_fail in [false, true] {
            let mut check = check(VrrpScript { unproven: true, init_fail, ..script(3, 2) });
            check.assume(Verdict::Up);
            let verdicts = [BAD, Outcome::Killed(9), BAD, OK, BAD, BAD].map(|result| run(&mut check, result));
            assert_eq!(verdicts[..3], [Verdict::Unproven; 3], "init_fail: {init_fail}");
            assert_eq!(verdicts[3..], [Verdict::Up, Verdict::Up, Verdict::Down], "then like any other");
        }
    }

    #[test]
    fn one_that_may_not_run_does_not_count_unless_it_had_failed() {
        for init_fail in [false, true] {
            let mut refused = check(VrrpScript { init_fail, ..script(1, 1) });
            assert_eq!([0; 2].map(|_| run(&mut refused, Outcome::Refused)), [Verdict::Unproven; 2]);
            assert_eq!(run(&mut refused, OK), Verdict::Up);
            assert_eq!(run(&mut refused, BAD), Verdict::Down);
            assert_eq!(run(&mut refused, Outcome::Refused), Verdict::Down);
        }
    }

    #[test]
    fn the_time_of_a_run_counts_from_the_start_of_its_process() {
        let mut check = check(script(1, 1));
        check.due(at(0), &mut Vec::new());
        check.started(at(2));
        assert_eq!(check.deadline(), at(5));
    }

    #[test]
    fn a_run_whose_end_could_not_be_heard_in_time_is_not_taken_for_one_that_hangs() {
        let mut out = Vec::new();
        let mut slept = check(script(1, 1));
        slept.due(at(0), &mut out);
        out.clear();
        let late = at(3) + Duration::from_millis(900);
        assert!(!slept.due(late, &mut out) && out.is_empty());
        assert!(slept.ended(OK), "which was waiting");
        assert_eq!(slept.verdict(), Verdict::Up);
        let mut hangs = check(script(1, 1));
        hangs.due(at(0), &mut out);
        hangs.due(late, &mut out);
        let mut late_again = hangs.clone();
        assert!(late_again.due(at(5), &mut out), "and not put off for ever");
        assert!(hangs.due(hangs.deadline(), &mut out) && hangs.deadline() < at(7), "soon after");
    }

    #[test]
    fn a_result_that_nobody_asked_for_counts_nothing() {
        let mut check = check(script(1, 1));
        assert!(!check.ended(BAD));
        assert_eq!(check.verdict(), Verdict::Unknown);
    }
}
