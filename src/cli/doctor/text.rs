//! Renders the report of `vrrpd doctor` as text. Lines are never wrapped, so that commands can be pasted.

use clap::builder::styling::{AnsiColor, Style};
use vrrpd_control::text::count;
use vrrpd_model::text::visible;
use vrrpd_model::units::IfName;
use vrrpd_proto::doctor::{FileFinding, Finding, InstanceReport, Report, Router, Severity, Unchecked};
use vrrpd_proto::packet::format_addresses;

use crate::cli::stream::Terminal;

const HEADING: Style = Style::new().bold();
const ERROR: Style = AnsiColor::Red.on_default().bold();
const WARNING: Style = AnsiColor::Yellow.on_default().bold();
const GOOD: Style = AnsiColor::Green.on_default();
const NO_DAEMON: &str =
    "note: vrrpd does not answer on this node, so only the host was checked; `vrrpd status` shows the cause";

/// Renders `report`. `interface` is the argument of `--interface`.
pub(super) fn render(report: &Report, interface: Option<&IfName>, terminal: Terminal) -> String {
    let mut lines = Vec::new();
    for instance in &report.instances {
        lines.extend(instance_lines(instance, terminal));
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

    if report.is_daemon_absent {
        lines.push(NO_DAEMON.to_owned());
    }
    lines.push(summary(report));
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

    let is_silent = report.instances.is_empty() && report.routers.is_empty() && report.unchecked.is_empty();
    if is_silent && let Some(interface) = interface {
        lines.push(format!("No router advertises on {}", visible(interface.as_str())));
    }
    lines
}

fn skipped_line(skipped: &Unchecked, terminal: Terminal) -> String {
    let label = terminal.paint(&WARNING, "skipped");
    format!("{label}: could not check {}: {}", visible(&skipped.what), visible(&skipped.reason))
}

fn instance_lines(instance: &InstanceReport, terminal: Terminal) -> Vec<String> {
    let name = terminal.paint(&HEADING, &visible(&instance.name));
    let interface = visible(instance.interface.as_ref().map_or("any interface", IfName::as_str));
    let transport = if instance.is_multicast { "multicast" } else { "unicast" };
    let mut lines = vec![format!("{name} ({interface}, VRID {}, {transport})", instance.vrid)];
    lines.extend(instance.findings.iter().flat_map(|finding| finding_lines(finding, terminal)));
    if !instance.is_checked {
        lines.push("  not fully checked; see below".to_owned());
    } else if instance.findings.is_empty() {
        let adverts = match instance.master {
            Some((_, true)) => "this node is MASTER".to_owned(),
            Some((source, false)) => format!("{source} is MASTER"),
            None => "no adverts seen".to_owned(),
        };
        lines.push(format!("  {}: {adverts}", terminal.paint(&GOOD, "ok")));
    }
    lines.extend(instance.notes.iter().map(|note| format!("  note: {}", visible(note))));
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
