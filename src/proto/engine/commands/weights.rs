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
    let files = settings.track_files.iter().map(|file| (file.weight, file.reverse));
    let weights = files
        .filter(|(weight, reverse)| effect_of_file(1, *weight, *reverse) != Effect::Fault)
        .chain(settings.track_scripts.iter().map(|script| (script.weight, script.reverse)))
        .chain(settings.track_interfaces.iter().map(|interface| (interface.weight, interface.reverse)))
        .chain(settings.track_processes.iter().map(|process| (process.weight, process.reverse)))
        .chain(settings.track_bfds.iter().map(|session| (session.weight, session.reverse)))
        .map(|(weight, reverse)| signed(weight, reverse));
    let (mut floor, mut sum) = (i64::from(settings.priority.get()), 0);
    for weight in weights {
        // A failed check subtracts a negative weight, and merely does not add a positive one.
        floor += weight.min(0);
        sum += weight.abs();
    }
    DegradedPriorities::new(settings.priority, Priority::clamped(floor), u8::try_from(sum).unwrap_or(u8::MAX))
}

fn signed(weight: Weight, reverse: bool) -> i64 {
    i64::from(weight.get()) * if reverse { -1 } else { 1 }
}
