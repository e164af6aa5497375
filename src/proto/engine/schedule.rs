//! Which slot is due next: all of them in the order of their deadlines.

use std::collections::VecDeque;

use vrrpd_model::units::Instant;

/// One deadline a slot; slots are numbered from 0. Who was first and is last from now on, as with adverts, costs no search;
/// nobody costs an allocation.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    /// Deadlines with their slots, the earliest first, and of those that are due together the lowest slot: instances go in file
    /// order. Who is never due is not here.
    row: VecDeque<(Instant, usize)>,
    /// By slot; [`Instant::MAX`] is never.
    deadlines: Vec<Instant>,
}

impl Schedule {
    /// With these deadlines; `None` is never.
    pub(super) fn new(deadlines: impl Iterator<Item = Option<Instant>>) -> Self {
        let deadlines: Vec<Instant> = deadlines.map(|at| at.unwrap_or(Instant::MAX)).collect();
        let mut row = Vec::with_capacity(deadlines.len());
        row.extend(deadlines.iter().copied().zip(0..).filter(|(at, _)| *at != Instant::MAX));
        row.sort_unstable();
        Self { row: row.into(), deadlines }
    }

    /// Room for `slots` slots, none of which is ever due.
    pub(super) fn with_slots(slots: usize) -> Self {
        Self::new((0..slots).map(|_| None))
    }

    /// Sets when `slot` is due; `None` is never.
    pub(super) fn set(&mut self, slot: usize, deadline: Option<Instant>) {
        let at = deadline.unwrap_or(Instant::MAX);
        let before = std::mem::replace(&mut self.deadlines[slot], at);
        if at == before {
            return;
        }
        if self.row.front() == Some(&(before, slot)) {
            self.row.pop_front();
        } else if let Ok(place) = self.row.binary_search(&(before, slot)) {
            self.row.remove(place);
        }
        let next = (at, slot);
        if at != Instant::MAX && self.row.back().is_none_or(|last| *last < next) {
            self.row.push_back(next);
        } else if at != Instant::MAX {
            self.row.insert(self.row.partition_point(|one| *one < next), next);
        }
    }

    /// The slot that is due first, with its deadline.
    pub(super) fn first(&self) -> Option<(usize, Instant)> {
        self.row.front().map(|&(at, slot)| (slot, at))
    }

    /// How many whole groups of so many are due at the very time of the first slot, besides that one.
    #[inline]
    pub(super) fn groups_behind_first(&self, size: usize) -> usize {
        match (self.row.get(size), self.row.front()) {
            (Some((other, _)), Some((first, _))) if other == first => {
                (self.row.partition_point(|(at, _)| at == first) - 1) / size
            }
            _ => 0,
        }
    }

    /// The slot that is due first, if that time has come.
    pub(super) fn due(&self, now: Instant) -> Option<usize> {
        self.first().filter(|(_, at)| *at <= now).map(|(slot, _)| slot)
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
            let mut schedule = Schedule::with_slots(12);
            let mut model = [None; 12];
            for (slot, nanos) in changes {
                model[slot] = nanos.map(Instant::from_nanos);
                schedule.set(slot, model[slot]);
                let due = (0..).zip(model).filter_map(|(slot, at)| Some((at?, slot)));
                prop_assert_eq!(schedule.first().map(|(slot, at)| (at, slot)), due.min());
            }
        }
    }
}
