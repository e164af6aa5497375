//! Formats the table of virtual servers. The status page shares its cells, which are not escaped yet.

use chrono::{DateTime, Utc};

use super::format::{duration, time};
use super::style::Style;
use super::table::columns;
use crate::api::{CheckOutcome, CheckResult, RealServer, ServerOverride, VirtualServer};

/// Formats a table of the virtual servers, each followed by its real servers.
pub(super) fn table(servers: &[VirtualServer], now: DateTime<Utc>, style: Style) -> String {
    let rows = servers.iter().flat_map(|server| {
        let reals = server.real_servers.iter().map(move |real| real_row(real, now));
        std::iter::once(row(server, now)).chain(reals)
    });
    columns(["VIRTUAL SERVER", "STATE", "SINCE", "WEIGHT", ""], rows, style)
}

fn row(server: &VirtualServer, now: DateTime<Utc>) -> [String; 5] {
    [
        server.name.clone(),
        server.state.to_string(),
        duration(now - server.since.0),
        quorum(server),
        notes(server),
    ]
}

/// Formats the weight of the real servers that are up and the weight that the quorum needs, as `2 of 3`.
pub(crate) fn quorum(server: &VirtualServer) -> String {
    format!("{} of {}", server.quorum.weight, server.quorum.needed)
}

pub(crate) fn notes(server: &VirtualServer) -> String {
    let mut parts = vec![format!("{} {}", server.scheduler, server.forwarding)];
    if !server.quorum.reached {
        parts.push("no quorum".to_owned());
    }
    if let Some(sorry) = &server.sorry_server {
        let usage = if sorry.used { "in use" } else { "not in use" };
        parts.push(format!("sorry server {} {usage}", sorry.address));
    }
    if server.suspended {
        parts.push("health checks suspended: this node does not hold the VIP".to_owned());
    }
    parts.extend(server.ipvs_error.clone());
    parts.join(", ")
}

fn real_row(real: &RealServer, now: DateTime<Utc>) -> [String; 5] {
    let mut notes: Vec<String> = real.admin_override.iter().map(server_override).collect();
    notes.extend(real.checks.iter().map(|check| result(check, now)));
    if real.checks.is_empty() {
        notes.push("no health checks".to_owned());
    }
    let since = duration(now - real.since.0);
    [format!("  {}", real.address), real.state.to_string(), since, weight(real), notes.join("; ")]
}

/// Formats an operator's override, such as `drain by alice: new disk, until 2026-12-23 14:00:00`.
pub(crate) fn server_override(entry: &ServerOverride) -> String {
    let reason = entry.reason.as_ref().map_or_else(String::new, |reason| format!(": {reason}"));
    let until = entry.until.map_or_else(String::new, |until| format!(", until {}", time(until)));
    format!("{} by {}{reason}{until}", entry.action, entry.by)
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
    let outcome = match (&check.result, &*check.detail) {
        (CheckOutcome::Waiting, _) => "no result yet",
        (result, "") => result.as_str(),
        (_, detail) => detail,
    };
    let ago =
        check.at.map_or_else(String::new, |at| format!(", {} s ago", (now - at.0).num_seconds().max(0)));
    let qualifier = if check.unproven {
        ", takes effect only after its first success"
    } else if check.up && check.result == CheckOutcome::Failed {
        ", retrying"
    } else {
        ""
    };
    format!("{} {}: {outcome}{ago}{qualifier}", check.check, check.target)
}
