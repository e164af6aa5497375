//! Formats the services of `vrrp_takeover` blocks for `vrrpd status`, `vrrpd why` and `vrrpd status --check`.

use vrrpd_proto::takeover::services::ServiceState;

use super::admin;
use super::format::{CRITICAL, WARNING, columns, escape};
use crate::api::{Instance, Service, ServicePenalty, Takeover, Timestamp, takeovers};

/// Formats an empty line and a table of all services, or nothing if there are no services.
pub(crate) fn table(instances: &[Instance]) -> String {
    let mut rows = Vec::new();
    for takeover in takeovers(instances) {
        for service in &takeover.services {
            let (state, failures) =
                (escape(&service.state).to_ascii_uppercase(), service.failure_count.to_string());
            rows.push([
                escape(&service.name),
                escape(&takeover.name),
                state,
                failures,
                details(service).join("; "),
            ]);
        }
    }
    let header = ["SERVICE", "TAKEOVER", "STATE", "FAILURES", ""];
    if rows.is_empty() { String::new() } else { format!("\n{}", columns(header, rows.into_iter())) }
}

/// Describes whether a service is unmanaged, when it is retried, and how it last failed.
pub(crate) fn details(service: &Service) -> Vec<String> {
    let unmanaged = service.unmanaged.as_ref().map(|admin| admin::describe(admin, "unmanaged"));
    let retry = service.retry_at.as_ref().map(|at| format!("next attempt at {}", time(at)));
    let failure = service.last_failure.as_ref();
    let failure = failure.map(|one| format!("last failure at {}: {}", time(&one.at), escape(&one.detail)));
    [unmanaged, retry, failure].into_iter().flatten().collect()
}

/// Returns short notes for `vrrpd status` on how failed or unmanaged services affect an instance.
pub(crate) fn notes(instance: &Instance) -> Vec<String> {
    let Some(takeover) = instance.takeover.as_deref() else { return Vec::new() };
    let mut notes: Vec<String> = takeover_problems(takeover).into_iter().map(|(_, text)| text).collect();
    notes.extend(blocking_service(takeover).map(|name| format!("cannot take over: {name} is unmanaged")));
    notes
}

/// Names the unmanaged service that keeps a backup out of the election, if there is one.
fn blocking_service(takeover: &Takeover) -> Option<String> {
    let unmanaged = takeover.services.iter().find(|service| service.unmanaged.is_some())?;
    takeover.abstains.then(|| format!("service {}", escape(&unmanaged.name)))
}

/// Describes the state of each service in sentences, with the command that resolves each problem.
pub(crate) fn sentences(instance: &Instance) -> String {
    let Some(takeover) = instance.takeover.as_deref() else { return String::new() };
    let mut text = String::new();
    if let Some(service) = &takeover.vip_blocked_by {
        text += &format!("It won the election, but service {} keeps the VIP down.\n", escape(service));
    }
    if let Some(gave_up) = &takeover.penalty {
        text += &format!("This node {}", penalty_cause(gave_up));
        if let Some(until) = &gave_up.until {
            text += &format!(", and has the lowest priority until {}", time(until));
        }
        if let Some(until) = &gave_up.backoff_until {
            text += &format!(". It stays out of the election until {}", time(until));
        }
        text.push_str(".\n");
    }
    if let Some(service) = blocking_service(takeover) {
        text += &format!("It cannot take over while {service} is unmanaged.\n");
    }
    if takeover.removed_service_may_run {
        text += &format!("Warning: {REMOVED}. The log names it.\n");
    }
    for service in &takeover.services {
        let name = escape(&service.name);
        let mut parts = vec![format!("Service {name} {}", condition(service))];
        if service.failure_count > 0 {
            parts.push(format!("failure count {}", service.failure_count));
        }
        parts.extend(details(service));
        text += &format!("{}.\n", parts.join("; "));
        if service.unmanaged.is_some() {
            text += &format!("  `vrrpd service {name} manage` resumes its monitoring.\n");
        }
        if service.failure_count > 0 {
            text += &format!("  `vrrpd service {name} cleanup` clears its failures.\n");
        }
    }
    text
}

/// Returns the service problems for `status --check`, each with its exit status.
pub(crate) fn problems(instances: &[Instance]) -> Vec<(u8, String)> {
    let mut problems = Vec::new();
    for takeover in takeovers(instances) {
        let services = takeover.services.iter().flat_map(service_problems);
        let all = takeover_problems(takeover).into_iter().chain(services);
        problems.extend(all.map(|(status, text)| (status, format!("{}: {text}", escape(&takeover.name)))));
    }
    problems
}

const REMOVED: &str = "a service that a reload removed or changed failed to stop and may still run here";

fn takeover_problems(takeover: &Takeover) -> Vec<(u8, String)> {
    let blocked = takeover.vip_blocked_by.as_deref();
    let blocked =
        blocked.map(|name| (CRITICAL, format!("the VIP is down because of service {}", escape(name))));
    let removed = takeover.removed_service_may_run.then(|| (CRITICAL, REMOVED.to_owned()));
    let gave_up = takeover.penalty.as_ref().map(|gave_up| (WARNING, penalty_cause(gave_up)));
    [blocked, removed, gave_up].into_iter().flatten().collect()
}

fn service_problems(service: &Service) -> impl Iterator<Item = (u8, String)> {
    let name = escape(&service.name);
    let failed = service.failed.then(|| {
        let status = if service.is(ServiceState::StopFailed) { CRITICAL } else { WARNING };
        let detail = service.last_failure.as_ref().map(|failure| format!(" ({})", escape(&failure.detail)));
        (status, format!("service {name} {}{}", condition(service), detail.unwrap_or_default()))
    });
    let unmanaged = service.unmanaged.as_ref();
    let unmanaged =
        unmanaged.map(|one| (WARNING, format!("service {name} is {}", admin::describe(one, "unmanaged"))));
    failed.into_iter().chain(unmanaged)
}

/// Formats the state of a service to follow its name in a sentence, such as "has failed".
fn condition(service: &Service) -> String {
    if service.is(ServiceState::StopFailed) {
        "failed to stop and may still run here".to_owned()
    } else if service.is(ServiceState::Failed) {
        "has failed".to_owned()
    } else if service.is(ServiceState::Unknown) {
        "has not been probed yet".to_owned()
    } else if service.failed {
        format!("has failed and is {}", escape(&service.state))
    } else {
        format!("is {}", escape(&service.state))
    }
}

fn penalty_cause(gave_up: &ServicePenalty) -> String {
    match &gave_up.service {
        Some(service) => format!("gave up because service {} failed", escape(service)),
        None => "gave up because a service failed".to_owned(),
    }
}

/// Formats a time in the local time zone, to the second.
fn time(at: &Timestamp) -> String {
    at.local("%Y-%m-%d %H:%M:%S")
}
