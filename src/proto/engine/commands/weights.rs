//! Derives from an instance's weighted checks which priorities suggest that a peer's checks are failing.

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::Priority;
use vrrpd_model::weights::{Adjustment, FileAssumption};

use crate::vrrp::DegradedPriorities;

/// Returns the degraded priorities for the peers of an instance. Every kind of tracked object counts as a check.
pub(super) fn degraded_priorities(settings: &VrrpInstance) -> DegradedPriorities {
    // Tracked objects do not change the priority of an address owner.
    if settings.priority.is_owner() {
        return DegradedPriorities::default();
    }

    if settings.is_ranked {
        return DegradedPriorities::of_ranks();
    }

    let adjustment = Adjustment::of_instance(settings, FileAssumption::ZeroOrOne);
    let floor = Priority::clamped(i64::from(settings.priority.get()) + adjustment.min());
    let weights = u8::try_from(adjustment.max() - adjustment.min()).unwrap_or(u8::MAX);
    DegradedPriorities::new(settings.priority, floor, weights)
}
