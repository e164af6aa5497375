//! What the kernel refused, to be tried again.

use vrrpd_model::units::{Backoff, Instant};

/// Tried again at once, some 0.2 ms each: adverts are due between them.
const SLICE: usize = 16;

/// What was wanted and is not there; an attempt leaves out what nobody wants any more.
#[derive(Debug)]
pub(super) struct Refused<T> {
    waiting: Vec<T>,
    /// How many of the first of them this round has yet to try; the others have been given back.
    untried: usize,
    backoff: Backoff,
    at: Option<Instant>,
}

impl<T> Default for Refused<T> {
    fn default() -> Self {
        Self { waiting: Vec::new(), untried: 0, backoff: Backoff::RETRY, at: None }
    }
}

impl<T: PartialEq> Refused<T> {
    pub(super) fn push(&mut self, now: Instant, wanted: T) {
        if !self.waiting.contains(&wanted) {
            self.waiting.push(wanted);
        }
        self.untried = 0;
        self.backoff.reset();
        self.at = Some(now + self.backoff.next_pause());
    }

    /// Nobody wants it any more.
    pub(super) fn forget(&mut self, unwanted: &T) {
        self.waiting.retain(|waiting| waiting != unwanted);
        self.untried = self.untried.min(self.waiting.len());
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.at.filter(|_| !self.waiting.is_empty())
    }

    /// The next few that are still wanted, for an attempt at `now`; what fails again is to be given back. The deadline
    /// stays where it is until all have had their attempt.
    pub(super) fn take(&mut self, now: Instant, is_wanted: impl Fn(&T) -> bool) -> Vec<T> {
        if self.untried == 0 {
            self.untried = self.waiting.len();
        }
        let mut few: Vec<T> = self.waiting.drain(..self.untried.min(SLICE)).collect();
        self.untried -= few.len();
        if self.untried == 0 {
            self.at = Some(now + self.backoff.next_pause());
        }
        few.retain(is_wanted);
        few
    }

    pub(super) fn keep(&mut self, wanted: T) {
        self.waiting.push(wanted);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const FIRST: Duration = Duration::from_secs(1);

    #[test]
    fn attempts_come_ever_less_often_and_end_when_nothing_waits() {
        let (mut refused, start) = (Refused::default(), Instant::ZERO);
        assert_eq!(refused.deadline(), None);
        refused.push(start, 1);
        refused.push(start, 1);
        let mut now = start;
        for pause in [1, 2, 4, 8, 16, 32, 60, 60] {
            assert_eq!(refused.deadline(), Some(now + Duration::from_secs(pause)));
            now = refused.deadline().unwrap();
            let waiting = refused.take(now, |_| true);
            assert_eq!(waiting, [1]);
            waiting.into_iter().for_each(|wanted| refused.keep(wanted));
        }
        refused.push(now, 2);
        assert_eq!(refused.deadline(), Some(now + FIRST));
        refused.forget(&1);
        refused.forget(&2);
        assert_eq!(refused.deadline(), None);
    }

    #[test]
    fn adverts_may_come_between_the_attempts_of_one_round() {
        let mut refused = Refused::default();
        (0..40).for_each(|one| refused.push(Instant::ZERO, one));
        let first = refused.deadline().unwrap();
        for round in [0..16, 16..32, 32..40] {
            assert_eq!(refused.deadline(), Some(first));
            let few = refused.take(first, |_| true);
            assert!(few.iter().copied().eq(round), "{few:?}");
            few.into_iter().for_each(|one| refused.keep(one));
        }
        assert_eq!(refused.deadline(), Some(first + 2 * FIRST));
        assert_eq!(refused.take(first, |_| true).first(), Some(&0));
    }

    #[test]
    fn what_nobody_wants_any_more_is_not_tried_again() {
        let mut refused = Refused::default();
        (1..=3).for_each(|one| refused.push(Instant::ZERO, one));
        assert_eq!(refused.take(Instant::ZERO, |one| *one == 2), [2]);
        assert_eq!(refused.deadline(), None);
    }
}
