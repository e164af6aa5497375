//! The metrics of `vrrp_takeover` blocks and their services.

use std::collections::HashSet;
use std::fmt::Display;

use vrrpd_proto::takeover::services::ServiceState;

use super::exposition::{Exposition, Kind};
use super::series::InstanceView;
use crate::api::{SERVICE_STATES, Service, Takeover, service_state_name};
use crate::state::StateCache;

/// Writes the metrics of `vrrp_takeover` blocks and their services. Writes nothing on a node without
/// services.
pub(super) fn write(out: &mut Exposition, cache: &StateCache, instances: &[InstanceView<'_>]) {
    let mut seen = HashSet::new();
    let statuses = instances.iter().filter_map(|(_, status)| status.takeover.as_deref());
    let takeovers: Vec<Takeover> =
        statuses.filter(|one| seen.insert(&one.name)).map(|one| cache.takeover(one)).collect();

    let help = "1 for the state of a service on this node, 0 for the other states.";
    let mut family = out.family("vrrpd_service_state", Kind::Gauge, help);
    for ([takeover, name], service) in services(&takeovers) {
        for state in SERVICE_STATES {
            family
                .sample(&[takeover, name, ("state", service_state_name(state))], u8::from(service.is(state)));
        }
    }
    let help = "Whether a service has failed and not run since.";
    gauge(out, "vrrpd_service_failed", help, &takeovers, |one| Some(u8::from(one.failed)));
    let help = "Whether an operator has suspended the monitoring of a service.";
    gauge(out, "vrrpd_service_unmanaged", help, &takeovers, |one| Some(u8::from(one.unmanaged.is_some())));
    let help = "Failed agent calls since the daemon started or since the last cleanup.";
    gauge(out, "vrrpd_service_failures", help, &takeovers, |one| Some(one.failure_count));
    let help = "When a service last failed.";
    gauge(out, "vrrpd_service_last_failure_timestamp_seconds", help, &takeovers, |one| {
        Some(one.last_failure.as_ref()?.at.0.timestamp())
    });
    let help = "The action, exit status and exit reason of the last failure of a service.";
    let mut family = out.family("vrrpd_service_last_failure_info", Kind::Gauge, help);
    for ([takeover, name], service) in services(&takeovers) {
        let Some(failure) = &service.last_failure else { continue };
        let status = failure.exit_status.map(|status| status.to_string()).unwrap_or_default();
        let reason = failure.exit_reason.as_ref().unwrap_or(&failure.detail);
        let labels =
            [takeover, name, ("action", &failure.action), ("exit_status", &status), ("reason", reason)];
        family.sample(&labels, 1);
    }

    type Predicate = fn(&Takeover) -> bool;
    let families: [(_, _, Predicate); 3] = [
        ("vrrpd_takeover_gave_up", "Whether this node is penalized because its services failed.", |one| {
            one.gave_up.is_some()
        }),
        ("vrrpd_takeover_vip_blocked", "Whether a service keeps the VIPs of the elected node down.", |one| {
            one.vip_blocked_by.is_some()
        }),
        (
            "vrrpd_takeover_stop_failed",
            "Whether a service may still run here because its stop failed.",
            |one| {
                one.removed_service_may_run || one.services.iter().any(|one| one.is(ServiceState::StopFailed))
            },
        ),
    ];
    for (name, help, holds) in families {
        let mut family = out.family(name, Kind::Gauge, help);
        for takeover in &takeovers {
            family.sample(&[("takeover", &takeover.name)], u8::from(holds(takeover)));
        }
    }
}

/// Iterates over all services, each with the labels that identify it.
fn services(takeovers: &[Takeover]) -> impl Iterator<Item = ([(&'static str, &str); 2], &Service)> {
    takeovers.iter().flat_map(|takeover| {
        let services = takeover.services.iter();
        services.map(|one| ([("takeover", takeover.name.as_str()), ("service", one.name.as_str())], one))
    })
}

/// Writes a gauge with one sample for each service that has a value.
fn gauge<T: Display>(
    out: &mut Exposition,
    name: &'static str,
    help: &'static str,
    takeovers: &[Takeover],
    value: impl Fn(&Service) -> Option<T>,
) {
    let mut family = out.family(name, Kind::Gauge, help);
    for (labels, service) in services(takeovers) {
        if let Some(value) = value(service) {
            family.sample(&labels, value);
        }
    }
}
