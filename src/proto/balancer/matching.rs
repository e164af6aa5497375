//! Matches the virtual servers of a reloaded configuration with those of the running configuration.

use std::collections::HashMap;

use vrrpd_model::config::virtual_server::Protocol;
use vrrpd_model::units::Family;

use super::key::Key;
use super::plan::Plan;

/// For each virtual server in `new`, returns the index of the same virtual server in `old`.
///
/// A fwmark or a group can be used once per family and protocol, so both are part of the identity. The
/// position in the configuration only decides between exact duplicates.
pub(super) fn predecessors(old: &[&Plan], new: &[&Plan]) -> Vec<Option<usize>> {
    let mut unmatched: HashMap<Key, Vec<usize>> = HashMap::with_capacity(old.len());
    for (index, plan) in old.iter().enumerate() {
        unmatched.entry(without_position(&plan.key)).or_default().push(index);
    }
    let mut found = vec![None; new.len()];
    for is_match in [has_same_identity, is_same_edited_group] {
        for (plan, found) in new.iter().zip(&mut found).filter(|(_, found)| found.is_none()) {
            let Some(candidates) = unmatched.get_mut(&without_position(&plan.key)) else { continue };
            let position = candidates.iter().position(|index| is_match(old[*index], plan));
            *found = position.map(|position| candidates.remove(position));
        }
    }
    found
}

fn without_position(key: &Key) -> Key {
    match key {
        Key::Group(name, _) => Key::Group(name.clone(), 0),
        Key::Address(..) | Key::Fwmark(_) => key.clone(),
    }
}

fn has_same_identity(old: &Plan, new: &Plan) -> bool {
    identity(old) == identity(new)
}

fn identity(plan: &Plan) -> (Option<Protocol>, [bool; 2]) {
    let has = |family| plan.services.iter().any(|service| service.family == family);
    (plan.protocol, [Family::V4, Family::V6].map(has))
}

/// Whether an old and a new virtual server are the same although a reload changed their
/// `virtual_server_group`. The change may have added an address family, or a protocol to a group of only
/// fwmarks.
fn is_same_edited_group(old: &Plan, new: &Plan) -> bool {
    let ((old_protocol, old_families), (new_protocol, new_families)) = (identity(old), identity(new));
    let shares_family = old_families.into_iter().zip(new_families).any(|(old, new)| old && new);
    shares_family && old_protocol.zip(new_protocol).is_none_or(|(old, new)| old == new)
}
