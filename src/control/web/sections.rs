//! The sections of the status page, most urgent first.

use chrono::{DateTime, Utc};
use vrrpd_proto::takeover::services::ServiceState;

use super::html::Html;
use crate::api::{
    Change, Instance, Node, RealServer, Service, Takeover, Timestamp, VirtualServer, takeovers,
};
use crate::state::{StateCache, TrackScriptStatus};
use crate::text::{self, services, virtual_servers};

/// Limit on the instances listed on the HTML status page.
const MAX_INSTANCES: usize = 1000;
/// Limit on the real servers listed on the HTML status page.
const MAX_REAL_SERVERS: usize = 1000;
/// The format of times on the status page. They are in the time zone of the node, to match its log.
pub(super) const TIME_FORMAT: &str = "%Y-%m-%d %H:%M:%S %:z";
/// Limit on the state changes listed on the HTML status page.
pub(super) const MAX_CHANGES: usize = 50;

/// Writes the number of instances in each state, closes the page header, and warns if the last reload failed.
pub(super) fn summary(out: &mut Html, node: &Node, now: DateTime<Utc>) {
    out.markup("<p class=\"counts\">");
    for state in ["master", "backup", "fault", "init"] {
        let count = node.instances.iter().filter(|instance| instance.state == state).count();
        if count > 0 {
            out.element("<span class=\"state ", state, "\">");
            out.element("", format!("{count} {}", state.to_ascii_uppercase()), "</span> ");
        }
    }
    out.markup("</p></header>\n");
    if let Some(reload) = node.reload.as_ref().filter(|reload| !reload.applied) {
        out.markup("<p class=\"alarm\">The configuration cannot be used that was read ");
        out.text(&text::duration(now - reload.at.0));
        out.markup(" ago; the one before it runs. <code>vrrpd -t</code> names the line.</p>\n");
    }
}

/// Writes the table of instances, with their VIPs and current masters.
pub(super) fn instances(out: &mut Html, cache: &StateCache, instances: &[Instance], now: DateTime<Utc>) {
    if instances.is_empty() {
        return out.markup("<p>No virtual router is configured here.</p>\n");
    }
    out.markup(
        "<table class=\"instances\">\n<thead><tr><th>Virtual router<th>State<th>For<th>Addresses<th>Served by<th>Priority\
         <th>Why</tr></thead>\n<tbody>\n",
    );
    for instance in instances.iter().take(MAX_INSTANCES) {
        let last = cache.last_change(&instance.name).filter(|last| last.to == instance.state);
        instance_row(out, instance, last, now);
    }
    out.markup("</tbody>\n</table>\n");
    if let more @ 1.. = instances.len().saturating_sub(MAX_INSTANCES) {
        out.element("<p>and ", more, " more, which <code>vrrpd status</code> shows.</p>\n");
    }
}

fn instance_row(out: &mut Html, instance: &Instance, last: Option<&Change>, now: DateTime<Utc>) {
    out.element("<tr><th scope=\"row\">", &instance.name, "<small>");
    let interface = instance.interface.as_deref().unwrap_or("no interface");
    out.text(&format!("{interface}, VRID {}", instance.vrid));
    if let Some(group) = &instance.group {
        out.text(&format!(", group {group}"));
    }
    out.markup("</small></th>");
    state_cell(out, &instance.state, &instance.state);
    since_cell(out, instance.since, now);
    out.markup("<td data-label=\"Addresses\">");
    for address in &instance.addresses {
        out.element("<span class=\"address\">", &address.address, "</span> ");
    }
    out.markup("</td><td data-label=\"Served by\">");
    match &instance.master {
        Some(master) if master.is_self => out.markup("this node"),
        Some(master) => {
            out.text(&text::master_address(instance));
            out.element("<small>priority ", master.priority, "</small>");
        }
        None => out.markup("<span class=\"unknown\">unknown</span>"),
    }
    out.element("</td><td class=\"brief\" data-label=\"Priority\">", text::priority(instance), "</td>");
    out.markup("<td data-label=\"Why\">");
    let notes = text::notes(instance);
    if instance.state == "fault" && !notes.is_empty() {
        out.element("<span class=\"odd\">", notes, "</span></td></tr>\n");
        return;
    }
    let (reason, detail) = last.map_or((&*instance.reason, ""), |last| (&*last.reason, &*last.detail));
    out.text(&text::reason_text(reason, detail));
    if !notes.is_empty() {
        out.element("<small class=\"odd\">", notes, "</small>");
    }
    out.markup("</td></tr>\n");
}

/// Writes the result of each `vrrp_script`.
pub(super) fn checks(out: &mut Html, checks: &[TrackScriptStatus]) {
    if checks.is_empty() {
        return;
    }
    out.markup("<h2>Checks</h2>\n<ul class=\"checks\">\n");
    for check in checks {
        let (open_tag, end) = match check.passes {
            Some(true) => ("<li class=\"passes\">", " <b>passes</b></li>\n"),
            Some(false) if check.is_effective => ("<li class=\"fails\">", " <b>fails</b></li>\n"),
            Some(false) => ("<li>", " <b>fails</b>, and does not count until it succeeds</li>\n"),
            None => ("<li>", " <b>no result yet</b></li>\n"),
        };
        out.element(open_tag, &check.name, end);
    }
    out.markup("</ul>\n");
}

