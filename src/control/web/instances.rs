//! The sections of the status page for instances, their services, and recent state changes.

use chrono::{DateTime, Utc};

use super::html::Html;
use super::table::{name_cell, section, since_cell, state_cell, state_cell_with_tone, value_cell};
use crate::api::{Change, Instance, Node, takeovers};
use crate::privacy::Audience;
use crate::state::StateCache;
use crate::text::state_tones::StateTones;
use crate::text::{self, format};

/// Limit on the VIPs that are listed for one instance.
const MAX_VIPS: usize = 16;

pub(super) fn instances(
    out: &mut Html,
    cache: &StateCache,
    audience: Audience,
    node: &Node,
    now: DateTime<Utc>,
) {
    let header = ["Instance", "State", "For", "Virtual IPs", "Master", "Priority", "Reason"];
    let state_tones = StateTones::of_node(node);
    section(out, "VRRP instances", &header, &node.instances, |out, instance| {
        let interface = instance.interface.as_deref().unwrap_or("no interface");
        let group = instance.group.as_ref().map_or(String::new(), |group| format!(", group {group}"));
        name_cell(out, &instance.name, &format!("{interface}, VRID {}{group}", instance.vrid));
        state_cell_with_tone(out, instance.state.as_str(), state_tones.tone(&instance.name, &instance.state));
        since_cell(out, Some(instance.since), now);
        vips_cell(out, instance);
        let master = match &instance.master {
            Some(master) if master.is_self => "this node".to_owned(),
            Some(master) => format!("{} ({})", text::instances::master_address(instance), master.priority),
            None => "unknown".to_owned(),
        };
        out.element("<td data-label=\"Master\"><span class=\"address\">", master, "</span></td>");
        value_cell(out, "Priority", text::instances::priority(instance));
        out.markup("<td class=\"wide\">");
        let notes = text::instances::notes(instance);
        if notes.is_empty() {
            let last = cache.last_change(&instance.name).filter(|last| last.to.is(&instance.state));
            let last = audience.view(last.cloned());
            out.text(&last.as_ref().map_or_else(|| format::reason_text(&instance.reason, ""), format::cause));
        }
        for note in notes {
            out.element("<span class=\"line odd\">", note, "</span>");
        }
        out.markup("</td>");
    });
}

fn vips_cell(out: &mut Html, instance: &Instance) {
    out.markup("<td data-label=\"VIPs\">");
    for vip in instance.addresses.iter().take(MAX_VIPS) {
        out.element("<span class=\"address\">", &vip.address, "</span> ");
    }
    if let more @ 1.. = instance.addresses.len().saturating_sub(MAX_VIPS) {
        out.element("<small>and ", more, " more</small>");
    }
    out.markup("</td>");
}

pub(super) fn services(out: &mut Html, instances: &[Instance]) {
    let rows =
        takeovers(instances).flat_map(|takeover| takeover.services.iter().map(move |one| (takeover, one)));
    let header = ["Service", "State", "Failures", "Details"];
    section(out, "Services", &header, rows, |out, (takeover, service)| {
        name_cell(out, &service.name, &takeover.name);
        state_cell(out, service.state.as_str());
        value_cell(out, "Failures", service.failure_count);
        out.markup("<td class=\"wide\">");
        for detail in text::services::details(service) {
            out.element("<span class=\"line odd\">", detail, "</span>");
        }
        out.markup("</td>");
    });
}

pub(super) fn changes(out: &mut Html, changes: &[Change]) {
    section(out, "Recent state changes", &["Name", "Change", "Time", "Cause"], changes, |out, change| {
        name_cell(out, &change.name, change.real_server.as_deref().unwrap_or_default());
        out.markup("<td class=\"state\">");
        if let Some(from) = &change.from {
            out.element("", from.as_str().to_ascii_uppercase(), " &rarr; ");
        }
        out.element("<b>", change.to.as_str().to_ascii_uppercase(), "</b></td>");
        out.element("<td class=\"brief quiet\">", change.at, "</td>");
        out.element("<td class=\"wide\">", format::cause(change), "</td>");
    });
}
