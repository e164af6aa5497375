//! Formats state changes: as a table for `vrrpd why`, and one at a time for `vrrpd watch`.

use vrrpd_model::text::visible;

use super::format::cause;
use super::style::{Style, Tone};
use super::table::{Cell, align, below_heading};
use crate::api::{Change, HistoryState};

/// Formats `changes` in indented columns below a heading. Returns an empty string if there are none.
pub(super) fn table(changes: &[Change], style: Style) -> String {
    if changes.is_empty() {
        return String::new();
    }

    let rows: Vec<_> = changes.iter().map(|change| row(change, style)).collect();
    below_heading("Recent state changes, newest first:", &align(&rows, style), style)
}

/// Formats a state change as one line.
pub(super) fn line(change: &Change, style: Style) -> String {
    align(&[row(change, style)], style)
}

fn row(change: &Change, style: Style) -> Vec<Cell> {
    let object = match &change.real_server {
        Some(real_server) => format!("{}  {real_server}", change.name),
        None => change.name.clone(),
    };
    vec![
        Cell::new(change.at.to_string(), Tone::Plain),
        Cell::new(object, Tone::Plain),
        Cell::painted(transition(change, style), &transition(change, Style::PLAIN)),
        Cell::new(change.reason.clone(), Tone::Plain),
        Cell::new(cause(change), Tone::Plain),
    ]
}

fn transition(change: &Change, style: Style) -> String {
    match &change.from {
        Some(from) => format!("{} -> {}", state(from, style), state(&change.to, style)),
        None => state(&change.to, style),
    }
}

fn state(state: &HistoryState, style: Style) -> String {
    let state = state.as_str();
    style.paint(Tone::of_state(state), &visible(&state.to_ascii_uppercase())).into_owned()
}
