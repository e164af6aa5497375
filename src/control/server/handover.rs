//! Checks `switchover`, `maintenance` and `reload` against the other nodes' reports.

use std::time::Duration;

use vrrpd_proto::plan::ClusterFacts;

use super::poll::Needs;
use super::service::ControlService;
use crate::nodes::{HandoverAnswer, HandoverQuery, NodeView, ReloadQuery};

/// Answers `query` from the reports of all nodes. It polls them first, unless their last reports suffice.
pub async fn answer_handover_query(service: &ControlService, query: &HandoverQuery) -> HandoverAnswer {
    if matches!(query, HandoverQuery::After { moved, .. } if moved.is_empty()) {
        return query.answer(&service.cache().node_views());
    }
    if matches!(query, HandoverQuery::Rejoin { .. }) {
        // Leaving maintenance may end an outage, so it waits for the other nodes only to confirm a refusal.
        service.refresh(Needs::Status, Duration::ZERO).await;
        let answer = query.answer(&service.cache().node_views());
        if !matches!(answer, HandoverAnswer::Refused(_)) {
            return answer;
        }
    }
    fresh_views(service).await.map_or(HandoverAnswer::Unverified, |views| query.answer(&views))
}

/// Polls all nodes, and answers `query` from their reports.
pub async fn answer_reload_query(service: &ControlService, query: &ReloadQuery) -> ClusterFacts {
    fresh_views(service).await.map_or_else(ClusterFacts::unavailable, |views| query.answer(&views))
}

async fn fresh_views(service: &ControlService) -> Option<Vec<NodeView>> {
    let refresh = |needs| service.refresh(needs, Duration::ZERO);
    let (_, is_fresh) = tokio::join!(refresh(Needs::Nodes), refresh(Needs::Health(None)));
    is_fresh.then(|| service.cache().node_views())
}
