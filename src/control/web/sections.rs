//! The sections of the status page, most urgent first.

use chrono::{DateTime, Local, Utc};

use super::html::Html;
use crate::api::{Change, Instance, Node};
use crate::state::{CheckStatus, StateCache};
use crate::text;

/// Limit on the instances listed on the page.
const MAX_INSTANCES: usize = 1000;
/// Limit on the state changes listed on the page.
pub(super) const MAX_CHANGES: usize = 50;

/// Writes the number of instances in each state, closes the page header, and warns if the last reload failed.
pub(super) fn summary(out: &mut Html, node: &Node, now: DateTime<Utc>) {
    out.markup("<p class=\"counts\">");
    for (state, open_tag) in [
        ("master", "<span class=\"state master\">"),
        ("backup", "<span class=\"state backup\">"),
        ("fault", "<span class=\"state fault\">"),
        ("init", "<span class=\"state init\">"),
    ] {
        let count = node.instances.iter().filter(|instance| instance.state == state).count();
        if count > 0 {
            out.element(open_tag, format!("{count} {}", state.to_ascii_uppercase()), "</span> ");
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
    instances.iter().take(MAX_INSTANCES).for_each(|instance| {
        let last = cache.last_change(&instance.name).filter(|last| last.to == instance.state);
        row(out, instance, last, now);
    });
    out.markup("</tbody>\n</table>\n");
    if let Some(more) = instances.len().checked_sub(MAX_INSTANCES).filter(|more| *more > 0) {
        out.element("<p>and ", more.to_string(), " more, which <code>vrrpd status</code> shows.</p>\n");
    }
}

fn row(out: &mut Html, instance: &Instance, last: Option<&Change>, now: DateTime<Utc>) {
    out.element("<tr><th scope=\"row\">", &instance.name, "<small>");
    let interface = instance.interface.as_deref().unwrap_or("no interface");
    out.text(&format!("{interface}, VRID {}", instance.vrid));
    if let Some(group) = &instance.group {
        out.text(&format!(", group {group}"));
    }
    out.markup("</small></th>");
    let open_tag = match instance.state.as_str() {
        "master" => "<td><span class=\"state master\">",
        "backup" => "<td><span class=\"state backup\">",
        "fault" => "<td><span class=\"state fault\">",
        _ => "<td><span class=\"state init\">",
    };
    out.element(open_tag, instance.state.to_ascii_uppercase(), "</span></td>");
    out.element("<td class=\"brief\" data-label=\"For\" title=\"since ", clock(&instance.since.0), "\">");
    out.element("", text::duration(now - instance.since.0), "</td><td data-label=\"Addresses\">");
    for address in &instance.addresses {
        out.element("<span class=\"address\">", &address.address, "</span> ");
    }
    out.markup("</td><td data-label=\"Served by\">");
    match &instance.master {
        Some(master) if master.is_self => out.markup("this node"),
        Some(master) => {
            out.text(&text::master_address(instance));
            out.element("<small>priority ", master.priority.to_string(), "</small>");
        }
        None => out.markup("<span class=\"unknown\">unknown</span>"),
    }
    out.element(
        "</td><td class=\"brief\" data-label=\"Priority\">",
        text::priority(instance),
        "</td><td data-label=\"Why\">",
    );
    let remark = text::remark(instance);
    if instance.state == "fault" && !remark.is_empty() {
        out.element("<span class=\"odd\">", remark, "</span></td></tr>\n");
        return;
    }
    let (reason, detail) = last.map_or((&*instance.reason, ""), |last| (&*last.reason, &*last.detail));
    out.text(text::sentence(reason, detail).trim_start_matches([':', ' ']));
    if !remark.is_empty() {
        out.element("<small class=\"odd\">", remark, "</small>");
    }
    out.markup("</td></tr>\n");
}

/// Writes the result of each `vrrp_script`.
pub(super) fn checks(out: &mut Html, checks: &[CheckStatus]) {
    if checks.is_empty() {
        return;
    }
    out.markup("<h2>Checks</h2>\n<ul class=\"checks\">\n");
    for check in checks {
        let (open_tag, end) = match check.passes {
            Some(true) => ("<li class=\"passes\">", " <b>passes</b></li>\n"),
            Some(false) if check.counts => ("<li class=\"fails\">", " <b>fails</b></li>\n"),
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
        out.element("<tr><td>", text::local_time(&change.at.0), "</td>");
        out.element("<th scope=\"row\">", &change.name, "</th><td>");
        if let Some(from) = &change.from {
            out.element("", from.to_ascii_uppercase(), " &rarr; ");
        }
        out.element("<b>", change.to.to_ascii_uppercase(), "</b></td><td>");
        out.text(text::sentence(&change.reason, &change.detail).trim_start_matches([':', ' ']));
        out.markup("</td></tr>\n");
    }
    out.markup("</tbody>\n</table>\n");
}

/// Formats a time in the node's time zone, to match its log.
pub(super) fn clock(at: &DateTime<Utc>) -> String {
    at.with_timezone(&Local).format("%Y-%m-%d %H:%M:%S %:z").to_string()
}
