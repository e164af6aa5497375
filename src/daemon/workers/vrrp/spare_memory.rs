//! When to give back the memory that it took hundreds of instances to change their state.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// Changes of state that are worth it.
const MANY: u32 = 200;
/// After the last of them: by then addresses have been announced for the second time, and nobody waits for anything.
const REST: Duration = Duration::from_secs(6);

#[derive(Debug, Default)]
pub(super) struct SpareMemory {
    changes: u32,
    at: Option<Instant>,
}

impl SpareMemory {
    pub(super) fn state_changed(&mut self, now: Instant) {
        self.changes = self.changes.saturating_add(1);
        self.at = (self.changes >= MANY).then_some(now + REST);
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.at
    }

    /// True once.
    pub(super) fn is_due(&mut self, now: Instant) -> bool {
        let is_due = self.at.is_some_and(|at| at <= now);
        if is_due {
            *self = Self::default();
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_goes_back_once_and_not_while_states_change() {
        let (mut memory, last) = (SpareMemory::default(), Instant::ZERO + REST / 2);
        (1..MANY).for_each(|_| memory.state_changed(Instant::ZERO));
        assert_eq!(memory.deadline(), None);
        [Instant::ZERO, last].into_iter().for_each(|now| memory.state_changed(now));
        assert_eq!([Instant::ZERO, last, last].map(|from| memory.is_due(from + REST)), [false, true, false]);
    }
}
