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

/// Returns an iterator, because the advert path must not allocate.
fn check_weights(settings: &VrrpInstance) -> impl Iterator<Item = i64> {
    let files = settings
        .track_files
        .iter()
        .filter(|file| effect_of_file(1, file.weight, file.reverse) != Effect::Fault)
        .map(|file| signed(file.weight, file.reverse));
    let scripts = settings.track_scripts.iter().map(|script| signed(script.weight, script.reverse));
    let interfaces = settings.track_interfaces.iter().map(|link| signed(link.weight, link.reverse));
    let processes = settings.track_processes.iter().map(|process| signed(process.weight, process.reverse));
    let sessions = settings.track_bfds.iter().map(|session| signed(session.weight, session.reverse));

    files.chain(scripts).chain(interfaces).chain(processes).chain(sessions)
}

fn signed(weight: Weight, reverse: bool) -> i64 {
    i64::from(weight.get()) * if reverse { -1 } else { 1 }
}
