//! Checks `switchover`, `maintenance` and `reload` against the other nodes' reports.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use vrrpd_plan::ClusterFacts;

use crate::nodes::{GroupObservation, InstanceReport, ReloadQuery, SwitchoverAnswer, SwitchoverQuery};
use crate::service::ControlService;
use crate::service::Needs;

const FIRST_ADVERT_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Answers `query` from the reports of all nodes. It polls them first, unless their last reports suffice.
pub async fn answer_switchover_query(service: &ControlService, query: &SwitchoverQuery) -> SwitchoverAnswer {
    if matches!(query, SwitchoverQuery::After { moved, .. } if moved.is_empty()) {
        // The poll makes the other nodes fetch the effect of the command.
        service.poll_nodes_briefly().await;
        return query.answer(&service.cache().node_views());
    }
    if matches!(query, SwitchoverQuery::Rejoin { .. })
        && let Some(answer) = allow_or_await_adverts(service, query).await
    {
        return answer;
    }
    if !refresh_reports(service).await {
        return SwitchoverAnswer::Unverified;
    }
    query.answer(&service.cache().known_nodes())
}

/// Returns an early answer if leaving maintenance is allowed and may end an outage, which a dead node must not prolong.
/// It also does so while this node's checks fail. Otherwise it waits for acceptable adverts.
async fn allow_or_await_adverts(
    service: &ControlService,
    query: &SwitchoverQuery,
) -> Option<SwitchoverAnswer> {
    let any_instance =
        |matches: fn(&InstanceReport) -> bool| service.cache().instance_reports().iter().any(matches);
    service.refresh(Needs::Report, Duration::ZERO).await;
    if let answer @ (SwitchoverAnswer::Unhealthy(_) | SwitchoverAnswer::FailsOwnTest(_)) =
        query.answer(&service.cache().known_nodes())
    {
        return Some(answer);
    }

    let until = Instant::now() + service.cache().description().advert_timeout;
    if any_instance(|one| one.is_listening() || one.no_master) {
        service.poll_nodes_briefly().await;
        let answer = query.answer(&service.cache().known_nodes());
        if !matches!(answer, SwitchoverAnswer::Refused(_)) {
            return Some(answer);
        }
    }
    // A reload may just have corrected the reason for a rejection.
    while any_instance(|one| one.is_listening() || one.rejects_master) && Instant::now() < until {
        sleep(FIRST_ADVERT_POLL_INTERVAL).await;
        service.refresh(Needs::Instances, Duration::ZERO).await;
    }
    None
}

/// Observes the instances and sync groups that `names` select. It polls the other nodes unless this node's own probes
/// suffice, and never waits long for a silent node. Returns `None` if the VRRP process does not respond.
pub async fn observe_vips(service: &ControlService, names: &[String]) -> Option<Vec<GroupObservation>> {
    let current = async || {
        let is_fresh = service.refresh(Needs::Report, Duration::ZERO).await;
        is_fresh.then(|| service.cache().observe_groups(names))
    };
    let groups = current().await?;
    if !groups.iter().any(GroupObservation::needs_reports) || !service.cache().nodes.is_enabled() {
        return Some(groups);
    }
    service.poll_nodes_briefly().await;
    current().await
}

/// Polls all nodes, and answers `query` from their reports.
pub async fn answer_reload_query(service: &ControlService, query: &ReloadQuery) -> ClusterFacts {
    if !refresh_reports(service).await {
        return ClusterFacts::unavailable();
    }
    query.answer(&service.cache().node_views())
}

/// Polls all nodes. Returns whether this node's own report is up to date.
async fn refresh_reports(service: &ControlService) -> bool {
    let refresh = |needs| service.refresh(needs, Duration::ZERO);
    let (_, is_fresh) = tokio::join!(refresh(Needs::Nodes), refresh(Needs::Health(None)));
    is_fresh
}
