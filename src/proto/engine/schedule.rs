//! A queue for a fixed number of timers. Each timer is identified by its index.

use std::collections::VecDeque;

use vrrpd_model::units::Instant;

/// A sorted queue of timers that are identified by their index. The queue never allocates after construction.
/// Moving the first timer to the end, as a periodic advert does, needs no search.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    /// The running timers in ascending order.
    queue: VecDeque<Timer>,
    /// The deadline of each timer; [`Instant::MAX`] for a stopped timer.
    deadlines: Vec<Instant>,
}

/// A running timer. Equal deadlines are sorted by index, so that instances run in configuration order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Timer {
    pub(super) deadline: Instant,
    pub(super) index: usize,
}

impl Schedule {
    /// Creates a queue with one timer for each of `deadlines`; `None` is a stopped timer.
    pub(super) fn new(deadlines: impl Iterator<Item = Option<Instant>>) -> Self {
        let deadlines: Vec<Instant> = deadlines.map(|at| at.unwrap_or(Instant::MAX)).collect();

        let mut running = Vec::with_capacity(deadlines.len());
        for (index, &deadline) in deadlines.iter().enumerate() {
            if deadline != Instant::MAX {
                running.push(Timer { deadline, index });
            }
        }
        running.sort_unstable();

        Self { queue: running.into(), deadlines }
    }

    /// Creates a queue with the given number of timers, all stopped.
    pub(super) fn stopped(count: usize) -> Self {
        Self::new((0..count).map(|_| None))
    }

    /// Sets the deadline of the timer at `index`; `None` stops the timer.
    pub(super) fn set(&mut self, index: usize, deadline: Option<Instant>) {
        let old = Timer { deadline: self.deadlines[index], index };
        let new = Timer { deadline: deadline.unwrap_or(Instant::MAX), index };
        if new == old {
            return;
        }

        self.deadlines[index] = new.deadline;
        self.remove(old);
        if new.deadline != Instant::MAX {
            self.insert(new);
        }
    }

    fn remove(&mut self, timer: Timer) {
        if self.queue.front() == Some(&timer) {
            self.queue.pop_front();
        } else if let Ok(position) = self.queue.binary_search(&timer) {
            self.queue.remove(position);
        }
    }

    fn insert(&mut self, timer: Timer) {
        if self.queue.back().is_none_or(|last| *last < timer) {
            self.queue.push_back(timer);
        } else {
            let position = self.queue.partition_point(|other| *other < timer);
            self.queue.insert(position, timer);
        }
    }

    /// Returns the earliest timer.
    pub(super) fn first(&self) -> Option<Timer> {
        self.queue.front().copied()
    }

    /// Returns the deadline of the earliest timer.
    #[inline]
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.first().map(|timer| timer.deadline)
    }

    /// Returns how many full batches of `size` timers are queued behind the earliest timer with exactly the same
    /// deadline.
    #[inline]
    pub(super) fn batches_behind_first(&self, size: usize) -> usize {
        let Some(end_of_batch) = self.queue.get(size) else { return 0 };
        if self.deadline() != Some(end_of_batch.deadline) {
            return 0;
        }

        let simultaneous = self.queue.partition_point(|timer| timer.deadline == end_of_batch.deadline);
        (simultaneous - 1) / size
    }

    /// Returns the index of the earliest timer, if that timer has expired.
    pub(super) fn due(&self, now: Instant) -> Option<usize> {
        let first = self.first()?;
        if first.deadline <= now { Some(first.index) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_first_is_always_the_earliest(
            changes in prop::collection::vec((0..12usize, prop::option::of(0..1_000u64)), 1..200),
        ) {
            let mut schedule = Schedule::stopped(12);
            let mut model = [None; 12];
            for (index, nanos) in changes {
                model[index] = nanos.map(Instant::from_nanos);
                schedule.set(index, model[index]);
                let due = (0..).zip(model).filter_map(|(index, at)| Some((at?, index)));
                prop_assert_eq!(schedule.first().map(|timer| (timer.deadline, timer.index)), due.min());
            }
        }
    }
}
