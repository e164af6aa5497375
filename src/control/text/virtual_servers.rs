//! Formats virtual servers for `vrrpd status`, `vrrpd why` and `vrrpd status --check`.

use chrono::{DateTime, Utc};

use super::format::{CRITICAL, WARNING, bfd_problem, columns, duration, escape, history};
use crate::api::{CheckResult, Node, Quorum, RealServer, ServerExplanation, ServerOverride, VirtualServer};

/// Limit on the problems listed in the `status --check` line. The rest are only counted.
const MAX_LISTED_PROBLEMS: usize = 10;

/// Formats a table of the virtual servers, each followed by its real servers.
pub(crate) fn table(node: &Node, now: DateTime<Utc>) -> String {
    let mut text = String::new();
    if !node.virtual_servers.is_empty() {
        let rows = node.virtual_servers.iter().flat_map(|server| {
            let reals = server.real_servers.iter().map(move |real| real_row(real, now));
            std::iter::once(row(server, now)).chain(reals)
        });
        text = columns(["VIRTUAL SERVER", "STATE", "SINCE", "WEIGHT", ""], rows);
    }
    if let Some(error) = &node.virtual_servers_error {
        text += &format!("Nobody knows how virtual servers are: {}\n", escape(error));
    }
    text
}

fn row(server: &VirtualServer, now: DateTime<Utc>) -> [String; 5] {
    let (state, since) = (server.state.to_ascii_uppercase(), duration(now - server.since.0));
    [escape(&server.name), state, since, quorum(server), notes(server)]
}

/// Formats the weight of the real servers that are up and the weight that the quorum needs, as `2 of 3`.
pub(crate) fn quorum(server: &VirtualServer) -> String {
    format!("{} of {}", server.quorum.weight, server.quorum.needed)
}

pub(crate) fn notes(server: &VirtualServer) -> String {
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
    let notes = real.admin_override.iter().map(server_override).chain(checks).collect::<Vec<_>>();
    let (state, since) = (real.state.to_ascii_uppercase(), duration(now - real.since.0));
    [format!("  {}", escape(&real.address)), state, since, weight(real), notes.join("; ")]
}

/// Formats an operator's override, such as `drain by alice: new disk, until 2026-12-23 14:00:00.000`.
pub(crate) fn server_override(entry: &ServerOverride) -> String {
    let reason = entry.reason.as_ref().map_or_else(String::new, |reason| format!(": {}", escape(reason)));
    let until = entry.until.map_or_else(String::new, |until| format!(", until {until}"));
    format!("{} by {}{reason}{until}", escape(&entry.action), escape(&entry.by))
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
    let outcome = match (&*check.result, &*check.detail) {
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
    format!("{} {}: {outcome}{ago}{qualifier}", check.check, escape(&check.target))
}

/// Describes the state of a virtual server in sentences, followed by its recent state changes.
pub(super) fn why(why: &ServerExplanation, now: DateTime<Utc>) -> String {
    let server = &why.virtual_server;
    let (name, state, since) = (escape(&server.name), server.state.to_ascii_uppercase(), server.since);
    let Quorum { weight, needed, .. } = server.quorum;
    let mut text = format!(
        "{name} is {state} since {since}: real servers with weight {weight} are up, its quorum is {needed}.\n"
    );
    if let Some(error) = &server.ipvs_error {
        text += &format!("Kernel state: {}\n", escape(error));
    }
    if let Some(sorry) = server.sorry_server.as_ref().filter(|sorry| sorry.used) {
        text += &format!("The sorry server {} gets all of its traffic.\n", escape(&sorry.address));
    }
    for real in server.real_servers.iter().filter(|real| real.state != "up") {
        let checks = real.checks.iter().filter(|check| !check.up || check.result != "passed");
        let checks: Vec<String> = real
            .admin_override
            .iter()
            .map(server_override)
            .chain(checks.map(|check| result(check, now)))
            .collect();
        let state = real.state.to_ascii_uppercase();
        let cause =
            if real.state == "missing" { "not in the IPVS table".to_owned() } else { checks.join("; ") };
        text += &format!("{} is {state}: {cause}\n", escape(&real.address));
    }
    text.extend(why.bfd_problems.iter().map(bfd_problem));
    text + &history(&why.changes)
}

/// Returns the problems of the virtual servers for `status --check`, each with its exit status, worst first. Lost
/// quorum is CRITICAL. An IPVS error, or a real server that gets no traffic, is a WARNING.
pub(crate) fn problems(node: &Node) -> Vec<(u8, String)> {
    let (mut critical, mut ipvs_errors, mut down) = (Vec::new(), Vec::new(), Vec::new());
    for server in &node.virtual_servers {
        let name = escape(&server.name);
        if !server.quorum.reached {
            critical.push(format!("{name} has no quorum ({})", quorum(server)));
        }
        ipvs_errors.extend(server.ipvs_error.iter().map(|error| format!("{name}: {}", escape(error))));
        for real in server.real_servers.iter().filter(|real| is_down(real)) {
            down.push(format!("{} of {name} is {}", escape(&real.address), real.state));
        }
    }
    let error = node.virtual_servers_error.iter();
    critical.extend(error.map(|error| format!("virtual servers are not served: {}", escape(error))));
    let warnings = ipvs_errors.into_iter().chain(down).map(|text| (WARNING, text));
    let mut problems: Vec<_> = critical.into_iter().map(|text| (CRITICAL, text)).chain(warnings).collect();
    let more = problems.len().saturating_sub(MAX_LISTED_PROBLEMS);
    problems.truncate(MAX_LISTED_PROBLEMS);
    problems.extend((more > 0).then(|| (WARNING, format!("{more} more"))));
    problems
}

/// Whether a real server gets no new connections.
pub(super) fn is_down(real: &RealServer) -> bool {
    matches!(&*real.state, "down" | "inhibited" | "drained" | "missing")
}
