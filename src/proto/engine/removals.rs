//! Detects that another program repeatedly removes VIPs from an interface, so that the likely cause can be
//! logged.

use std::collections::HashMap;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Instant};

/// After another program has removed VIPs from an interface this many times, the likely cause is logged.
const THRESHOLD: u32 = 3;
/// The count of VIP removals by other programs restarts after this long without a removal.
const RESET_AFTER: Duration = Duration::from_secs(3600);
/// VIP removals within this time count as a single removal, as when an interface is flushed.
const MERGE_WINDOW: Duration = Duration::from_millis(50);

/// The recent VIP removals on each interface.
#[derive(Debug, Default)]
pub(super) struct Removals(HashMap<IfIndex, Removed>);

#[derive(Debug)]
struct Removed {
    times: u32,
    last: Instant,
}

impl Removals {
    /// Counts a VIP removal by another program. Returns whether the count for `interface` has just reached `THRESHOLD`.
    pub(super) fn record(&mut self, now: Instant, interface: IfIndex) -> bool {
        let removed = self.0.entry(interface).or_insert(Removed { times: 0, last: Instant::ZERO });
        let quiet = now.since(removed.last);
        if removed.times > 0 && quiet < MERGE_WINDOW {
            return false;
        }
        let before = if quiet < RESET_AFTER { removed.times } else { 0 };
        *removed = Removed { times: before.saturating_add(1), last: now };
        removed.times == THRESHOLD
    }

    /// Forgets how often VIPs were removed from an interface that has been deleted.
    pub(super) fn forget(&mut self, interface: IfIndex) {
        self.0.remove(&interface);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn third_removal_is_reported_once_and_a_flush_counts_once() {
        let (mut removals, eth0) = (Removals::default(), IfIndex::new(2).unwrap());
        let mut reports = |seconds: u64, addresses: u64| {
            let at = Instant::ZERO + Duration::from_secs(10_000 + seconds);
            let mut each = |n| removals.record(at + Duration::from_micros(n), eth0);
            (0..addresses).filter(|n| each(*n)).count()
        };
        assert_eq!(
            [reports(0, 100), reports(1, 100), reports(2, 100), reports(3, 1), reports(4, 1)],
            [0, 0, 1, 0, 0]
        );
        // The count restarts after an hour without removals.
        assert_eq!([reports(3_604, 1), reports(3_605, 1), reports(3_606, 1)], [0, 0, 1]);
    }
}
