//! The metrics of `vrrp_takeover` blocks and their services.

use std::collections::HashSet;

use vrrpd_proto::takeover::services::ServiceState;

use super::exposition::Exposition;
use super::series::InstanceView;
use crate::api::{ReportedServiceState, SERVICE_STATES, Service, Takeover};
use crate::privacy::Audience;
use crate::state::StateCache;

/// Writes the metrics of `vrrp_takeover` blocks and their services. Writes nothing on a node without
/// services.
pub(super) fn write(
    out: &mut Exposition,
    cache: &StateCache,
    audience: Audience,
    instances: &[InstanceView<'_>],
) {
    let takeovers = audience.view(distinct_takeovers(cache, instances));
    let services = labelled_services(&takeovers);

    write_service_states(out, &services);
    write_service_failures(out, &services);
    write_takeovers(out, &takeovers);
}

/// Returns each `vrrp_takeover` block once, although several instances can share it.
fn distinct_takeovers(cache: &StateCache, instances: &[InstanceView<'_>]) -> Vec<Takeover> {
    let mut seen = HashSet::new();
    let mut takeovers = Vec::new();
    for (_, status) in instances {
        if let Some(takeover) = status.takeover.as_deref()
            && seen.insert(&takeover.name)
        {
            takeovers.push(Takeover::of(takeover, cache.clock()));
        }
    }
    takeovers
}

/// A service with the labels that identify it.
struct LabelledService<'a> {
    labels: [(&'static str, &'a str); 2],
    service: &'a Service,
}

fn labelled_services(takeovers: &[Takeover]) -> Vec<LabelledService<'_>> {
    let mut services = Vec::new();
    for takeover in takeovers {
        for service in &takeover.services {
            let labels = [("takeover", takeover.name.as_str()), ("service", service.name.as_str())];
            services.push(LabelledService { labels, service });
        }
    }
    services
}

fn write_service_states(out: &mut Exposition, services: &[LabelledService<'_>]) {
    let help = "1 for the state of a service on this node, 0 for the other states.";
    let mut family = out.gauge("vrrpd_service_state", help);
    for LabelledService { labels, service } in services {
        let [takeover, name] = *labels;
        for state in SERVICE_STATES {
            let reported = ReportedServiceState::from(state);
            let labels = [takeover, name, ("state", reported.as_str())];
            family.sample(&labels, u8::from(service.is(state)));
        }
    }

    let help = "Whether a service has failed and not run since.";
    let mut family = out.gauge("vrrpd_service_failed", help);
    for LabelledService { labels, service } in services {
        family.sample(labels, u8::from(service.failed));
    }

    let help = "Whether an operator has suspended the monitoring of a service.";
    let mut family = out.gauge("vrrpd_service_unmanaged", help);
    for LabelledService { labels, service } in services {
        family.sample(labels, u8::from(service.unmanaged.is_some()));
    }
}

fn write_service_failures(out: &mut Exposition, services: &[LabelledService<'_>]) {
    let help = "Failed agent calls since the daemon started or since the last cleanup.";
    let mut family = out.gauge("vrrpd_service_failures", help);
    for LabelledService { labels, service } in services {
        family.sample(labels, service.failure_count);
    }

    let help = "Unix time of the last failure of a service.";
    let mut family = out.gauge("vrrpd_service_last_failure_timestamp_seconds", help);
    for LabelledService { labels, service } in services {
        if let Some(failure) = &service.last_failure {
            family.sample(labels, failure.at.0.timestamp());
        }
    }

    let help = "The action, exit status and exit reason of the last failure of a service.";
    let mut family = out.gauge("vrrpd_service_last_failure_info", help);
    for LabelledService { labels, service } in services {
        let [takeover, name] = *labels;
        let Some(failure) = &service.last_failure else { continue };
        let status = failure.exit_status.map(|status| status.to_string()).unwrap_or_default();
        let reason = failure.exit_reason.as_ref().unwrap_or(&failure.detail);
        let labels =
            [takeover, name, ("action", &failure.action), ("exit_status", &status), ("reason", reason)];
        family.sample(&labels, 1);
    }
}

fn write_takeovers(out: &mut Exposition, takeovers: &[Takeover]) {
    let help = "Whether this node is penalized because its services failed.";
    let mut family = out.gauge("vrrpd_takeover_gave_up", help);
    for takeover in takeovers {
        family.sample(&[("takeover", &takeover.name)], u8::from(takeover.penalty.is_some()));
    }

    let help = "Whether a service keeps the VIPs of the elected node down.";
    let mut family = out.gauge("vrrpd_takeover_vip_blocked", help);
    for takeover in takeovers {
        family.sample(&[("takeover", &takeover.name)], u8::from(takeover.vip_blocked_by.is_some()));
    }

    let help = "Whether a service may still run here because its stop failed.";
    let mut family = out.gauge("vrrpd_takeover_stop_failed", help);
    for takeover in takeovers {
        let may_run = takeover.removed_service_may_run
            || takeover.services.iter().any(|service| service.is(ServiceState::StopFailed));
        family.sample(&[("takeover", &takeover.name)], u8::from(may_run));
    }
}
