//! Renders the report of `vrrpd doctor` as one line of JSON. Fields may be added, but existing ones must not change.

use serde_json::{Value, json};
use vrrpd_control::api::json_line;
use vrrpd_doctor::{
    CarpHost, CauseAndRemedy, FileFinding, Finding, InstanceReport, Report, Router, Severity,
};
use vrrpd_model::units::Family;

use super::costs::{self, Costs};

pub(super) fn render(report: &Report, costs: &Costs) -> String {
    let of_instances = report
        .instances
        .iter()
        .flat_map(|instance| instance.findings.iter().map(|one| finding(one, Some(&instance.name))));
    let of_servers = report.servers.iter().map(|one| finding(&one.finding, None));
    let findings: Value =
        of_instances.chain(of_servers).chain(report.migration.iter().map(file_finding)).collect();
    let skipped: Value =
        report.unchecked.iter().map(|one| json!({"check": one.what, "reason": one.reason})).collect();
    json_line(&json!({
        "errors": report.count(Severity::Error),
        "warnings": report.count(Severity::Warning),
        "findings": findings,
        "migration_notes": report.migration_notes.iter().map(file_finding).collect::<Value>(),
        "instances": report.instances.iter().map(instance).collect::<Value>(),
        "routers": report.routers.iter().map(router).collect::<Value>(),
        "omitted_routers": report.omitted_routers,
        "carp_hosts": report.carp_hosts.iter().map(carp_host).collect::<Value>(),
        "skipped": skipped,
        "costs": costs::json(costs),
    }))
}

/// Renders the reason why nothing could be checked.
pub(super) fn render_error(message: &str) -> String {
    json_line(&json!({"error": message.trim_end()}))
}

fn finding(finding: &Finding, instance: Option<&str>) -> Value {
    json!({
        "code": finding.code.as_str(),
        "severity": finding.severity.as_str(),
        "instance": instance,
        "message": finding.message,
        "notes": finding.notes,
        "commands": finding.commands,
    })
}

fn file_finding(found: &FileFinding) -> Value {
    let mut value = finding(&found.finding, None);
    value["file"] = found.file.to_string_lossy().into();
    value["line"] = found.line.into();
    value
}

fn instance(instance: &InstanceReport) -> Value {
    json!({
        "name": instance.name,
        "interface": instance.interface,
        "vrid": instance.vrid.get(),
        "family": if instance.family == Family::V4 { "ipv4" } else { "ipv6" },
        "transport": if instance.is_multicast { "multicast" } else { "unicast" },
        "checked": instance.is_checked,
        "causes": instance.causes.iter().map(cause).collect::<Value>(),
        "notes": instance.notes,
        "master": instance.master.map(|(address, is_self)| json!({"address": address, "is_self": is_self})),
    })
}

fn cause(cause: &CauseAndRemedy) -> Value {
    json!({"message": cause.message, "remedy": cause.remedy})
}

fn carp_host(host: &CarpHost) -> Value {
    json!({"interface": host.interface, "host_id": host.host_id.get(), "source": host.source})
}

fn router(router: &Router) -> Value {
    json!({
        "interface": router.interface,
        "vrid": router.vrid.get(),
        "source": router.source,
        "destination": router.destination,
        "is_self": router.is_local,
        "version": router.version,
        "priority": router.priority,
        "advert_interval": router.interval.as_secs_f64(),
        "addresses": router.addresses,
    })
}
