//! The priority penalty of a node whose services have failed, as status output shows it.

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

use crate::takeover::services::{ServiceState, Takeover};

/// The priority penalty of a node whose services have failed: its cause and its duration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
//=> FailurePenalty
pub struct GaveUp {
    /// The service whose failure lowered the node's priority, unless a reload has removed that service.
    pub service: Option<String>,
    /// When the configured priority is restored; `None` while the services are still stopping.
    pub until: Option<Instant>,
    /// Until when the node refuses to become MASTER after its services have failed.
    pub backoff_until: Option<Instant>,
}

impl GaveUp {
    /// Returns the priority penalty for failed services, or `None` if the node has its configured priority.
    pub(crate) fn of(takeover: &Takeover) -> Option<Self> {
        let until = takeover.unfit_until();
        if until.is_none() && !takeover.is_giving_up() {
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
