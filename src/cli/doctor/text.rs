//! Renders the report of `vrrpd doctor` as text. Lines are never wrapped, so that commands can be pasted.

use std::collections::HashMap;

use clap::builder::styling::{AnsiColor, Style};
use vrrpd_control::text::count;
use vrrpd_doctor::{
    Availability, CarpHost, Code, FileFinding, Finding, InstanceReport, Report, Router, Severity, Unchecked,
};
use vrrpd_model::text::visible;
use vrrpd_model::units::IfName;
use vrrpd_proto::packet::format_addresses;

use super::costs::{self, Costs};
use crate::cli::stream::Terminal;

const HEADING: Style = Style::new().bold();
const ERROR: Style = AnsiColor::Red.on_default().bold();
const WARNING: Style = AnsiColor::Yellow.on_default().bold();
const GOOD: Style = AnsiColor::Green.on_default();
const NO_DAEMON: &str = "note: vrrpd does not answer on this node, so only the host was checked; if it failed to start, `vrrpd -t` or `journalctl -u vrrpd` shows why";
const KEEPALIVED_RUNS: &str =
    "note: keepalived is running on this node, so the host and its files were checked for a migration";
/// The last line before a migration if the configuration cannot be examined.
pub(super) const CANNOT_START: &str = "This node is not ready for vrrpd: keepalived is running, but vrrpd would not start with this configuration";

/// The message of each cause that has been printed, and the instance under which it is listed.
type PrintedCauses<'a> = HashMap<&'a str, &'a str>;

/// Renders `report`, the instances with errors first. `interface` is the argument of `--interface`.
pub(super) fn render(
    report: &Report,
    costs: &Costs,
    interface: Option<&IfName>,
    terminal: Terminal,
) -> String {
    let mut lines = Vec::new();
    let mut instances: Vec<&InstanceReport> = report.instances.iter().collect();
    instances.sort_by_key(|instance| (!instance.has_error(), is_healthy(instance)));
    let mut printed = PrintedCauses::new();
    for instance in instances {
        lines.extend(instance_lines(instance, &mut printed, terminal));
    }
    if !report.servers.is_empty() {
        lines.push(terminal.paint(&HEADING, "Virtual servers"));
        for server in &report.servers {
            lines.extend(finding_lines(&server.finding, terminal));
        }
    }
    lines.extend(migration_lines(report, terminal));
    lines.extend(router_lines(report, interface));
    for skipped in &report.unchecked {
        lines.push(skipped_line(skipped, terminal));
    }

    if report.is_before_migration {
        lines.push(KEEPALIVED_RUNS.to_owned());
    } else if report.is_daemon_absent {
        lines.push(NO_DAEMON.to_owned());
    }
    // Scripts and the migration guide rely on the last lines, so the tables precede them.
    lines.extend(costs::text(costs, report.is_before_migration));
    lines.push(summary(report));
    if report.is_before_migration {
        lines.push(readiness(report).to_owned());
    }
    lines.join("\n") + "\n"
}

fn migration_lines(report: &Report, terminal: Terminal) -> Vec<String> {
    if report.migration.is_empty() && report.migration_notes.is_empty() {
        return Vec::new();
    }

    let mut lines = vec![terminal.paint(&HEADING, "Migration from keepalived")];
    for group in report.migration.chunk_by(|first, next| first.finding.notes == next.finding.notes) {
        for FileFinding { finding, .. } in group {
            lines.push(message_line(finding, terminal));
        }
        lines.extend(advice_lines(&group[0].finding, terminal));
    }
    for FileFinding { finding, .. } in &report.migration_notes {
        lines.push(format!("  note[{}]: {}", finding.code.as_str(), visible(&finding.message)));
    }
    lines
}

fn router_lines(report: &Report, interface: Option<&IfName>) -> Vec<String> {
    let label = if report.instances.is_empty() { "Routers" } else { "Other routers" };
    let mut lines: Vec<_> = report.routers.iter().map(|router| router_line(label, router)).collect();
    if report.omitted_routers > 0 {
        lines.push(format!("{} more routers are not listed", report.omitted_routers));
    }

    for CarpHost { interface, host_id, source } in &report.carp_hosts {
        let interface = visible(interface.as_str());
        lines.push(format!("{label} on {interface}: host ID {host_id} from {source} (CARP, not VRRP)"));
    }

    let is_silent = report.instances.is_empty() && lines.is_empty() && report.unchecked.is_empty();
    if is_silent && let Some(interface) = interface {
        lines.push(format!("No router advertises on {}", visible(interface.as_str())));
    }
    lines
}

fn skipped_line(skipped: &Unchecked, terminal: Terminal) -> String {
    let label = terminal.paint(&WARNING, "skipped");
    if skipped.repeats_cause {
        return format!("{label}: could not check {}", visible(&skipped.what));
    }
    format!("{label}: could not check {}: {}", visible(&skipped.what), visible(&skipped.reason))
}

fn is_healthy(instance: &InstanceReport) -> bool {
    instance.findings.is_empty()
        && instance.causes.is_empty()
        && !instance.availability.is_some_and(Availability::is_outage)
}

fn instance_lines<'a>(
    instance: &'a InstanceReport,
    printed: &mut PrintedCauses<'a>,
    terminal: Terminal,
) -> Vec<String> {
    let mut lines = vec![heading_line(instance, terminal)];
    lines.extend(cause_lines(instance, printed));
    lines.extend(instance.findings.iter().flat_map(|finding| finding_lines(finding, terminal)));
    if !instance.is_checked {
        lines.push("  not fully checked; see below".to_owned());
    } else if is_healthy(instance) {
        lines.push(master_line(instance, terminal));
    }
    lines.extend(instance.notes.iter().map(|note| format!("  note: {}", visible(note))));
    lines
}

