//! Aligns rows in columns.

use std::borrow::Cow;

use vrrpd_model::text::visible;

use super::style::{Style, Tone};

/// Limit on the width of a column. A longer cell shifts only the rest of its own row.
const MAX_COLUMN_WIDTH: usize = 100;

/// The escaped text of a table cell, and its length in characters.
struct Cell {
    text: String,
    width: usize,
}

impl Cell {
    fn new(mut text: String) -> Self {
        if let Cow::Owned(escaped) = visible(&text) {
            text = escaped;
        }
        Self { width: text.chars().count(), text }
    }
}

/// Formats a header and rows in columns, and escapes every cell. Cells in the column `STATE` are states as named in JSON,
/// which are shown in uppercase and in color. Returns an empty string if there are no rows.
pub(super) fn columns<const N: usize>(
    header: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
    style: Style,
) -> String {
    let rows: Vec<_> = rows.map(|row| row.map(Cell::new)).collect();
    if rows.is_empty() {
        return String::new();
    }
    let mut widths = header.map(str::len);
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(cell.width.min(MAX_COLUMN_WIDTH));
        }
    }
    let mut text = String::new();
    for (title, width) in header.iter().zip(widths) {
        push_cell(&mut text, title, width - title.len(), Tone::Heading, style);
    }
    end_row(&mut text);
    for row in &rows {
        for ((cell, title), width) in row.iter().zip(header).zip(widths) {
            let padding = width.saturating_sub(cell.width);
            if title == "STATE" {
                let tone = Tone::of_state(&cell.text);
                push_cell(&mut text, &cell.text.to_ascii_uppercase(), padding, tone, style);
            } else {
                push_cell(&mut text, &cell.text, padding, Tone::Plain, style);
            }
        }
        end_row(&mut text);
    }
    text
}

fn push_cell(text: &mut String, cell: &str, padding: usize, tone: Tone, style: Style) {
    text.push_str(&style.paint(tone, cell));
    text.extend(std::iter::repeat_n(' ', padding + 2));
}

fn end_row(text: &mut String) {
    text.truncate(text.trim_end_matches(' ').len());
    text.push('\n');
}
