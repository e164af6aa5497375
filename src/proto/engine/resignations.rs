//! Orders the repeated priority 0 adverts of `fast_handover` when many instances resign at once.

use std::collections::HashMap;

use super::action::Action;
use crate::vrrp;

/// Reorders the priority 0 adverts among `actions`, so that the first of every instance precedes all repetitions.
///
/// A peer's socket buffer holds about 250 adverts. If it overflows, it then drops repetitions, and not all adverts of
/// the last instances. If there are other adverts too, as in an election call, the order matters and is kept.
pub(super) fn send_repetitions_last(actions: &mut [Action]) {
    let mut positions = Vec::new();
    let mut rounds: Vec<Vec<Action>> = Vec::new();
    let mut counts = HashMap::new();
    for (position, action) in actions.iter().enumerate() {
        let Action::Vrrp(id, advert @ vrrp::Action::Send(_)) = action else { continue };
        if !advert.is_release() {
            return;
        }

        let round: &mut usize = counts.entry(*id).or_default();
        if *round == rounds.len() {
            rounds.push(Vec::new());
        }
        rounds[*round].push(action.clone());
        *round += 1;
        positions.push(position);
    }

    for (position, advert) in positions.into_iter().zip(rounds.into_iter().flatten()) {
        actions[position] = advert;
    }
}
