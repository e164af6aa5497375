//! The sections of the status page for health checks, client probes, tracked files, tracked processes and BFD sessions.

use chrono::{DateTime, Utc};

use super::html::Html;
use super::table::{name_cell, section, since_cell, state_cell, value_cell};
use crate::api::Monitors;
use crate::text::monitors::{process_state, result};

pub(super) fn write(out: &mut Html, monitors: &Monitors, now: DateTime<Utc>) {
    let header = ["Check", "State", "For", "Last result"];
    section(out, "Health checks", &header, &monitors.checks, |out, check| {
        name_cell(out, &check.name, "");
        state_cell(out, check.state.as_str());
        since_cell(out, check.since, now);
        out.element("<td class=\"wide\">", result(check), "");
        if !check.output.is_empty() {
            out.element("<samp>", &check.output, "</samp>");
        }
        out.markup("</td>");
    });
    let header = ["Instance", "State", "For", "Details"];
    section(out, "Client probes", &header, &monitors.client_probes, |out, probe| {
        name_cell(out, &probe.name, "");
        state_cell(out, probe.state.as_str());
        since_cell(out, Some(probe.since), now);
        out.element("<td class=\"wide\">", &probe.detail, "</td>");
    });
    section(out, "Tracked files", &["File", "Value"], &monitors.track_files, |out, file| {
        name_cell(out, &file.name, "");
        value_cell(out, "Value", file.value);
    });
    let header = ["Process", "State", "Count"];
    section(out, "Tracked processes", &header, &monitors.track_processes, |out, process| {
        name_cell(out, &process.name, "");
        state_cell(out, process_state(process));
        value_cell(out, "Count", process.count);
    });
    let header = ["Session", "State", "For", "Details"];
    section(out, "BFD sessions", &header, &monitors.bfd_sessions, |out, session| {
        name_cell(out, &session.name, &format!("neighbor {}", session.neighbor));
        state_cell(out, session.state.as_str());
        since_cell(out, Some(session.since), now);
        out.element("<td class=\"wide\">", &session.detail, "</td>");
    });
}
