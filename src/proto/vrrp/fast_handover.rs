//! Begins the [`Handover`] of an election at the engine's request.

use std::time::Duration;

use tracing::info;
use vrrpd_model::units::{Instant, Priority, skew};

use super::election::{EffectSink, Election};
use super::handover::Handover;

/// How long after the end of its skew time a successor's first advert may arrive.
const SUCCESSOR_DELAY: Duration = Duration::from_millis(50);

/// Whether the instance is a master that can keep its VIPs until a successor has them. One that was stalled may have
/// been replaced already.
pub fn is_possible(election: &Election, now: Instant) -> bool {
    election.settings().fast_handover && election.is_master() && !election.is_stalled(now)
}

/// Returns how long after a priority 0 advert the first advert of any backup can take.
pub fn time_to_successor(election: &Election) -> Duration {
    skew(Priority::clamped(1), election.settings().advert_interval) + SUCCESSOR_DELAY
}

/// Makes a master send priority 0, and keep its VIPs while it waits until `deadline` for a successor.
pub fn offer(election: &mut Election, now: Instant, deadline: Instant, out: &mut dyn EffectSink) {
    if let Some(handover) = election.handover_mut() {
        handover.end_by(deadline);
    } else if election.is_master() {
        election.send_resignation(now, out);
        info!(instance = %election.name(), "keeping the VIPs until another node takes over");
        election.begin_handover(Handover::offer(election.settings(), deadline), out);
    }
}

/// Begins a master's overlap, because another member of its sync group has a successor.
pub fn join_overlap(election: &mut Election, now: Instant, out: &mut dyn EffectSink) {
    if let Some(handover) = election.handover_mut() {
        handover.begin_overlap(now);
    } else if election.is_master() {
        election.send_parting_advert(now, None, out);
        election.begin_handover(Handover::preemption(election.settings(), now, None), out);
    }
}
