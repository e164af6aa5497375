//! Tracks removed virtual IPs until they are confirmed absent. A VIP that stays behind would be held by two
//! nodes.

use std::collections::HashMap;
use std::net::IpAddr;

use vrrpd_model::units::{Backoff, IfIndex, Instant};
use vrrpd_proto::vrrp::InterfaceAddress;

/// The removed addresses that have yet to be verified, and when to verify them. Bounded by the configured
/// addresses.
#[derive(Debug, Default)]
pub(super) struct PendingRemovals {
    waiting: HashMap<(IfIndex, IpAddr), InterfaceAddress>,
    backoff: Backoff,
    /// When to next verify that removed addresses are gone; `None` means immediately.
    at: Option<Instant>,
}

impl PendingRemovals {
    /// Records an address that has just been removed, in order to verify later that it is gone.
    pub(super) fn push(&mut self, placed: &InterfaceAddress) {
        self.waiting.insert(placed.key(), placed.clone());
        self.at = None;
    }

    /// Stops verifying that an address has been removed, because it is being added again.
    pub(super) fn forget(&mut self, placed: &InterfaceAddress) {
        self.waiting.remove(&placed.key());
        if self.waiting.is_empty() {
            // No verification will follow to free the table, which held every VIP at startup.
            self.waiting.shrink_to_fit();
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        (!self.waiting.is_empty()).then_some(self.at.unwrap_or(Instant::ZERO))
    }

    pub(super) fn take(&mut self) -> HashMap<(IfIndex, IpAddr), InterfaceAddress> {
        std::mem::take(&mut self.waiting)
    }

    /// Resets the delay between verifications of address removals, once all removed addresses are confirmed gone.
    pub(super) fn reset_backoff(&mut self) {
        self.backoff.reset();
    }

    /// Schedules another verification because some removed addresses are still present. Returns whether this
    /// is the first failed verification in a row.
    pub(super) fn postpone(&mut self, now: Instant) -> bool {
        let is_first = self.backoff.is_fresh();
        self.at = Some(now + self.backoff.next_pause());
        is_first
    }
}
