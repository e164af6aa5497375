//! The status of a takeover's services, as `vrrpd status`, the web page and the metrics show it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

use super::engine::Engine;
use super::steering::Remark;
use crate::takeover::services::{ServiceState, ServiceStatus, Takeover};
use crate::vrrp::State;

/// A takeover that has services.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeoverStatus {
    /// Name of the `vrrp_takeover` block.
    pub name: String,
    /// The services in start order, each with the `unmanage` command in force for it.
    pub services: Vec<(ServiceStatus, Option<Arc<Remark>>)>,
    /// Set while the node is penalized because its services failed.
    pub gave_up: Option<GaveUp>,
    /// The node stays out of the election because of a backoff or an unmanaged service.
    pub abstains: bool,
    /// The service that keeps the VIPs down although this node won the election.
    pub vip_blocked_by: Option<String>,
    /// A service that a reload removed or changed could not be stopped.
    pub removed_service_may_run: bool,
}

/// Why and for how long a node leaves its VIPs to other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GaveUp {
    /// The service that caused it, unless a reload has removed that service.
    pub service: Option<String>,
    /// When the configured priority is restored; `None` while the services are still stopping.
    pub until: Option<Instant>,
    /// The node stays out of the election until then.
    pub backoff_until: Option<Instant>,
}

impl GaveUp {
    pub(super) fn of(takeover: &Takeover) -> Option<Self> {
        let until = takeover.unfit_until();
        if until.is_none() && !takeover.gives_up() {
            return None;
        }
        let failures = takeover.statuses().filter_map(|service| {
            let is_cause = service.is_failed && service.state != ServiceState::Retrying;
            Some((is_cause, service.last_failure?.at, service.name))
        });
        let service = failures.max().map(|(.., name)| name);
        Some(Self { service, until, backoff_until: takeover.backoff_until() })
    }
}

impl Engine {
    /// The takeover of the instance in `slot`, if it has one with services.
    pub(super) fn takeover_status(&self, slot: usize) -> Option<Box<TakeoverStatus>> {
        let takeover = &self.takeovers.list.iter().find(|one| one.members.contains(&slot))?.takeover;
        let services: Vec<ServiceStatus> = takeover.statuses().collect();
        if services.is_empty() && !takeover.is_littered() {
            return None;
        }
        let blocks = |service: &&ServiceStatus| match service.state {
            ServiceState::Running | ServiceState::Retrying => false,
            ServiceState::StopFailed => true,
            _ => service.is_failed || (!service.is_managed && takeover.is_active()),
        };
        let is_elected = self.routers[slot].instance.state() == State::Master;
        let lacks_vip = is_elected && !takeover.is_open();
        let vip_blocked_by = services.iter().filter(|_| lacks_vip).find(blocks).map(|one| one.name.clone());
        let has_failed_stop = services.iter().any(|service| service.state == ServiceState::StopFailed);
        let with_remark = |service: ServiceStatus| {
            let remark = self.service_commands.unmanaged(&service.name).cloned();
            (service, remark)
        };
        Some(Box::new(TakeoverStatus {
            name: takeover.settings().name.clone(),
            services: services.into_iter().map(with_remark).collect(),
            gave_up: GaveUp::of(takeover),
            abstains: !is_elected && takeover.abstains(),
            vip_blocked_by,
            removed_service_may_run: takeover.is_littered() && !has_failed_stop,
        }))
    }
}
