//! Predicts the election of a virtual router from the configured priorities.

use std::cmp::Reverse;

use super::inconsistency::{Effect, Inconsistency};
use super::routers::{NodeInstance, Router};
use super::settings::{InstanceSettings, Node};
use super::split_brain;
use crate::text::seconds;
use crate::units::master_down;

/// Returns the instances of a virtual router that can become MASTER, in the order of the election.
pub(super) fn ranking<'s>(router: &Router<'s>) -> Vec<NodeInstance<'s>> {
    let mut ranks = router.members().to_vec();
    ranks.retain(|(_, one)| !split_brain::stays_in_fault(one));
    // On equal priority the higher address wins, if all source addresses are configured.
    let are_known = ranks.iter().all(|(_, one)| one.source.is_some());
    let address = |one: &InstanceSettings| one.source.filter(|_| are_known);
    ranks.sort_unstable_by_key(|(node, one)| (Reverse((one.priority, address(one))), *node));
    ranks
}

/// Checks that the priorities differ and that weights can cause a failover.
pub(super) fn check_priorities(
    nodes: &[Node<'_>],
    ranks: &[NodeInstance<'_>],
    found: &mut Vec<Inconsistency>,
) {
    let mut add = |member, other, code, keyword, text| {
        let inconsistency = Inconsistency::of_instance(member, other, code, keyword, text);
        found.push(Inconsistency { effect: Effect::PoorPriorities, ..inconsistency });
    };
    for pair in ranks.windows(2) {
        let ((one, before), (other, after)) = (pair[0], pair[1]);
        if before.priority == after.priority {
            let text = format!(
                "{} and {} both have priority {}, so their start order and IP addresses decide the election; \
                 give the preferred node a higher priority",
                nodes[one].name, nodes[other].name, after.priority
            );
            add((other, after), one, "equal-priority", "priority", text);
        }
    }
    if let [(first, best), (next, second), ..] = ranks[..]
        && let Some(range) = best.priority_range
    {
        let most = second.priority_range.map_or(second.priority.get(), |range| range.max);
        // A backup does not preempt a master with its own priority.
        if range.min >= most {
            let text = format!(
                "failed checks cannot cause a failover: the priority of {} never falls below {}, and {} has at \
                 most {most}; use a larger weight",
                nodes[first].name, range.min, nodes[next].name
            );
            add((first, best), next, "weight-too-small", range.keyword.unwrap_or_default(), text);
        }
    }
}

/// Names the MASTER and the backups that take over from it, with their failover times.
pub(super) fn describe(
    nodes: &[Node<'_>],
    (node, best): NodeInstance<'_>,
    backups: &[NodeInstance<'_>],
) -> String {
    let is_tied = backups.iter().any(|(_, one)| one.priority == best.priority);
    let backups = backups.iter().map(|(node, one)| {
        let failover_time = master_down(one.priority, best.advert_interval, one.down_timer_adverts);
        format!("{} ({}) after {}", nodes[*node].name, one.priority, seconds(failover_time))
    });
    let backups: Vec<String> = backups.collect();
    let next = if backups.is_empty() {
        "without a backup".to_owned()
    } else {
        format!("then {}", backups.join(", "))
    };
    let tie = if is_tied { " if it starts first" } else { "" };
    format!("{} is MASTER with priority {}{tie}, {next}", nodes[node].name, best.priority)
}
