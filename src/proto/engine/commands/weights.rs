//! Derives from an instance's weighted checks which priorities suggest that a peer's checks are failing.

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{Priority, Weight};

use crate::track::{Effect, effect_of_file};
use crate::vrrp::DegradedPriorities;

/// Returns the degraded priorities for the peers of an instance. Every kind of tracked object counts as a check. A
/// tracked file counts as a check that is 0 or 1.
pub(super) fn degraded_priorities(settings: &VrrpInstance) -> DegradedPriorities {
    // Tracked objects do not change the priority of an address owner.
    if settings.priority.is_owner() {
        return DegradedPriorities::default();
    }

    let mut floor = i64::from(settings.priority.get());
    let mut sum = 0;
    for weight in check_weights(settings) {
        // A failed check subtracts a negative weight, and merely does not add a positive one.
        floor += weight.min(0);
        sum += weight.abs();
    }
    DegradedPriorities::new(settings.priority, Priority::clamped(floor), u8::try_from(sum).unwrap_or(u8::MAX))
}

fn check_weights(settings: &VrrpInstance) -> Vec<i64> {
    let mut weights = Vec::new();
    for file in &settings.track_files {
        if effect_of_file(1, file.weight, file.reverse) != Effect::Fault {
            weights.push(signed(file.weight, file.reverse));
        }
    }
    for script in &settings.track_scripts {
        weights.push(signed(script.weight, script.reverse));
    }
    for interface in &settings.track_interfaces {
        weights.push(signed(interface.weight, interface.reverse));
    }
    for tracked in settings.track_processes.iter().chain(&settings.track_bfds) {
        weights.push(signed(tracked.weight, tracked.reverse));
    }
    weights
}

fn signed(weight: Weight, reverse: bool) -> i64 {
    i64::from(weight.get()) * if reverse { -1 } else { 1 }
}
