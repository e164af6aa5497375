//! Formatting helpers shared by the text outputs.

use std::fmt::Write;

use chrono::{DateTime, Local, TimeDelta, Utc};

use crate::api::{BfdProblem, Change, Timestamp};

/// Aligns rows in columns, each as wide as its widest cell. Lines have no trailing spaces.
pub(crate) fn columns<const N: usize>(rows: &[[String; N]]) -> String {
    let widths: Vec<usize> =
        (0..N).map(|column| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0)).collect();
    let mut text = String::new();
    for row in rows {
        let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}  "));
        let line: String = cells.collect();
        text.push_str(line.trim_end());
        text.push('\n');
    }
    text
}

/// Formats a state change as one line.
pub fn change(change: &Change) -> String {
    let Change { at, name, real_server, from, to, reason, detail } = change;
    let real = real_server.as_ref().map_or(String::new(), |real| format!("  {}", escape(real)));
    let from = from.as_ref().map_or(String::new(), |from| format!("{} -> ", from.to_ascii_uppercase()));
    let line = format!(
        "{}  {}{real}  {from}{}  {reason}  {}",
        local_time(&at.0),
        escape(name),
        to.to_ascii_uppercase(),
        escape(detail)
    );
    line.trim_end().to_owned()
}

/// Formats one line for each BFD problem.
pub(crate) fn bfd_problems(problems: &[BfdProblem<Timestamp>]) -> String {
    let mut text = String::new();
    for BfdProblem { session, detail, at, .. } in problems {
        let _ =
            writeln!(text, "BFD session {} at {}: {}.", escape(session), local_time(&at.0), escape(detail));
    }
    text
}

/// Escapes control characters, so that untrusted text cannot move the cursor or change the terminal's
/// colours.
pub fn escape(text: &str) -> String {
    let shown = |character: char| {
        if character.is_control() { character.escape_default().to_string() } else { character.to_string() }
    };
    text.chars().map(shown).collect()
}

/// Formats a time in the local time zone, to the millisecond.
pub(crate) fn local_time(at: &DateTime<Utc>) -> String {
    at.with_timezone(&Local).format("%Y-%m-%d %H:%M:%S%.3f").to_string()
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
