//! The tables of the status page. On a narrow screen, each row becomes a card with its name and state at the top.

use std::fmt::Display;

use chrono::{DateTime, Utc};

use super::html::Html;
use crate::api::Timestamp;
use crate::text::Tone;
use crate::text::format::duration;

/// The format of times on the status page. They are in the time zone of the node, to match its log.
pub(super) const TIME_FORMAT: &str = "%Y-%m-%d %H:%M:%S %:z";
/// Limit on the rows of one table.
const MAX_ROWS: usize = 1000;

/// Writes a section with a table, or nothing if there are no rows. `cells` writes the cells of one row.
pub(super) fn section<T>(
    out: &mut Html,
    title: &'static str,
    header: &[&'static str],
    rows: impl IntoIterator<Item = T>,
    cells: impl Fn(&mut Html, T),
) {
    let mut rows = rows.into_iter().peekable();
    if rows.peek().is_none() {
        return;
    }
    out.element("<h2>", title, "</h2>\n");
    table(out, header, rows, "vrrpd status", cells);
}

/// Writes a table. `command` is the subcommand that prints the rows beyond the limit.
pub(super) fn table<T>(
    out: &mut Html,
    header: &[&str],
    rows: impl IntoIterator<Item = T>,
    command: &'static str,
    cells: impl Fn(&mut Html, T),
) {
    let mut rows = rows.into_iter();
    out.markup("<table>\n<thead><tr>");
    for column in header {
        out.element("<th>", column, "</th>");
    }
    out.markup("</tr></thead>\n<tbody>\n");
    for row in rows.by_ref().take(MAX_ROWS) {
        out.markup("<tr>");
        cells(out, row);
        out.markup("</tr>\n");
    }
    out.markup("</tbody>\n</table>\n");
    not_shown(out, rows.count(), "rows", command);
}

/// Notes that the page omits `count` items, which `command` prints. Writes nothing if `count` is 0.
pub(super) fn not_shown(out: &mut Html, count: usize, items: &str, command: &str) {
    if count > 0 {
        out.element("<p>", format_args!("{count} more {items}"), " are not shown. ");
        out.element("<code>", command, "</code> lists them all.</p>\n");
    }
}

/// Writes the first cell of a row: a name, and below it `subtitle` unless that is empty.
pub(super) fn name_cell(out: &mut Html, name: &str, subtitle: &str) {
    out.element("<th scope=\"row\">", name, "");
    if !subtitle.is_empty() {
        out.element("<small>", subtitle, "</small>");
    }
    out.markup("</th>");
}

/// Writes a cell with a state as named in JSON.
pub(super) fn state_cell(out: &mut Html, state: &str) {
    state_cell_with_tone(out, state, Tone::of_state(state));
}

pub(super) fn state_cell_with_tone(out: &mut Html, state: &str, tone: Tone) {
    out.markup("<td class=\"state\">");
    badge(out, tone, &state.to_ascii_uppercase());
    out.markup("</td>");
}

/// Writes a cell with a short value that is not wrapped. `label` replaces the column's title on a narrow screen.
pub(super) fn value_cell(out: &mut Html, label: &'static str, value: impl Display) {
    out.element("<td class=\"brief\" data-label=\"", label, "\">");
    out.element("", value, "</td>");
}

/// Writes a cell with the time elapsed after `since`, and with the date as its tooltip.
pub(super) fn since_cell(out: &mut Html, since: Option<Timestamp>, now: DateTime<Utc>) {
    let Some(since) = since else { return out.markup("<td></td>") };
    out.element("<td class=\"brief\" data-label=\"For\" title=\"since ", since.local(TIME_FORMAT), "\">");
    out.element("", duration(now - since.0), "</td>");
}

pub(super) fn badge(out: &mut Html, tone: Tone, text: &str) {
    out.element("<span class=\"badge ", class(tone), "\">");
    out.element("", text, "</span>");
}

/// Returns the CSS class that sets the colors for `tone`.
pub(super) fn class(tone: Tone) -> &'static str {
    match tone {
        Tone::Good => "good",
        Tone::Standby => "standby",
        Tone::Warning => "warn",
        Tone::Critical => "bad",
        Tone::Plain | Tone::Heading => "neutral",
    }
}
