//! Predicts the election of a virtual router from the priorities that the nodes have while all checks pass.

use std::cmp::Reverse;

use super::inconsistency::{Effect, Inconsistency};
use super::node_instance::NodeInstance;
use super::routers::Router;
use super::settings::Node;
use super::split_brain;
use crate::text::seconds;
use crate::units::master_down;

/// Returns the instances of a virtual router that can become MASTER, in the order of the election.
pub(super) fn ranking<'s>(router: &Router<'s>) -> Vec<NodeInstance<'s>> {
    let mut ranks = router.members().to_vec();
    ranks.retain(|member| !split_brain::stays_in_fault(member.instance));

    // On equal priority the higher address wins, if all source addresses are configured.
    let has_all_sources = ranks.iter().all(|member| member.instance.source.is_some());
    ranks.sort_unstable_by_key(|member| {
        let source = if has_all_sources { member.instance.source } else { None };
        (Reverse(member.instance.healthy_priority()), Reverse(source), member.node)
    });
    ranks
}

/// Checks that one node has the highest priority, and that weights can cause a failover.
pub(super) fn check_priorities(
    nodes: &[Node<'_>],
    ranks: &[NodeInstance<'_>],
    found: &mut Vec<Inconsistency>,
) {
    // Backups may have equal priorities, because it does not matter which of them takes over.
    if let [master, backup, ..] = *ranks {
        found.extend(equal_priority(nodes, master, backup));
        found.extend(weight_too_small(nodes, master, backup));
    }
}

fn equal_priority(
    nodes: &[Node<'_>],
    first: NodeInstance<'_>,
    second: NodeInstance<'_>,
) -> Option<Inconsistency> {
    if first.instance.healthy_priority() != second.instance.healthy_priority() {
        return None;
    }

    let text = format!(
        "{} and {} both have priority {}, so their start order and IP addresses decide the election; \
         give the preferred node a higher priority",
        nodes[first.node].name,
        nodes[second.node].name,
        second.instance.healthy_priority()
    );
    let inconsistency = Inconsistency::of_instance(second, first.node, "equal-priority", "priority", text);
    Some(Inconsistency { effect: Effect::PoorPriorities, ..inconsistency })
}

fn weight_too_small(
    nodes: &[Node<'_>],
    master: NodeInstance<'_>,
    backup: NodeInstance<'_>,
) -> Option<Inconsistency> {
    let master_range = master.instance.priority_range?;
    let backup_max = match backup.instance.priority_range {
        Some(range) => range.max,
        None => backup.instance.priority.get(),
    };
    // The master can fall below the backup, which then preempts it. An equal priority would not be enough.
    if master_range.min < backup_max {
        return None;
    }

    let code = "weight-too-small";
    let keyword = master_range.keyword.unwrap_or_default();
    let text = format!(
        "failed checks cannot cause a failover: the priority of {} never falls below {}, and {} has at \
         most {backup_max}; use a larger weight{}",
        nodes[master.node].name,
        master_range.min,
        nodes[backup.node].name,
        stop_exception(code, keyword)
    );
    let inconsistency = Inconsistency::of_instance(master, backup.node, code, keyword, text);
    Some(Inconsistency { effect: Effect::PoorPriorities, ..inconsistency })
}

/// Returns the end of a message about a weight without effect in the block `keyword`. Many sites have a script that fails
/// over by stopping the daemon, which the configuration does not show.
pub fn stop_exception(code: &str, keyword: &str) -> String {
    if keyword != "track_script" {
        return String::new();
    }
    format!(". If the script stops the daemon to fail over, add the comment `# vrrpd: allow {code}`")
}

/// Names the MASTER and the backups that take over from it, with their failover times.
pub(super) fn describe(nodes: &[Node<'_>], master: NodeInstance<'_>, backups: &[NodeInstance<'_>]) -> String {
    let mut successors = Vec::new();
    for &NodeInstance { node, instance } in backups {
        let failover_time = master_down(
            instance.healthy_priority(),
            master.instance.advert_interval,
            instance.down_timer_adverts,
        );
        successors.push(format!(
            "{} ({}) after {}",
            nodes[node].name,
            instance.healthy_priority(),
            seconds(failover_time)
        ));
    }
    let next = if successors.is_empty() {
        "without a backup".to_owned()
    } else {
        format!("then {}", successors.join(", "))
    };

    let priority = master.instance.healthy_priority();
    let is_tied = backups.iter().any(|backup| backup.instance.healthy_priority() == priority);
    let tie = if is_tied { " if it starts first" } else { "" };
    format!("{} is MASTER with priority {priority}{tie}, {next}", nodes[master.node].name)
}
