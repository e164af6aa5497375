//! The health problems of vrrpd's own processes: crash loops and hangs.

use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::health::{Code, ObjectKind, Problem, Severity};

use crate::daemon::process::heartbeat;
use crate::daemon::subprocess::supervised::Condition;

/// How long a worker that is starting or applying a reload may leave a query unanswered.
const BUSY_TIMEOUT: Duration = Duration::from_secs(10);
/// A heartbeat this far ahead announces a long operation. A nearer one only announces a long sleep, which a query ends.
const LONG_OPERATION: Duration = Duration::from_secs(30);
/// How late a heartbeat may be before the process is reported as unresponsive. It is killed somewhat later.
const HEARTBEAT_GRACE: Duration = Duration::from_secs(1);

/// A long-running child process of the supervisor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Process {
    Vrrp,
    Checker,
    Bfd,
    Control,
}

impl Process {
    fn problem(self, code: Code, since: Instant, predicate: &str) -> Problem {
        let (name, label) = match self {
            Self::Vrrp => ("vrrp", "VRRP"),
            Self::Checker => ("checker", "checker"),
            Self::Bfd => ("bfd", "BFD"),
            Self::Control => ("control", "control"),
        };
        Problem::new(code, ObjectKind::Process, name, since, format_args!("The {label} process {predicate}"))
    }

    /// Returns the problem of a process that waits for its restart, or has failed repeatedly and recently.
    pub(super) fn restarting(self, condition: &Condition<'_>, now: Instant) -> Option<Problem> {
        let streak =
            condition.failures.filter(|streak| condition.is_restart_pending || streak.is_loop(now))?;
        let is_down = condition.is_restart_pending && condition.started.is_none();
        let state = if is_down { "is down and will be restarted" } else { "keeps failing" };
        let problem = self.problem(Code::ProcessRestarting, streak.since(), &format!("{state}: {streak}"));
        // The VIPs have been removed, or traffic keeps going to real servers that have failed.
        let loses_traffic = is_down && matches!(self, Self::Vrrp | Self::Checker);
        Some(if loses_traffic { problem.with_severity(Severity::Critical) } else { problem })
    }

    /// Returns the problem of a process that has left a query unanswered `since` then, unless it is only busy.
    pub(super) fn not_answering(
        self,
        condition: &Condition<'_>,
        is_reloading: bool,
        since: Instant,
        now: Instant,
    ) -> Option<Problem> {
        // A process has no heartbeat until it has started.
        let is_busy =
            is_reloading || condition.heartbeat.is_none_or(|heartbeat| heartbeat > now + LONG_OPERATION);
        (!is_busy || now.since(since) >= BUSY_TIMEOUT)
            .then(|| self.problem(Code::ProcessUnresponsive, since, "does not answer status queries"))
    }

    /// Returns the problem of a process whose heartbeat is overdue.
    pub(super) fn missing_heartbeat(self, condition: &Condition<'_>, now: Instant) -> Option<Problem> {
        // A standby that has just taken over still shows a placeholder from before its start.
        let last =
            condition.heartbeat.filter(|last| condition.started.is_some_and(|started| *last >= started))?;
        (now.since(last) > heartbeat::INTERVAL + HEARTBEAT_GRACE)
            .then(|| self.problem(Code::ProcessUnresponsive, last, "has missed its heartbeat"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::daemon::process::failures::FailureStreak;

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    fn running(heartbeat: Option<u64>) -> Condition<'static> {
        let heartbeat = heartbeat.map(at);
        Condition { started: Some(at(10)), heartbeat, is_restart_pending: false, failures: None }
    }

    #[test]
    fn a_busy_worker_is_unresponsive_only_when_it_is_very_late() {
        let is_reported = |heartbeat, is_reloading, now| {
            Process::Vrrp.not_answering(&running(heartbeat), is_reloading, at(20), at(now)).is_some()
        };
        assert!(is_reported(Some(19), false, 22));
        assert!(
            is_reported(Some(39), false, 22),
            "the checker process answers between its attempts to open IPVS"
        );
        for (heartbeat, is_reloading) in [(None, false), (Some(80), false), (Some(19), true)] {
            assert!(!is_reported(heartbeat, is_reloading, 29), "{heartbeat:?}");
            assert!(is_reported(heartbeat, is_reloading, 30), "{heartbeat:?}");
        }
    }

    #[test]
    fn only_an_overdue_heartbeat_is_a_problem() {
        let is_reported = |heartbeat| Process::Bfd.missing_heartbeat(&running(heartbeat), at(24)).is_some();
        assert_eq!([None, Some(0), Some(20), Some(22)].map(is_reported), [false, false, true, false]);
    }

    #[test]
    fn a_vrrp_process_that_waits_for_its_restart_is_critical() {
        let streak = FailureStreak::after(None, at(20), at(21), "out of memory".to_owned());
        let restarted = Condition { failures: Some(&streak), ..running(None) };
        assert_eq!(Process::Vrrp.restarting(&restarted, at(21)), None, "one failure is no loop");
        let down = Condition { started: None, is_restart_pending: true, ..restarted };
        let severity = |process: Process| process.restarting(&down, at(20)).map(|problem| problem.severity());
        assert_eq!(severity(Process::Vrrp), Some(Severity::Critical));
        assert_eq!(severity(Process::Control), Some(Severity::Warning));
    }
}
