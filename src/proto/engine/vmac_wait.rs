//! The time for which a stopping daemon keeps its VMAC interfaces.
//!
//! Until the successor advertises, the switch sends the frames for the virtual MAC address to this node. A gateway
//! needs no VIP to forward them, but it needs the interface.

use std::collections::BTreeSet;

use vrrpd_model::config::GlobalDefs;
use vrrpd_model::units::Instant;

use crate::vrrp::Slot;

/// The stopped masters with a VMAC that have received no advert from a successor yet.
#[derive(Debug, Default)]
pub(super) struct VmacWait {
    slots: BTreeSet<Slot>,
    until: Option<Instant>,
}

impl VmacWait {
    pub(super) fn begin(&mut self, now: Instant, slot: Slot) {
        self.slots.insert(slot);
        self.until = Some(now + GlobalDefs::MAX_VMAC_WAIT_AT_STOP);
    }

    pub(super) fn includes(&self, slot: Slot) -> bool {
        self.slots.contains(&slot)
    }

    pub(super) fn record_successor(&mut self, slot: Slot) {
        self.slots.remove(&slot);
        if self.slots.is_empty() {
            self.until = None;
        }
    }

    pub(super) fn expire(&mut self, now: Instant) {
        if self.until.is_some_and(|until| until <= now) {
            *self = Self::default();
        }
    }

    /// Returns the end of the wait, or `None` if no instance is waiting.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.until
    }
}
