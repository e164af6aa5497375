//! A queue for a fixed number of timers. Each timer is identified by its index.

use std::collections::VecDeque;

use vrrpd_model::units::Instant;

/// A sorted queue of timers that are identified by their index. The queue never allocates after construction.
/// Moving the first timer to the end, as a periodic advert does, needs no search.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    /// The running timers as (deadline, index). Equal deadlines are sorted by index, so that instances run in
    /// configuration order.
    queue: VecDeque<(Instant, usize)>,
    /// The deadline of each timer; [`Instant::MAX`] for a stopped timer.
    deadlines: Vec<Instant>,
}

impl Schedule {
    /// Creates a queue with one timer for each of `deadlines`; `None` is a stopped timer.
    pub(super) fn new(deadlines: impl Iterator<Item = Option<Instant>>) -> Self {
        let deadlines: Vec<Instant> = deadlines.map(|at| at.unwrap_or(Instant::MAX)).collect();
        let mut entries = Vec::with_capacity(deadlines.len());
        entries.extend(deadlines.iter().copied().zip(0..).filter(|(at, _)| *at != Instant::MAX));
        entries.sort_unstable();
        Self { queue: entries.into(), deadlines }
    }

    /// Creates a queue with the given number of timers, all stopped.
    pub(super) fn stopped(count: usize) -> Self {
        Self::new((0..count).map(|_| None))
    }

    /// Sets the deadline of the timer at `index`; `None` stops the timer.
    pub(super) fn set(&mut self, index: usize, deadline: Option<Instant>) {
        let at = deadline.unwrap_or(Instant::MAX);
        let before = std::mem::replace(&mut self.deadlines[index], at);
        if at == before {
            return;
        }
        if self.queue.front() == Some(&(before, index)) {
            self.queue.pop_front();
        } else if let Ok(position) = self.queue.binary_search(&(before, index)) {
            self.queue.remove(position);
        }
        let next = (at, index);
        if at != Instant::MAX && self.queue.back().is_none_or(|last| *last < next) {
            self.queue.push_back(next);
        } else if at != Instant::MAX {
            self.queue.insert(self.queue.partition_point(|entry| *entry < next), next);
        }
    }

    /// Returns the index and deadline of the earliest timer.
    pub(super) fn first(&self) -> Option<(usize, Instant)> {
        self.queue.front().map(|&(at, index)| (index, at))
    }

    /// Returns how many full batches of `size` timers are queued behind the earliest timer with exactly the same
    /// deadline.
    #[inline]
    pub(super) fn batches_behind_first(&self, size: usize) -> usize {
        match (self.queue.get(size), self.queue.front()) {
            (Some((other, _)), Some((first, _))) if other == first => {
                (self.queue.partition_point(|(at, _)| at == first) - 1) / size
            }
            _ => 0,
        }
    }

    /// Returns the index of the earliest timer, if that timer has expired.
    pub(super) fn due(&self, now: Instant) -> Option<usize> {
        self.first().filter(|(_, at)| *at <= now).map(|(index, _)| index)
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
                prop_assert_eq!(schedule.first().map(|(index, at)| (at, index)), due.min());
            }
        }
    }
}
