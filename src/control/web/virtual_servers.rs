//! The virtual server table of the status page, with each real server's state and health check results.

use chrono::{DateTime, Utc};

use super::html::Html;
use super::sections::clock;
use crate::api::{Node, RealServer, VirtualServer};
use crate::text::{self, virtual_servers};

/// Limit on the real servers listed on the page.
const MAX_REAL_SERVERS: usize = 1000;

/// Writes the table of virtual servers, each followed by its real servers.
pub(super) fn virtual_servers(out: &mut Html, node: &Node, now: DateTime<Utc>) {
    if node.virtual_servers.is_empty() && node.balancing_fault.is_none() {
        return;
    }
    out.markup("<h2>Virtual servers</h2>\n");
    if let Some(error) = &node.balancing_fault {
        out.element("<p class=\"alarm\">Their status is unavailable: ", error, "</p>\n");
    }
    if node.virtual_servers.is_empty() {
        return;
    }
    out.markup(
        "<table class=\"pools\">\n<thead><tr><th>Server<th>State<th>For<th>Weight<th>What is known</tr></thead>\n<tbody>\n",
    );
    let mut rows_left = MAX_REAL_SERVERS;
    for server in &node.virtual_servers {
        row(out, server, now);
        server.real_servers.iter().take(rows_left).for_each(|real| real_row(out, real, now));
        rows_left = rows_left.saturating_sub(server.real_servers.len());
    }
    out.markup("</tbody>\n</table>\n");
    let all: usize = node.virtual_servers.iter().map(|server| server.real_servers.len()).sum();
    if all > MAX_REAL_SERVERS {
        let more = (all - MAX_REAL_SERVERS).to_string();
        out.element("<p>and ", more, " more real servers, which <code>vrrpd status</code> shows.</p>\n");
    }
}

fn row(out: &mut Html, server: &VirtualServer, now: DateTime<Utc>) {
    out.element("<tr class=\"pool\"><th scope=\"row\">", &server.name, "</th>");
    state(out, &server.state);
    out.element("<td class=\"brief\" data-label=\"For\" title=\"since ", clock(&server.since.0), "\">");
    out.element("", text::duration(now - server.since.0), "</td><td class=\"brief\" data-label=\"Weight\">");
    out.text(&format!("{} of {}", server.quorum.weight, server.quorum.needed));
    out.element("</td><td>", virtual_servers::remark(server), "</td></tr>\n");
}

fn real_row(out: &mut Html, real: &RealServer, now: DateTime<Utc>) {
    out.element("<tr><th scope=\"row\" class=\"real\">", &real.address, "</th>");
    state(out, &real.state);
    out.element("<td class=\"brief\" data-label=\"For\" title=\"since ", clock(&real.since.0), "\">");
    out.element("", text::duration(now - real.since.0), "</td><td class=\"brief\" data-label=\"Weight\">");
    out.element("", virtual_servers::weight(real), "</td><td>");
    real.order.iter().for_each(|order| {
        out.element("<span class=\"odd\">", virtual_servers::server_override(order), "</span> ")
    });
    for check in &real.checks {
        let open_tag = if check.up { "<span class=\"check\">" } else { "<span class=\"check odd\">" };
        out.element(open_tag, virtual_servers::result(check, now), "</span>");
    }
    out.markup("</td></tr>\n");
}

fn state(out: &mut Html, state: &str) {
    let open_tag = match state {
        "up" => "<td><span class=\"state master\">",
        "down" | "missing" => "<td><span class=\"state fault\">",
        "inhibited" | "drained" => "<td><span class=\"state backup\">",
        _ => "<td><span class=\"state init\">",
    };
    out.element(open_tag, state.to_ascii_uppercase(), "</span></td>");
}
