//! Decides whether and when a crashed worker process is restarted. The caller supplies the time.

use std::collections::VecDeque;
use std::time::Duration;

use vrrpd_model::units::{Backoff, Instant};

/// Number of crashes within [`WINDOW`] that are followed by an immediate restart.
const IMMEDIATE_RESTARTS: usize = 5;
/// Window for crash loop detection, measured in the total run time of the crashed processes.
const WINDOW: Duration = Duration::from_secs(60);
/// Restart delays in a crash loop: 1, 2, 4, 8, 16 and 32 s.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(32));
/// Restart delay with [`RestartPolicy::Unlimited`] once [`BACKOFF`] is exhausted.
const MAX_DELAY: Duration = Duration::from_secs(60);
/// Delay before a start that failed for lack of resources is retried, and restart delay with [`RestartPolicy::Prompt`].
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// What happens when a process keeps crashing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RestartPolicy {
    /// The daemon exits if a worker keeps crashing, so that its service manager notices the failure.
    Limited,
    /// A worker that keeps crashing is restarted once a minute, indefinitely.
    Unlimited,
    /// A worker that keeps crashing is restarted once a second, indefinitely.
    Prompt,
}

/// When to restart a crashed process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Restart {
    Now,
    After(Duration),
    Never,
}

/// The recent crashes of one kind of process, and the time of its next delayed start.
#[derive(Debug)]
pub(crate) struct Restarts {
    policy: RestartPolicy,
    /// Total time that the worker has run, across restarts. Old crashes are forgotten by this clock, so time spent
    /// waiting for a restart does not count.
    run_time: Duration,
    /// The times of the worker's crashes within [`WINDOW`], measured in its total run time.
    crashes: VecDeque<Duration>,
    backoff: Backoff,
    due_at: Option<Instant>,
}

impl Restarts {
    pub(crate) fn new(policy: RestartPolicy) -> Self {
        Self { policy, run_time: Duration::ZERO, crashes: VecDeque::new(), backoff: BACKOFF, due_at: None }
    }

    pub(crate) fn set_policy(&mut self, policy: RestartPolicy) {
        self.policy = policy;
    }

    /// Records that a process crashed at `now` after running for `lifetime`, and schedules its restart.
    pub(crate) fn record_exit(&mut self, now: Instant, lifetime: Duration) -> Restart {
        self.run_time += lifetime;
        self.crashes.push_back(self.run_time);
        self.crashes.retain(|crash| self.run_time - *crash < WINDOW);
        self.due_at = None;
        if self.crashes.len() <= IMMEDIATE_RESTARTS {
            self.backoff.reset();
            return Restart::Now;
        }
        let delay = match self.policy {
            RestartPolicy::Prompt => RETRY_DELAY,
            _ if !self.backoff.is_longest() => self.backoff.next_pause(),
            RestartPolicy::Unlimited => MAX_DELAY,
            RestartPolicy::Limited => return Restart::Never,
        };
        self.due_at = Some(now + delay);
        Restart::After(delay)
    }

    /// Schedules another attempt to start the worker after [`RETRY_DELAY`], without counting a crash.
    pub(crate) fn retry_later(&mut self, now: Instant) {
        self.due_at = Some(now + RETRY_DELAY);
    }

    /// Returns the time of the scheduled start, if there is one.
    pub(crate) fn due_at(&self) -> Option<Instant> {
        self.due_at
    }

    /// Cancels the scheduled restart of the worker process.
    pub(crate) fn cancel(&mut self) {
        self.due_at = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decisions(lifetime: Duration, crashes: usize) -> Vec<Restart> {
        let mut restarts = Restarts::new(RestartPolicy::Limited);
        (0..crashes).map(|_| restarts.record_exit(Instant::ZERO, lifetime)).collect()
    }

    #[test]
    fn a_crash_loop_gets_slower_and_ends() {
        let after = |seconds| Restart::After(Duration::from_secs(seconds));
        let mut expected = vec![Restart::Now; 5];
        expected.extend([1, 2, 4, 8, 16, 32].map(after));
        expected.push(Restart::Never);
        assert_eq!(decisions(Duration::from_millis(20), 12), expected);
        assert_eq!(decisions(Duration::from_secs(4), 12), expected, "a process that takes a while to crash");
    }

    #[test]
    fn the_unlimited_policy_never_gives_up() {
        let (mut restarts, mut now) = (Restarts::new(RestartPolicy::Unlimited), Instant::ZERO);
        for _ in 0..100 {
            let is_immediate = restarts.record_exit(now, Duration::ZERO) == Restart::Now;
            assert!(is_immediate || restarts.due_at().is_some_and(|at| at > now && at <= now + MAX_DELAY));
            now = restarts.due_at().unwrap_or(now);
            restarts.cancel();
        }
    }

    #[test]
    fn the_prompt_policy_has_no_backoff() {
        let mut restarts = Restarts::new(RestartPolicy::Prompt);
        let decisions: Vec<_> =
            (0..20).map(|_| restarts.record_exit(Instant::ZERO, Duration::ZERO)).collect();
        assert_eq!(decisions[IMMEDIATE_RESTARTS..], [Restart::After(RETRY_DELAY); 15]);
    }

    #[test]
    fn rare_crashes_are_always_followed_by_an_immediate_restart() {
        assert_eq!(decisions(Duration::from_secs(13), 100), [Restart::Now; 100]);
    }

    #[test]
    fn a_stable_run_resets_the_backoff() {
        let mut restarts = Restarts::new(RestartPolicy::Limited);
        for _ in 0..8 {
            restarts.record_exit(Instant::ZERO, Duration::ZERO);
        }
        assert_eq!(restarts.due_at(), Some(Instant::ZERO + Duration::from_secs(4)));
        assert_eq!(restarts.record_exit(Instant::ZERO, WINDOW), Restart::Now);
        assert_eq!(restarts.due_at(), None);
    }

    #[test]
    fn failed_starts_do_not_count_as_crashes() {
        let mut restarts = Restarts::new(RestartPolicy::Limited);
        for _ in 0..100 {
            restarts.retry_later(Instant::ZERO);
        }
        assert_eq!(restarts.due_at(), Some(Instant::ZERO + RETRY_DELAY));
        assert_eq!(restarts.record_exit(Instant::ZERO, Duration::ZERO), Restart::Now);
    }
}
