//! Formats virtual servers for `vrrpd status`, `vrrpd why` and `vrrpd status --check`.

use std::fmt::Write;

use chrono::{DateTime, Utc};

use super::format::{self, bfd_problems, columns, duration, escape, local_time};
use crate::api::{CheckResult, Node, RealServer, ServerExplanation, ServerOverride, VirtualServer};

/// Limit on the problems listed in the `status --check` line. The rest are only counted.
const MAX_LISTED_PROBLEMS: usize = 10;

/// Formats a table of the virtual servers, each followed by its real servers.
pub(crate) fn table(node: &Node, now: DateTime<Utc>) -> String {
    let mut text = String::new();
    if !node.virtual_servers.is_empty() {
        let head = ["VIRTUAL SERVER", "STATE", "SINCE", "WEIGHT", ""].map(ToOwned::to_owned);
        let rows = node.virtual_servers.iter().flat_map(|server| {
            let reals = server.real_servers.iter().map(move |real| real_row(real, now));
            std::iter::once(row(server, now)).chain(reals)
        });
        text = columns(&std::iter::once(head).chain(rows).collect::<Vec<_>>());
    }
    if let Some(error) = &node.balancing_fault {
        let _ = writeln!(text, "Nobody knows how virtual servers are: {}", escape(error));
    }
    text
}

fn row(server: &VirtualServer, now: DateTime<Utc>) -> [String; 5] {
    [
        escape(&server.name),
        server.state.to_ascii_uppercase(),
        duration(now - server.since.0),
        format!("{} of {}", server.quorum.weight, server.quorum.needed),
        remark(server),
    ]
}

pub(crate) fn remark(server: &VirtualServer) -> String {
    let mut parts = vec![format!("{} {}", escape(&server.scheduler), server.forwarding)];
    if !server.quorum.reached {
        parts.push("no quorum".to_owned());
    }
    if let Some(sorry) = &server.sorry_server {
        let usage = if sorry.used { "in use" } else { "not in use" };
        parts.push(format!("sorry server {} {usage}", escape(&sorry.address)));
    }
    if server.suspended {
        parts.push("checks rest: no address of it is here".to_owned());
    }
    parts.extend(server.ipvs_error.as_deref().map(escape));
    parts.join(", ")
}

fn real_row(real: &RealServer, now: DateTime<Utc>) -> [String; 5] {
    let mut checks: Vec<String> = real.checks.iter().map(|check| result(check, now)).collect();
    if checks.is_empty() {
        checks.push("no checks".to_owned());
    }
    let remarks = real.order.iter().map(server_override).chain(checks).collect::<Vec<_>>();
    [
        format!("  {}", escape(&real.address)),
        real.state.to_ascii_uppercase(),
        duration(now - real.since.0),
        weight(real),
        remarks.join("; "),
    ]
}

/// Formats an operator's override, such as `drain by alice: new disk, until 2026-12-23 14:00:00.000`.
pub(crate) fn server_override(ordered: &ServerOverride) -> String {
    let reason = ordered.reason.as_ref().map_or_else(String::new, |reason| format!(": {}", escape(reason)));
    let until = ordered.until.map_or_else(String::new, |until| format!(", until {}", local_time(&until.0)));
    format!("{} by {}{reason}{until}", escape(&ordered.order), escape(&ordered.by))
}

/// Formats a real server's IPVS weight, followed by the configured weight if that differs.
pub(crate) fn weight(real: &RealServer) -> String {
    let configured = real.configured_weight;
    match real.weight {
        Some(weight) if weight == configured => weight.to_string(),
        Some(weight) => format!("{weight} ({configured})"),
        None => format!("- ({configured})"),
    }
}

/// Formats a health check result, such as `TCP_CHECK 10.0.0.5:80: connection refused, 3 s ago`.
pub(crate) fn result(check: &CheckResult, now: DateTime<Utc>) -> String {
    let found = match (&*check.result, &*check.detail) {
        ("waiting", _) => "not checked yet".to_owned(),
        (result, "") => result.to_owned(),
        (_, detail) => escape(detail),
    };
    let ago =
        check.at.map_or_else(String::new, |at| format!(", {} s ago", (now - at.0).num_seconds().max(0)));
    let qualifier = if check.unproven {
        ", takes effect only after its first success"
    } else if check.up && check.result == "failed" {
        ", tried again before it counts"
    } else {
        ""
    };
    format!("{} {}: {found}{ago}{qualifier}", check.check, escape(&check.target))
}

