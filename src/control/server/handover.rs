//! Checks `switchover`, `maintenance` and `reload` against the other nodes' reports.

use tokio::time::Instant;
use vrrpd_proto::engine::{Failback, OperatorReply, TargetOutcome};
use vrrpd_proto::plan::ClusterFacts;

use super::outcome::{is_done, message, outcome_of, undo_hint};
use super::service::ControlService;
use crate::api::Outcome;
use crate::nodes::{HandoverAnswer, HandoverQuery, NodeView, Progress, ReloadQuery};

/// Polls all nodes, and answers `query` from their reports.
pub async fn answer_handover_query(service: &ControlService, query: &HandoverQuery) -> HandoverAnswer {
    fresh_views(service).await.map_or(HandoverAnswer::Unverified, |views| query.answer(&views))
}

/// Polls all nodes, and answers `query` from their reports.
pub async fn answer_reload_query(service: &ControlService, query: &ReloadQuery) -> ClusterFacts {
    fresh_views(service).await.map_or_else(ClusterFacts::unavailable, |views| query.answer(&views))
}

async fn fresh_views(service: &ControlService) -> Option<Vec<NodeView>> {
    let ((), is_fresh) = tokio::join!(service.refresh_nodes(), service.refresh(Instant::now()));
    is_fresh.then(|| service.cache().node_views())
}

/// Returns the instances and sync groups that a command has moved to another node.
pub fn handed_over(reply: &OperatorReply) -> Vec<String> {
    let OperatorReply::Ended(outcomes) = reply else { return Vec::new() };
    let moved = outcomes.iter().filter(|(_, outcome)| handover_of(outcome).is_some());
    moved.map(|(name, _)| name.to_string()).collect()
}

/// Like [`outcome_of`], but the new masters' own reports take precedence over what this node has inferred from their
/// adverts and announcements. `progress` is in the order of [`handed_over`].
pub fn confirmed_outcome_of(reply: &OperatorReply, progress: &[Progress]) -> Outcome {
    let OperatorReply::Ended(outcomes) = reply else { return outcome_of(reply) };
    let mut progress = progress.iter();
    let mut is_success = true;
    let mut lines = Vec::new();
    for (name, outcome) in outcomes {
        let reported = handover_of(outcome).and_then(|handover| Some((handover, progress.next()?)));
        let (succeeded, line) = match reported {
            Some(((_, failback), Progress::Complete(node)))
                if matches!(outcome, TargetOutcome::Unconfirmed { .. }) =>
            {
                (
                    true,
                    format!(
                        "{name}: {node} holds the VIP and runs its services. {}.",
                        undo_hint(name, node, failback)
                    ),
                )
            }
            Some(((peer, failback), Progress::Waiting(reason) | Progress::Stuck(reason))) => {
                let hint = undo_hint(name, &peer, failback);
                (
                    false,
                    format!(
                        "{name}: this node handed the VIP over, but {reason}. Check `vrrpd nodes`. {hint}."
                    ),
                )
            }
            Some((_, Progress::Complete(_) | Progress::Unknown)) | None => {
                (is_done(outcome), message(name, outcome))
            }
        };
        is_success &= succeeded;
        lines.push(line);
    }
    if is_success { Outcome::Done(lines.join("\n")) } else { Outcome::Failed(lines.join("\n")) }
}

/// Returns the new master and the way back, if `outcome` is a handover to another node.
fn handover_of(outcome: &TargetOutcome) -> Option<(String, Failback)> {
    match outcome {
        TargetOutcome::HandedOver(master, _, failback) => {
            Some((master.map_or("another node".to_owned(), |(peer, _)| peer.to_string()), *failback))
        }
        TargetOutcome::Unconfirmed { peer, failback, .. } => Some((peer.to_string(), *failback)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vrrpd_model::units::Priority;

    use super::*;

    #[test]
    fn the_new_masters_report_decides_unless_it_is_missing() {
        let (peer, priority, failback) = ([10, 0, 0, 2].into(), Priority::DEFAULT, Failback::MaintenanceOff);
        let moved = TargetOutcome::HandedOver(Some((peer, priority)), Duration::ZERO, failback);
        let unconfirmed = TargetOutcome::Unconfirmed { peer, priority, is_conclusive: false, failback };
        let stuck = Progress::Stuck("service db is retrying on lb2".to_owned());
        for (outcome, progress, expected) in [
            (&moved, Progress::Unknown, "Done: web: 10.0.0.2 is MASTER"),
            (&moved, stuck, "Failed: web: this node handed the VIP over, but service db is retrying on lb2"),
            (&unconfirmed, Progress::Unknown, "Failed: web: 10.0.0.2 is MASTER"),
            (&unconfirmed, Progress::Complete("lb2".to_owned()), "Done: web: lb2 holds the VIP"),
        ] {
            let reply = OperatorReply::Ended(vec![
                ("db".into(), TargetOutcome::InMaintenance(None)),
                ("web".into(), outcome.clone()),
            ]);
            assert_eq!(handed_over(&reply), ["web"]);
            let text = match confirmed_outcome_of(&reply, &[progress]) {
                Outcome::Done(text) => format!("Done: {}", text.lines().last().unwrap()),
                Outcome::Failed(text) => format!("Failed: {}", text.lines().last().unwrap()),
                Outcome::Refused { message, .. } | Outcome::Planned { message, .. } => message,
            };
            assert!(text.starts_with(expected), "{text}");
        }
    }
}
