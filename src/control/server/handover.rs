//! Checks `switchover`, `maintenance` and `reload` against the other nodes' reports.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use vrrpd_proto::plan::ClusterFacts;

use super::poll::Needs;
use super::service::ControlService;
use crate::nodes::{HandoverAnswer, HandoverQuery, InstanceReport, NodeView, ReloadQuery};

/// How long a node waits for an acceptable advert before it refuses to leave maintenance. It may just have started or
/// reloaded.
const FIRST_ADVERT_TIMEOUT: Duration = Duration::from_secs(3);
const FIRST_ADVERT_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Answers `query` from the reports of all nodes. It polls them first, unless their last reports suffice.
pub async fn answer_handover_query(service: &ControlService, query: &HandoverQuery) -> HandoverAnswer {
    if matches!(query, HandoverQuery::After { moved, .. } if moved.is_empty()) {
        return query.answer(&service.cache().node_views());
    }
    if matches!(query, HandoverQuery::Rejoin { .. }) {
        service.refresh(Needs::Report, Duration::ZERO).await;
        let until = Instant::now() + FIRST_ADVERT_TIMEOUT;
        loop {
            let views = service.cache().node_views();
            let own = views.iter().filter(|view| view.is_local()).filter_map(NodeView::report);
            let mut instances = own.flat_map(|report| &report.instances);
            let is_listening = instances.clone().any(InstanceReport::is_listening);
            // Leaving maintenance may end an outage. It then waits for the other nodes only to confirm a refusal.
            if is_listening || instances.clone().any(|one| one.no_master) {
                let answer = query.answer(&views);
                if !matches!(answer, HandoverAnswer::Refused(_)) {
                    return answer;
                }
            }
            // A reload may just have corrected the reason for a rejection.
            if !(is_listening || instances.any(|one| one.rejects_master)) || Instant::now() >= until {
                break;
            }
            sleep(FIRST_ADVERT_POLL_INTERVAL).await;
            service.refresh(Needs::Instances, Duration::ZERO).await;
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
