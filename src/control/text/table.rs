//! Aligns rows in columns.

use vrrpd_model::text::visible;

use super::style::{Style, Tone};

/// Limit on the width of a column. A longer cell shifts only the rest of its own row.
const MAX_COLUMN_WIDTH: usize = 100;

/// Formats a header and rows in columns, and escapes every cell. Cells in the column `STATE` are states as named in JSON,
/// which are shown in uppercase and in color. Returns an empty string if there are no rows.
pub(super) fn columns<const N: usize>(
    header: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
    style: Style,
) -> String {
    let rows: Vec<_> = rows.collect();
    if rows.is_empty() {
        return String::new();
    }
    let mut widths = header.map(str::len);
    for row in &rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = (*width).max(visible(cell).chars().count().min(MAX_COLUMN_WIDTH));
        }
    }
    let mut text = String::new();
    for (title, width) in header.iter().zip(widths) {
        push_cell(&mut text, title, Tone::Heading, width, style);
    }
    end_row(&mut text);
    for row in &rows {
        for ((cell, title), width) in row.iter().zip(header).zip(widths) {
            if title == "STATE" {
                push_cell(&mut text, &cell.to_ascii_uppercase(), Tone::of_state(cell), width, style);
            } else {
                push_cell(&mut text, cell, Tone::Plain, width, style);
            }
        }
        end_row(&mut text);
    }
    text
}

fn push_cell(text: &mut String, cell: &str, tone: Tone, width: usize, style: Style) {
    let cell = visible(cell);
    text.push_str(&style.paint(tone, &cell));
    text.extend(std::iter::repeat_n(' ', width.saturating_sub(cell.chars().count()) + 2));
}

fn end_row(text: &mut String) {
    text.truncate(text.trim_end_matches(' ').len());
    text.push('\n');
}
