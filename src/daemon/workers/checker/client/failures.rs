//! The crashes, hangs and failed starts of a check client: when to try again, what to log, and the health problem.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tracing::error;
use vrrpd_model::units::{Backoff, Instant};
use vrrpd_proto::health::{Code, ObjectKind, Problem};

use crate::daemon::process::failures::FailureStreak;

/// Restart delays. The longest is short enough for the results of probes to stay valid.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_secs(1));

/// The latest failures of one check client. Clones share them, so that the main thread can report those of the probe
/// thread's client.
#[derive(Clone, Debug)]
pub(crate) struct ClientFailures {
    /// The client's name in health problems.
    name: &'static str,
    /// What the client runs, for messages.
    task: &'static str,
    state: Arc<Mutex<Option<State>>>,
}

#[derive(Debug)]
struct State {
    streak: FailureStreak,
    backoff: Backoff,
    reason: String,
}

impl ClientFailures {
    pub(crate) fn of_real_servers() -> Self {
        Self { name: "check_client", task: "real servers", state: Arc::default() }
    }

    pub(crate) fn of_probes() -> Self {
        Self { name: "probe_client", task: "probes", state: Arc::default() }
    }

    /// Records a failure, and logs it unless it repeats the previous one. Returns when to start the next client.
    pub(super) fn record(&self, now: Instant, reason: String) -> Instant {
        let mut state = self.lock();
        let previous = state.take().filter(|previous| previous.streak.is_continued_at(now));
        if previous.as_ref().is_none_or(|previous| previous.reason != reason) {
            error!("The check client for {} has failed ({reason}); restarting it", self.task);
        }
        let mut backoff = previous.as_ref().map_or(BACKOFF, |previous| previous.backoff);
        let restart_at = now + backoff.next_pause();
        let streak =
            FailureStreak::after(previous.map(|previous| previous.streak), now, restart_at, reason.clone());
        *state = Some(State { streak, backoff, reason });
        restart_at
    }

    pub(super) fn clear(&self) {
        *self.lock() = None;
    }

    /// Returns the health problem of a client that has failed repeatedly and recently.
    pub(crate) fn problem(&self, now: Instant) -> Option<Problem> {
        let state = self.lock();
        let streak = state.as_ref().map(|state| &state.streak).filter(|streak| streak.is_loop(now))?;
        let cause = format!("The check client for {} keeps failing: {streak}", self.task);
        Some(Problem::new(Code::ProcessRestarting, ObjectKind::Process, self.name, streak.since(), cause))
    }

    fn lock(&self) -> MutexGuard<'_, Option<State>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_failures_are_a_problem_until_a_client_is_stable() {
        let failures = ClientFailures::of_probes();
        let mut now = failures.record(Instant::ZERO, "a crash".to_owned());
        assert_eq!(failures.problem(now), None);
        for _ in 0..20 {
            now = failures.record(now, "a crash".to_owned());
        }
        assert_eq!(failures.record(now, "a hang".to_owned()), now + Duration::from_secs(1));
        assert_eq!(
            failures.problem(now).unwrap().cause(),
            "The check client for probes keeps failing: 22 failures in a row, the last with a hang"
        );
        now = now + Duration::from_secs(60);
        assert_eq!(failures.problem(now), None);
        assert_eq!(failures.record(now, "a crash".to_owned()), now + Duration::from_millis(10));
    }
}
