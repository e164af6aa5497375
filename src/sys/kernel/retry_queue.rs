//! A retry queue with backoff for addresses, routes and rules that the kernel rejected.

use vrrpd_model::units::{Backoff, Instant};

/// Number of items retried in one step, at about 0.2 ms each, so that adverts can be sent between steps.
const SLICE: usize = 16;

/// Addresses, routes or rules that the kernel rejected and that are retried with exponential backoff.
#[derive(Debug)]
pub(super) struct RetryQueue<T> {
    waiting: Vec<T>,
    /// Number of items at the front of the retry queue that have not been tried in the current round. The
    /// items behind them have failed again.
    untried: usize,
    backoff: Backoff,
    at: Option<Instant>,
}

impl<T> Default for RetryQueue<T> {
    fn default() -> Self {
        Self { waiting: Vec::new(), untried: 0, backoff: Backoff::RETRY, at: None }
    }
}

impl<T: PartialEq> RetryQueue<T> {
    pub(super) fn push(&mut self, now: Instant, wanted: T) {
        if !self.waiting.contains(&wanted) {
            self.waiting.push(wanted);
        }
        self.untried = 0;
        self.backoff.reset();
        self.at = Some(now + self.backoff.next_pause());
    }

    pub(super) fn forget(&mut self, unwanted: &T) {
        self.waiting.retain(|waiting| waiting != unwanted);
        self.untried = self.untried.min(self.waiting.len());
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.at.filter(|_| !self.waiting.is_empty())
    }

    /// Takes the next few rejected items to retry, dropping those that are no longer wanted. The caller passes any that
    /// fail again to [`Self::requeue`]. The next backoff delay starts once every item has been tried.
    pub(super) fn take(&mut self, now: Instant, is_wanted: impl Fn(&T) -> bool) -> Vec<T> {
        if self.untried == 0 {
            self.untried = self.waiting.len();
        }
        let mut batch: Vec<T> = self.waiting.drain(..self.untried.min(SLICE)).collect();
        self.untried -= batch.len();
        if self.untried == 0 {
            self.at = Some(now + self.backoff.next_pause());
        }
        batch.retain(is_wanted);
        batch
    }

    pub(super) fn requeue(&mut self, wanted: T) {
        self.waiting.push(wanted);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const FIRST: Duration = Duration::from_secs(1);

    #[test]
    fn retries_back_off_and_stop_when_the_queue_is_empty() {
        let (mut queue, start) = (RetryQueue::default(), Instant::ZERO);
        assert_eq!(queue.deadline(), None);
        queue.push(start, 1);
        queue.push(start, 1);
        let mut now = start;
        for pause in [1, 2, 4, 8, 16, 32, 60, 60] {
            assert_eq!(queue.deadline(), Some(now + Duration::from_secs(pause)));
            now = queue.deadline().unwrap();
            let waiting = queue.take(now, |_| true);
            assert_eq!(waiting, [1]);
            for wanted in waiting {
                queue.requeue(wanted);
            }
        }
        queue.push(now, 2);
        assert_eq!(queue.deadline(), Some(now + FIRST));
        queue.forget(&1);
        queue.forget(&2);
        assert_eq!(queue.deadline(), None);
    }

    #[test]
    fn adverts_may_come_between_the_attempts_of_one_round() {
        let mut queue = RetryQueue::default();
        for one in 0..40 {
            queue.push(Instant::ZERO, one);
        }
        let first = queue.deadline().unwrap();
        for round in [0..16, 16..32, 32..40] {
            assert_eq!(queue.deadline(), Some(first));
            let batch = queue.take(first, |_| true);
            assert!(batch.iter().copied().eq(round), "{batch:?}");
            for one in batch {
                queue.requeue(one);
            }
        }
        assert_eq!(queue.deadline(), Some(first + 2 * FIRST));
        assert_eq!(queue.take(first, |_| true).first(), Some(&0));
    }

    #[test]
    fn unwanted_items_are_not_retried() {
        let mut queue = RetryQueue::default();
        (1..=3).for_each(|one| queue.push(Instant::ZERO, one));
        assert_eq!(queue.take(Instant::ZERO, |one| *one == 2), [2]);
        assert_eq!(queue.deadline(), None);
    }
}