/// Names the master of an instance that has no finding. Without a master, the instance is not known to work.
fn master_line(instance: &InstanceReport, terminal: Terminal) -> String {
    let ok = terminal.paint(&GOOD, "ok");
    match instance.master {
        Some((_, true)) => format!("  {ok}: this node is MASTER"),
        Some((source, false)) => format!("  {ok}: {source} is MASTER"),
        None => {
            let label = terminal.paint(&WARNING, "no MASTER seen");
            format!("  {label}: the run captured no advert from a MASTER of this instance")
        }
    }
}

fn heading_line(instance: &InstanceReport, terminal: Terminal) -> String {
    let name = terminal.paint(&HEADING, &visible(&instance.name));
    let interface = visible(instance.interface.as_ref().map_or("any interface", IfName::as_str));
    let transport = if instance.is_multicast { "multicast" } else { "unicast" };
    let heading = format!("{name} ({interface}, VRID {}, {transport})", instance.vrid);
    let Some(availability) = instance.availability else { return heading };

    // The daemon does not see every fault that the examination of the host finds.
    let may_be_affected = instance.has_error()
        || instance.findings.iter().any(|finding| {
            matches!(finding.code, Code::VipBlocked | Code::VmacFiltered | Code::DirectorLoop)
        });
    let holder = visible(instance.holder.as_deref().unwrap_or("held by a MASTER"));
    let (style, verdict) = match availability {
        Availability::Held | Availability::NoStandby if may_be_affected => {
            (WARNING, format!("{holder}, but clients may be affected"))
        }
        Availability::Held => (GOOD, holder.to_string()),
        Availability::NoStandby => (WARNING, format!("{holder}, without a standby")),
        Availability::Degraded => (WARNING, "clients may be affected by a problem on the MASTER".to_owned()),
        Availability::MasterFailing => (ERROR, "clients are affected by a failure on the MASTER".to_owned()),
        Availability::NoMaster => (ERROR, "clients are not served".to_owned()),
        Availability::SplitBrain => (ERROR, "clients are affected by a split brain".to_owned()),
        Availability::Unknown => (WARNING, "this node cannot observe which node holds the VIPs".to_owned()),
    };
    format!("{heading}: {}", terminal.paint(&style, &verdict))
}

/// Formats the causes with their remedies. A cause that several instances share is printed for the first of them.
fn cause_lines<'a>(instance: &'a InstanceReport, printed: &mut PrintedCauses<'a>) -> Vec<String> {
    let mut lines = Vec::new();
    let mut new_causes = Vec::new();
    for cause in &instance.causes {
        if let Some(first) = printed.get(cause.message.as_str()) {
            lines.push(format!("  cause: see {} above", visible(first)));
        } else {
            printed.insert(&cause.message, &instance.name);
            new_causes.push(cause);
        }
    }
    lines.dedup();

    for group in new_causes.chunk_by(|first, next| first.remedy == next.remedy) {
        for cause in group {
            lines.push(format!("  cause: {}", visible(&cause.message)));
        }
        lines.push(format!("  action: {}", visible(&group[0].remedy)));
    }
    lines
}

fn finding_lines(finding: &Finding, terminal: Terminal) -> impl Iterator<Item = String> {
    std::iter::once(message_line(finding, terminal)).chain(advice_lines(finding, terminal))
}

fn message_line(finding: &Finding, terminal: Terminal) -> String {
    let severity = finding.severity;
    let style = if severity == Severity::Error { ERROR } else { WARNING };
    let label = terminal.paint(&style, &format!("{}[{}]", severity.as_str(), finding.code.as_str()));
    format!("  {label}: {}", visible(&finding.message))
}

fn advice_lines(finding: &Finding, terminal: Terminal) -> Vec<String> {
    let mut lines: Vec<_> = finding.notes.iter().map(|note| format!("    {}", visible(note))).collect();
    let commands = finding.commands.iter().map(|command| terminal.paint(&HEADING, &visible(command)));
    lines.extend(commands.map(|command| format!("    try: {command}")));
    lines
}

fn router_line(label: &str, router: &Router) -> String {
    let Router { vrid, source, destination, version, priority, .. } = router;
    let (interface, addresses) =
        (visible(router.interface.as_str()), format_addresses(router.addresses.iter().copied()));
    let to = if destination.is_multicast() { String::new() } else { format!(" to {destination}") };
    let local = if router.is_local { ", sent by this host" } else { "" };
    format!(
        "{label} on {interface}: VRID {vrid} from {source}{to} (VRRPv{version}, priority {priority}, {addresses}){local}"
    )
}

fn summary(report: &Report) -> String {
    let errors = count(report.count(Severity::Error), "error");
    let warnings = count(report.count(Severity::Warning), "warning");
    match report.unchecked.len() {
        0 => format!("{errors}, {warnings}"),
        skipped => format!("{errors}, {warnings}, {} skipped", count(skipped, "check")),
    }
}

/// Returns the last line before a migration. The node is ready only if the exit status is 0.
fn readiness(report: &Report) -> &'static str {
    if report.count(Severity::Error) > 0 {
        "This node is not ready for vrrpd: correct the errors above"
    } else if report.count(Severity::Warning) > 0 {
        "This node is not ready for vrrpd: correct each warning above, or accept it with --allow CODE"
    } else if !report.unchecked.is_empty() {
        "It is not known whether this node is ready for vrrpd, because a check was skipped"
    } else {
        "This node is ready for vrrpd"
    }
}
