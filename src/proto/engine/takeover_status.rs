//! The status of the services in a `vrrp_takeover` block, as `vrrpd status`, the web page and the metrics
//! show it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::commands::{CommandInfo, ServiceCommands};
use crate::takeover::coordinator::FailurePenalty;
use crate::takeover::services::{ServiceState, ServiceStatus, Takeover};

/// The status of a `vrrp_takeover` block that has services.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeoverStatus {
    pub name: String,
    /// The services in start order. An unmanaged service comes with the author and reason of its
    /// `vrrpd service unmanage` command.
    pub services: Vec<(ServiceStatus, Option<Arc<CommandInfo>>)>,
    /// The service failure for which this node currently has a lowered priority, if any.
    pub demoted_by: Option<FailurePenalty>,
    /// Whether the node stays out of the election, because it is backing off after a service failure or has
    /// an unmanaged service.
    pub abstains: bool,
    /// The failed or unmanaged service that prevents this node from adding the VIPs although it won the
    /// election.
    pub vip_blocked_by: Option<String>,
    /// Whether a service that a reload removed or changed could not be stopped.
    pub removed_service_may_run: bool,
}

impl TakeoverStatus {
    /// Returns the status of a `vrrp_takeover` block, or `None` if it has no services. `is_elected` is set if
    /// its instance is MASTER.
    pub(super) fn of(takeover: &Takeover, is_elected: bool, commands: &ServiceCommands) -> Option<Box<Self>> {
        let services: Vec<ServiceStatus> = takeover.statuses().collect();
        if services.is_empty() && !takeover.has_failed_stop() {
            return None;
        }
        let blocks = |service: &&ServiceStatus| match service.state {
            ServiceState::Running | ServiceState::Retrying => false,
            ServiceState::StopFailed => true,
            _ => service.is_failed || (!service.is_managed && takeover.is_active()),
        };
        let lacks_vip = is_elected && !takeover.permits_vips();
        let vip_blocked_by =
            services.iter().filter(|_| lacks_vip).find(blocks).map(|service| service.name.clone());
        let has_failed_stop = services.iter().any(|service| service.state == ServiceState::StopFailed);
        let with_command = |service: ServiceStatus| {
            let command = commands.unmanaged(&service.name).cloned();
            (service, command)
        };
        Some(Box::new(Self {
            name: takeover.settings().name.clone(),
            services: services.into_iter().map(with_command).collect(),
            demoted_by: FailurePenalty::of(takeover),
            abstains: !is_elected && takeover.abstains(),
            vip_blocked_by,
            removed_service_may_run: takeover.has_failed_stop() && !has_failed_stop,
        }))
    }
}
