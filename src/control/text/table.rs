//! Aligns rows in columns.

use std::borrow::Cow;

use vrrpd_model::text::visible;

use super::style::{Style, Tone};

/// Limit on the width of a column. A longer cell shifts only the rest of its own row.
const MAX_COLUMN_WIDTH: usize = 100;
/// The number of spaces between two columns.
const GAP: usize = 2;

/// The escaped text of a table cell, its length in characters, and its color.
pub(super) struct Cell {
    text: String,
    width: usize,
    tone: Tone,
}

impl Cell {
    pub(super) fn new(mut text: String, tone: Tone) -> Self {
        if let Cow::Owned(escaped) = visible(&text) {
            text = escaped;
        }
        Self { width: text.chars().count(), text, tone }
    }

    /// Creates a cell from `text` that is already escaped and colored. `plain` is the same text without color.
    pub(super) fn painted(text: String, plain: &str) -> Self {
        Self { text, width: plain.chars().count(), tone: Tone::Plain }
    }

    pub(super) fn heading(title: &str) -> Self {
        Self::new(title.to_owned(), Tone::Heading)
    }

    /// Creates a cell in the column `title`. A state is shown in uppercase and in color.
    fn in_column(text: String, title: &str) -> Self {
        if title == "STATE" { Self::state(text) } else { Self::new(text, Tone::Plain) }
    }

    fn state(mut state: String) -> Self {
        let tone = Tone::of_state(&state);
        state.make_ascii_uppercase();
        Self::new(state, tone)
    }
}

/// Formats a header and rows in columns, and escapes every cell. Cells in the column `STATE` are states as named in JSON.
/// Returns an empty string if there are no rows.
pub(super) fn columns<const N: usize>(
    header: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
    style: Style,
) -> String {
    let mut rows: Vec<[String; N]> = rows.collect();
    if rows.is_empty() {
        return String::new();
    }

    let mut table = vec![Vec::from(header.map(Cell::heading))];
    for row in &rows {
        let cells = row.iter().cloned().zip(header);
        table.push(cells.map(|(text, title)| Cell::in_column(text, title)).collect());
    }
    if style.width().is_none_or(|limit| width(&table) <= limit) {
        return align(&table, style);
    }

    // The last column has the free text, so it is laid out as notes.
    let mut notes = vec![header.last().map(ToString::to_string).unwrap_or_default()];
    notes.extend(rows.iter_mut().filter_map(|row| row.last_mut()).map(std::mem::take));
    for row in &mut table {
        row.pop();
    }
    align_with_notes(&table, &notes, style)
}

/// Indents `table` below `heading`.
pub(super) fn below_heading(heading: &str, table: &str, style: Style) -> String {
    let mut text = format!("{}\n", style.paint(Tone::Heading, heading));
    for line in table.lines() {
        text += &format!("  {line}\n");
    }
    text
}

/// Formats rows of equal length in columns.
pub(super) fn align(rows: &[Vec<Cell>], style: Style) -> String {
    align_with_notes(rows, &[], style)
}

/// Like [`align`], and appends one of `notes` to each row. A note that is too long for the terminal goes below its row.
pub(super) fn align_with_notes(rows: &[Vec<Cell>], notes: &[String], style: Style) -> String {
    let widths = column_widths(rows);
    let note_column: usize = widths.iter().map(|width| width + GAP).sum();
    let mut text = String::new();
    for (index, row) in rows.iter().enumerate() {
        for (cell, width) in row.iter().zip(&widths) {
            text.push_str(&style.paint(cell.tone, &cell.text));
            text.extend(std::iter::repeat_n(' ', width.saturating_sub(cell.width) + GAP));
        }

        let note = notes.get(index).map(|note| visible(note)).unwrap_or_default();
        let fits =
            note.is_empty() || style.width().is_none_or(|width| note_column + note.chars().count() <= width);
        if fits {
            text.push_str(&note);
        }
        text.truncate(text.trim_end_matches(' ').len());
        text.push('\n');
        if !fits {
            text += &style.wrap("  ", &note);
        }
    }
    text
}

/// Returns the width of the table that [`align`] makes of `rows`.
pub(super) fn width(rows: &[Vec<Cell>]) -> usize {
    column_widths(rows).iter().map(|width| width + GAP).sum::<usize>().saturating_sub(GAP)
}

fn column_widths(rows: &[Vec<Cell>]) -> Vec<usize> {
    let mut widths = vec![0; rows.first().map_or(0, Vec::len)];
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.width.min(MAX_COLUMN_WIDTH));
        }
    }
    widths
}
