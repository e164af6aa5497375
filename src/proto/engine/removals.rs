//! Addresses that somebody else removes again and again: who does it is worth asking.

use std::collections::HashMap;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Instant};

/// So many times on one interface is no accident any more.
const OFTEN: u32 = 3;
/// A quiet time after which counting begins anew.
const MEMORY: Duration = Duration::from_secs(3600);
/// What is removed within this time is removed at once.
const MOMENT: Duration = Duration::from_millis(50);

/// Times at which virtual addresses were removed, for each interface.
#[derive(Debug, Default)]
pub(super) struct Removals(HashMap<IfIndex, Removed>);

#[derive(Debug)]
struct Removed {
    times: u32,
    last: Instant,
}

impl Removals {
    /// An address that we held is gone; answers whether it has just become too often.
    pub(super) fn note(&mut self, now: Instant, interface: IfIndex) -> bool {
        let removed = self.0.entry(interface).or_insert(Removed { times: 0, last: Instant::ZERO });
        let quiet = now.since(removed.last);
        if removed.times > 0 && quiet < MOMENT {
            return false;
        }
        let before = if quiet < MEMORY { removed.times } else { 0 };
        *removed = Removed { times: before.saturating_add(1), last: now };
        removed.times == OFTEN
    }

    /// The interface is gone.
    pub(super) fn forget(&mut self, interface: IfIndex) {
        self.0.remove(&interface);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_third_time_is_told_once_and_one_flush_counts_once() {
        let (mut removals, eth0) = (Removals::default(), IfIndex::new(2).unwrap());
        let mut told = |seconds: u64, addresses: u64| {
            let at = Instant::ZERO + Duration::from_secs(10_000 + seconds);
            let mut each = |n| removals.note(at + Duration::from_micros(n), eth0);
            (0..addresses).filter(|n| each(*n)).count()
        };
        assert_eq!([told(0, 100), told(1, 100), told(2, 100), told(3, 1), told(4, 1)], [0, 0, 1, 0, 0]);
        // An hour without any.
        assert_eq!([told(3_604, 1), told(3_605, 1), told(3_606, 1)], [0, 0, 1]);
    }
}