/// Writes the table of recent state changes, newest first.
pub(super) fn changes(out: &mut Html, changes: &[Change]) {
    if changes.is_empty() {
        return;
    }
    out.markup(
        "<h2>Last changes</h2>\n<table class=\"changes\">\n<thead><tr><th>When<th>Virtual router<th>Change<th>Why</tr></thead>\n\
         <tbody>\n",
    );
    for change in changes {
        out.element("<tr><td>", change.at, "</td>");
        out.element("<th scope=\"row\">", &change.name, "</th><td>");
        if let Some(from) = &change.from {
            out.element("", from.to_ascii_uppercase(), " &rarr; ");
        }
        out.element("<b>", change.to.to_ascii_uppercase(), "</b></td><td>");
        out.text(&text::reason_text(&change.reason, &change.detail));
        out.markup("</td></tr>\n");
    }
    out.markup("</tbody>\n</table>\n");
}

/// Writes a table of all services, or nothing if there are none.
pub(super) fn services(out: &mut Html, instances: &[Instance]) {
    if takeovers(instances).all(|takeover| takeover.services.is_empty()) {
        return;
    }
    out.markup(
        "<h2>Services</h2>\n<table class=\"instances\">\n<thead><tr><th>Service<th>State<th>Failures<th>Details</tr></thead>\n\
         <tbody>\n",
    );
    for takeover in takeovers(instances) {
        for service in &takeover.services {
            service_row(out, takeover, service);
        }
    }
    out.markup("</tbody>\n</table>\n");
}

fn service_row(out: &mut Html, takeover: &Takeover, service: &Service) {
    out.element("<tr><th scope=\"row\">", &service.name, "");
    out.element("<small>", &takeover.name, "</small></th>");
    let is_healthy = service.is(ServiceState::Running) && service.unmanaged.is_none();
    let class = match (service.failed, is_healthy) {
        (true, _) => "fault",
        (false, true) => "master",
        (false, false) => "init",
    };
    state_cell(out, class, &service.state);
    out.element("<td class=\"brief\" data-label=\"Failures\">", service.failure_count, "</td><td>");
    for detail in services::details(service) {
        out.element("<span class=\"check odd\">", detail, "</span>");
    }
    out.markup("</td></tr>\n");
}

/// Writes the table of virtual servers, each followed by its real servers.
pub(super) fn virtual_servers(out: &mut Html, node: &Node, now: DateTime<Utc>) {
    if node.virtual_servers.is_empty() && node.virtual_servers_error.is_none() {
        return;
    }
    out.markup("<h2>Virtual servers</h2>\n");
    if let Some(error) = &node.virtual_servers_error {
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
        server_row(out, server, now);
        for real in server.real_servers.iter().take(rows_left) {
            real_row(out, real, now);
        }
        rows_left = rows_left.saturating_sub(server.real_servers.len());
    }
    out.markup("</tbody>\n</table>\n");
    let all: usize = node.virtual_servers.iter().map(|server| server.real_servers.len()).sum();
    if let more @ 1.. = all.saturating_sub(MAX_REAL_SERVERS) {
        out.element("<p>and ", more, " more real servers, which <code>vrrpd status</code> shows.</p>\n");
    }
}

fn server_row(out: &mut Html, server: &VirtualServer, now: DateTime<Utc>) {
    out.element("<tr class=\"pool\"><th scope=\"row\">", &server.name, "</th>");
    state_cell(out, server_class(&server.state), &server.state);
    since_cell(out, server.since, now);
    out.element("<td class=\"brief\" data-label=\"Weight\">", virtual_servers::quorum(server), "</td>");
    out.element("<td>", virtual_servers::notes(server), "</td></tr>\n");
}

fn real_row(out: &mut Html, real: &RealServer, now: DateTime<Utc>) {
    out.element("<tr><th scope=\"row\" class=\"real\">", &real.address, "</th>");
    state_cell(out, server_class(&real.state), &real.state);
    since_cell(out, real.since, now);
    out.element("<td class=\"brief\" data-label=\"Weight\">", virtual_servers::weight(real), "</td><td>");
    if let Some(entry) = &real.admin_override {
        out.element("<span class=\"odd\">", virtual_servers::server_override(entry), "</span> ");
    }
    for check in &real.checks {
        let open_tag = if check.up { "<span class=\"check\">" } else { "<span class=\"check odd\">" };
        out.element(open_tag, virtual_servers::result(check, now), "</span>");
    }
    out.markup("</td></tr>\n");
}

/// Returns the CSS class for the state of a virtual or real server. The classes are named after VRRP states.
fn server_class(state: &str) -> &'static str {
    match state {
        "up" => "master",
        "down" | "missing" => "fault",
        "inhibited" | "drained" => "backup",
        _ => "init",
    }
}

/// Writes a table cell that shows `state` in the colour of the CSS class `class`.
fn state_cell(out: &mut Html, class: &str, state: &str) {
    out.element("<td><span class=\"state ", class, "\">");
    out.element("", state.to_ascii_uppercase(), "</span></td>");
}

/// Writes a table cell with the time elapsed after `since`, and with the date as its tooltip.
fn since_cell(out: &mut Html, since: Timestamp, now: DateTime<Utc>) {
    out.element("<td class=\"brief\" data-label=\"For\" title=\"since ", since.local(TIME_FORMAT), "\">");
    out.element("", text::duration(now - since.0), "</td>");
}
