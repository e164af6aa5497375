//! Formats the services of `vrrp_takeover` blocks for `vrrpd status` and `vrrpd why`. Only the table is escaped here.

use super::admin;
use super::format::time;
use super::style::Style;
use super::table::columns;
use crate::api::{Instance, Service, ServicePenalty, Takeover, takeovers};

pub(super) fn table(instances: &[Instance], style: Style) -> String {
    let rows = takeovers(instances).flat_map(|takeover| {
        takeover.services.iter().map(|service| {
            let (failures, details) = (service.failure_count.to_string(), details(service).join("; "));
            [service.name.clone(), takeover.name.clone(), service.state.to_string(), failures, details]
        })
    });
    columns(["SERVICE", "TAKEOVER", "STATE", "FAILURES", ""], rows, style)
}

/// Describes whether a service is unmanaged, when it is retried, and how it last failed.
pub(crate) fn details(service: &Service) -> Vec<String> {
    let unmanaged = service.unmanaged.as_ref().map(|admin| admin::describe(admin, "unmanaged"));
    let retry = service.retry_at.map(|at| format!("next attempt at {}", time(at)));
    let failure = service.last_failure.as_ref();
    let failure = failure.map(|one| format!("last failure at {}: {}", time(one.at), one.detail));
    [unmanaged, retry, failure].into_iter().flatten().collect()
}

/// Returns short notes for `vrrpd status` on how failed or unmanaged services affect an instance.
pub(super) fn notes(instance: &Instance) -> Vec<String> {
    let Some(takeover) = instance.takeover.as_deref() else { return Vec::new() };
    let blocked = takeover.vip_blocked_by.as_ref().map(|name| format!("service {name} keeps the VIP down"));
    let penalty = takeover.penalty.as_ref().map(|one| format!("demoted because {}", penalty_cause(one)));
    let abstains =
        blocking_service(takeover).map(|name| format!("cannot take over: service {name} is unmanaged"));
    [blocked, penalty, abstains].into_iter().flatten().collect()
}

/// Returns the sentences of `vrrpd why` on how failed or unmanaged services affect an instance.
pub(super) fn sentences(instance: &Instance) -> Vec<String> {
    let Some(takeover) = instance.takeover.as_deref() else { return Vec::new() };
    let mut sentences = Vec::new();
    if let Some(service) = &takeover.vip_blocked_by {
        sentences.push(format!("This node won the election, but service {service} keeps the VIP down"));
    }
    if let Some(penalty) = &takeover.penalty {
        let until = penalty.until.map_or(String::new(), |until| format!(" until {}", time(until)));
        sentences
            .push(format!("This node has the lowest priority{until} because {}", penalty_cause(penalty)));
        if let Some(until) = penalty.backoff_until {
            sentences.push(format!("This node stays out of the election until {}", time(until)));
        }
    }
    if let Some(service) = blocking_service(takeover) {
        sentences.push(format!("This node cannot take over while service {service} is unmanaged"));
    }
    sentences
}

/// Names the unmanaged service that keeps a backup out of the election, if there is one.
fn blocking_service(takeover: &Takeover) -> Option<&str> {
    let unmanaged = takeover.services.iter().find(|service| service.unmanaged.is_some())?;
    takeover.abstains.then_some(&unmanaged.name)
}

fn penalty_cause(penalty: &ServicePenalty) -> String {
    penalty
        .service
        .as_ref()
        .map_or("a service failed".to_owned(), |service| format!("service {service} failed"))
}