/// Describes the state of a virtual server in sentences, followed by its recent state changes.
pub(super) fn why(why: &ServerExplanation, now: DateTime<Utc>) -> String {
    let ServerExplanation { virtual_server: server, changes, .. } = why;
    let quorum = &server.quorum;
    let mut text = format!(
        "{} is {} since {}: real servers with weight {} are up, its quorum is {}.\n",
        escape(&server.name),
        server.state.to_ascii_uppercase(),
        local_time(&server.since.0),
        quorum.weight,
        quorum.needed,
    );
    if let Some(error) = &server.ipvs_error {
        let _ = writeln!(text, "Kernel state: {}", escape(error));
    }
    if let Some(sorry) = server.sorry_server.as_ref().filter(|sorry| sorry.used) {
        let _ = writeln!(text, "The sorry server {} gets all of its traffic.", escape(&sorry.address));
    }
    for real in server.real_servers.iter().filter(|real| real.state != "up") {
        let checks = real.checks.iter().filter(|check| !check.up || check.result != "passed");
        let checks: Vec<String> =
            real.order.iter().map(server_override).chain(checks.map(|check| result(check, now))).collect();
        let state = real.state.to_ascii_uppercase();
        let cause =
            if real.state == "missing" { "not in the IPVS table".to_owned() } else { checks.join("; ") };
        let _ = writeln!(text, "{} is {state}: {cause}", escape(&real.address));
    }
    text.push_str(&bfd_problems(&why.bfd_problems));
    changes.iter().for_each(|change| {
        let _ = writeln!(text, "  {}", format::change(change));
    });
    text
}

/// The contribution of virtual servers to `status --check`.
pub(crate) struct Check {
    pub(crate) problems: Vec<String>,
    /// The worst monitoring plugin status: 0 OK, 1 WARNING, 2 CRITICAL.
    pub(crate) worst: u8,
    /// The text to print if there are no problems.
    pub(crate) summary: Option<String>,
    /// Performance data, from which monitoring systems draw graphs.
    pub(crate) performance_data: String,
}

/// Evaluates the virtual servers for `status --check`. Lost quorum is CRITICAL. An IPVS error, or a real
/// server that gets no traffic, is a WARNING.
pub(crate) fn check(node: &Node) -> Check {
    let servers = &node.virtual_servers;
    let mut critical: Vec<String> = Vec::new();
    let mut ipvs_errors = Vec::new();
    let mut down = Vec::new();
    for server in servers {
        let name = escape(&server.name);
        if !server.quorum.reached {
            let quorum = &server.quorum;
            critical.push(format!("{name} has no quorum ({} of {})", quorum.weight, quorum.needed));
        }
        ipvs_errors.extend(server.ipvs_error.iter().map(|error| format!("{name}: {}", escape(error))));
        let out = server
            .real_servers
            .iter()
            .filter(|real| matches!(&*real.state, "down" | "inhibited" | "drained" | "missing"));
        down.extend(out.map(|real| format!("{} of {name} is {}", escape(&real.address), real.state)));
    }
    let fault = node.balancing_fault.iter();
    critical.extend(fault.map(|fault| format!("virtual servers are not served: {}", escape(fault))));
    let worst = match (critical.is_empty(), ipvs_errors.is_empty() && down.is_empty()) {
        (false, _) => 2,
        (true, false) => 1,
        (true, true) => 0,
    };
    let all: usize = servers.iter().map(|server| server.real_servers.len()).sum();
    let figures = format!(" real_up={} real_down={}", all - down.len(), down.len());
    let mut troubles = critical;
    troubles.append(&mut ipvs_errors);
    troubles.append(&mut down);
    let more = troubles.len().saturating_sub(MAX_LISTED_PROBLEMS);
    troubles.truncate(MAX_LISTED_PROBLEMS);
    troubles.extend((more > 0).then(|| format!("{more} more")));
    let some = !servers.is_empty();
    let plural = if servers.len() == 1 { "" } else { "s" };
    let held = some.then(|| format!("{} virtual server{plural}", servers.len()));
    Check {
        problems: troubles,
        worst,
        summary: held,
        performance_data: if some { figures } else { String::new() },
    }
}
