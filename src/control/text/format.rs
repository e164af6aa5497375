//! Formatting helpers shared by the text outputs.

use chrono::TimeDelta;

use super::style::{Style, Tone};
use crate::api::{BfdProblem, Change, Timestamp};

/// Exit statuses of a monitoring plugin.
pub(super) const WARNING: u8 = 1;
pub(super) const CRITICAL: u8 = 2;

/// Aligns a header and rows in columns, each as wide as its widest cell. Lines have no trailing spaces.
pub(crate) fn columns<const N: usize>(header: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let rows: Vec<_> = std::iter::once(header.map(str::to_owned)).chain(rows).collect();
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..N).map(width).collect();
    let line = |row: &[String; N]| {
        let cells: String = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}  ")).collect();
        format!("{}\n", cells.trim_end())
    };
    rows.iter().map(line).collect()
}

/// Formats a state change as one line.
pub fn change(change: &Change, style: Style) -> String {
    let Change { at, name, real_server, from, to, reason, detail } = change;
    let real = real_server.as_ref().map_or(String::new(), |real| format!("  {}", escape(real)));
    let from = from.as_ref().map_or(String::new(), |from| format!("{} -> ", from.to_ascii_uppercase()));
    let (name, to, detail) = (escape(name), to.to_ascii_uppercase(), escape(detail));
    let to = style.paint(Tone::Heading, &to);
    format!("{at}  {name}{real}  {from}{to}  {reason}  {detail}").trim_end().to_owned()
}

/// Formats one indented line for each state change.
pub(super) fn history(changes: &[Change]) -> String {
    changes.iter().map(|one| format!("  {}\n", change(one, Style::PLAIN))).collect()
}

/// Formats a BFD problem as a line, including the newline.
pub(super) fn bfd_problem(BfdProblem { session, detail, at, .. }: &BfdProblem) -> String {
    format!("BFD session {} at {at}: {}.\n", escape(session), escape(detail))
}

/// Escapes control characters, so that untrusted text cannot move the cursor or change the terminal's
/// colours.
pub fn escape(text: &str) -> String {
    let shown = |character: char| {
        if character.is_control() { character.escape_default().to_string() } else { character.to_string() }
    };
    text.chars().map(shown).collect()
}

/// Formats a duration as `3d 04:12` or `00:00:41`.
pub(crate) fn duration(time: TimeDelta) -> String {
    let seconds = time.num_seconds().max(0);
    let (days, hours, minutes) = (seconds / 86_400, seconds / 3600 % 24, seconds / 60 % 60);
    if days > 0 {
        format!("{days}d {hours:02}:{minutes:02}")
    } else {
        format!("{hours:02}:{minutes:02}:{:02}", seconds % 60)
    }
}
