//! The section of the status page for virtual servers and their real servers.

use chrono::{DateTime, Utc};

use super::html::Html;
use super::table::{name_cell, section, since_cell, state_cell, value_cell};
use crate::api::{Node, RealServer, VirtualServer};
use crate::text::virtual_servers::{notes, quorum, result, server_override, weight};

/// Writes the table of virtual servers, each followed by its real servers.
pub(super) fn write(out: &mut Html, node: &Node, now: DateTime<Utc>) {
    let rows = node.virtual_servers.iter().flat_map(|server| {
        let reals = server.real_servers.iter().map(Some);
        std::iter::once(None).chain(reals).map(move |real| (server, real))
    });
    let header = ["Server", "State", "For", "Weight", "Details"];
    section(out, "Virtual servers", &header, rows, |out, (server, real)| match real {
        None => server_cells(out, server, now),
        Some(real) => real_cells(out, real, now),
    });
    if let Some(error) = &node.virtual_servers_error {
        out.element("<p class=\"alarm\">The state of the virtual servers is unknown: ", error, "</p>\n");
    }
}

fn server_cells(out: &mut Html, server: &VirtualServer, now: DateTime<Utc>) {
    name_cell(out, &server.name, "");
    state_cell(out, server.state.as_str());
    since_cell(out, Some(server.since), now);
    value_cell(out, "Weight", quorum(server));
    out.element("<td class=\"wide\">", notes(server), "</td>");
}

fn real_cells(out: &mut Html, real: &RealServer, now: DateTime<Utc>) {
    out.element("<th scope=\"row\" class=\"real\">", &real.address, "</th>");
    state_cell(out, real.state.as_str());
    since_cell(out, Some(real.since), now);
    value_cell(out, "Weight", weight(real));
    out.markup("<td class=\"wide\">");
    if let Some(entry) = &real.admin_override {
        out.element("<span class=\"line odd\">", server_override(entry), "</span>");
    }
    for check in &real.checks {
        let open_tag = if check.up { "<span class=\"line\">" } else { "<span class=\"line odd\">" };
        out.element(open_tag, result(check, now), "</span>");
    }
    out.markup("</td>");
}
