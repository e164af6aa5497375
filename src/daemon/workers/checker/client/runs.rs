//! The runs for which the checker process awaits a result from a check client. They outlive a client that fails.

use std::collections::BTreeSet;
use std::time::Duration;

use rustc_hash::FxHashMap;
use vrrpd_host::random_u64;
use vrrpd_model::units::Instant;

use crate::daemon::ipc::check_client::{Job, RunId, RunReport, RunRequest};

/// Maximum delay of a run that two clients in a row have failed to complete. It doubles with each further failure.
const FIRST_DELAY: Duration = Duration::from_millis(250);
/// Upper limit of the delay of a repeated run.
const MAX_DELAY: Duration = Duration::from_secs(60);

/// The runs that have neither ended nor been cancelled.
#[derive(Debug, Default)]
pub(super) struct Runs {
    runs: FxHashMap<RunId, Run>,
    /// The runs that have yet to be sent to the client, by [`Run::due`].
    queue: BTreeSet<(Instant, RunId)>,
    /// The cancelled runs that the client is still performing.
    cancelled: Vec<RunId>,
}

#[derive(Debug)]
struct Run {
    job: Job,
    /// When to send the run to the client; `None` once it has been sent.
    due: Option<Instant>,
    /// How many clients have crashed or hung during this run.
    failures: u32,
}

impl Runs {
    pub(super) fn add(&mut self, id: RunId, job: Job) {
        self.runs.insert(id, Run { job, due: Some(Instant::ZERO), failures: 0 });
        self.queue.insert((Instant::ZERO, id));
    }

    pub(super) fn cancel(&mut self, id: RunId) {
        match self.runs.remove(&id) {
            Some(Run { due: Some(due), .. }) => drop(self.queue.remove(&(due, id))),
            Some(Run { due: None, .. }) => self.cancelled.push(id),
            None => {}
        }
    }

    /// Whether the client is performing a run.
    pub(super) fn is_any_sent(&self) -> bool {
        self.runs.len() > self.queue.len()
    }

    /// Returns when [`Self::take_requests`] will return the next run.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.queue.first().map(|(due, _)| *due)
    }

    /// Returns the requests to send to the client at `now`.
    pub(super) fn take_requests(&mut self, now: Instant) -> Vec<RunRequest> {
        let mut requests: Vec<RunRequest> = self.cancelled.drain(..).map(RunRequest::Cancel).collect();
        while let Some((_, id)) = self.queue.first().copied().filter(|(due, _)| *due <= now) {
            self.queue.pop_first();
            if let Some(run) = self.runs.get_mut(&id) {
                run.due = None;
                requests.push(RunRequest::Start(id, run.job.clone()));
            }
        }
        requests
    }

    /// Ends a run with the client's report, which is returned with a safe reason. Returns `None` unless the client
    /// was performing that run.
    pub(super) fn finish(&mut self, (id, outcome): RunReport) -> Option<RunReport> {
        self.runs.get(&id).filter(|run| run.due.is_none())?;
        self.runs.remove(&id).map(|run| (id, outcome.sanitized(&run.job)))
    }

    /// Queues the client's runs again, after it has been replaced on purpose.
    pub(super) fn repeat(&mut self, now: Instant) {
        self.requeue(|_| now);
    }

    /// Queues the client's runs again, after it has crashed or hung.
    ///
    /// One server's reply may be the cause. Runs that meet several failures are therefore spread over a growing period,
    /// in which the harmless ones complete. The harmful one is finally repeated only about twice a minute.
    pub(super) fn repeat_after_failure(&mut self, now: Instant) {
        self.requeue(|failures| {
            *failures = failures.saturating_add(1);
            let Some(doublings) = failures.checked_sub(2) else { return now };
            let period = FIRST_DELAY.saturating_mul(2_u32.saturating_pow(doublings)).min(MAX_DELAY);
            now + period / 256 * u32::from(random_u64().to_le_bytes()[0])
        });
    }

    fn requeue(&mut self, mut schedule: impl FnMut(&mut u32) -> Instant) {
        self.cancelled.clear();
        for (id, run) in self.runs.iter_mut().filter(|(_, run)| run.due.is_none()) {
            let due = schedule(&mut run.failures);
            run.due = Some(due);
            self.queue.insert((due, *id));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use vrrpd_sys::checker::ProbeFailure;

    use super::*;
    use crate::daemon::ipc::check_client::RunOutcome;

    const NOW: Instant = Instant::ZERO;

    fn job() -> Job {
        Job::Script(Arc::new([]), Duration::from_secs(1), vrrpd_sys::checker::Closing::Normal)
    }

    fn queued<const N: usize>() -> (Runs, [RunId; N]) {
        let (mut runs, mut last) = (Runs::default(), RunId::default());
        let ids = [(); N].map(|()| last.advance());
        for id in ids {
            runs.add(id, job());
        }
        (runs, ids)
    }

    #[test]
    fn only_runs_in_progress_get_a_result() {
        let (mut runs, [unsent, cancelled, running]) = queued::<3>();
        assert_eq!(runs.finish((running, RunOutcome::Passed)), None);
        runs.cancel(unsent);
        assert_eq!(runs.take_requests(NOW), [cancelled, running].map(|id| RunRequest::Start(id, job())));
        runs.cancel(cancelled);
        assert_eq!(runs.take_requests(NOW), [RunRequest::Cancel(cancelled)]);
        let reported = [unsent, cancelled, running, running];
        let accepted = reported.map(|id| runs.finish((id, RunOutcome::Passed)).is_some());
        assert_eq!(accepted, [false, false, true, false]);
        assert!(!runs.is_any_sent());
    }

    #[test]
    fn a_reason_is_escaped_and_truncated() {
        let (mut runs, [id]) = queued::<1>();
        runs.take_requests(NOW);
        let report = runs.finish((id, RunOutcome::Failed("\n".repeat(10_000).into(), None)));
        let Some((_, RunOutcome::Failed(reason, _))) = report else {
            unreachable!("the run was in progress")
        };
        assert!(reason.starts_with("\\x0a") && reason.len() <= ProbeFailure::MAX_LEN, "{reason}");
    }

    #[test]
    fn runs_are_repeated_at_once_after_replacements_and_after_one_failure() {
        let (mut runs, _) = queued::<3>();
        let requests = runs.take_requests(NOW);
        for repeat in [Runs::repeat, Runs::repeat, Runs::repeat_after_failure] {
            repeat(&mut runs, NOW);
            assert_eq!(runs.take_requests(NOW), requests);
        }
    }

    #[test]
    fn a_run_that_crashes_every_client_does_not_block_the_others() {
        let (mut runs, [harmful, ..]) = queued::<50>();
        let (mut completed, mut crashes) = (0, 0);
        // The runs that start within one step overlap.
        for now in (0..6_000).map(|step| NOW + Duration::from_millis(100) * step) {
            let requests = runs.take_requests(now);
            if requests.contains(&RunRequest::Start(harmful, job())) {
                crashes += 1;
                runs.repeat_after_failure(now);
                continue;
            }
            for request in requests {
                let RunRequest::Start(id, _) = request else { unreachable!("nothing is cancelled") };
                completed += usize::from(runs.finish((id, RunOutcome::Passed)).is_some());
            }
        }
        assert_eq!(completed, 49);
        assert!((10..100).contains(&crashes), "{crashes} crashes in ten minutes");
    }
}
