//! The configuration formatter. It keeps all words and comments on their lines, and indents each line by its
//! block depth.
//!
//! The values of definitions are not changed, because the context in which they will be used is unknown.

use vrrpd_model::units::any_bytes::bytes_of;

use super::depth::{LineNesting, Unbalanced, nesting_of_lines};
use super::limits::KEEPALIVED_MAX_LINE;
use super::{comment, condition, definition, encoding, lookalike};
use crate::text::is_blank;

/// Spaces of indentation per block level.
const INDENT: usize = 4;
/// Distance between tab stops.
const TAB: usize = 8;

/// One line of the formatted configuration file.
#[derive(Debug, Default)]
struct Row<'t> {
    /// Number of leading spaces.
    indent: usize,
    code: String,
    /// A trailing comment, or the continuation of one from the line above.
    comment: Option<Comment<'t>>,
    /// The configuration line as it was before formatting.
    before: &'t str,
}

#[derive(Clone, Copy, Debug)]
struct Comment<'t> {
    text: &'t str,
    /// The column at which a configuration comment started before formatting.
    before: usize,
    /// The column at which a configuration comment starts after formatting.
    column: usize,
}

impl Row<'_> {
    /// Returns the column at which a formatted line ends, not counting its trailing comment.
    fn end(&self) -> usize {
        if self.code.is_empty() { 0 } else { width(self.indent, &self.code) }
    }
}

/// Formats the content of a configuration file.
///
/// # Errors
/// The braces are unbalanced.
pub fn format(bytes: Vec<u8>) -> Result<Vec<u8>, Unbalanced> {
    let (text, _) = lookalike::replace(encoding::decode(bytes).text);
    let places = nesting_of_lines(&text, &bytes_of(&text))?;
    let mut rows: Vec<Row<'_>> = Vec::with_capacity(places.len());
    let mut continues = false;
    for (line, context) in text.split('\n').zip(places) {
        let line = line.trim_end_matches(is_blank);
        let code = comment::split(line, context.escapes).0.trim_end_matches(is_blank);
        if continues {
            rows.push(Row { code: line.to_owned(), before: line, ..Row::default() });
        } else if !line.is_empty() {
            let row = row(line, code, context, rows.last());
            rows.push(row);
        } else if rows.last().is_some_and(|last| !last.before.is_empty()) {
            rows.push(Row::default());
        }
        continues = code.ends_with('\\') && (continues || defines(code));
    }
    // Keep a final empty line if it ends a definition that would otherwise continue in the next file.
    while !continues && rows.last().is_some_and(|last| last.before.is_empty()) {
        rows.pop();
    }
    align(&mut rows);
    let mut formatted = String::with_capacity(text.len());
    for row in &rows {
        write(row, &mut formatted);
    }
    Ok(bytes_of(&formatted).into_owned())
}

fn defines(code: &str) -> bool {
    definition::definition(condition::strip(code)).is_some()
}

fn row<'t>(line: &'t str, code: &str, context: LineNesting, above: Option<&Row<'_>>) -> Row<'t> {
    let (indent, rest) = (context.depth * INDENT, &line[code.len()..]);
    let text = rest.trim_start_matches(is_blank);
    let old_indent = width(0, &line[..line.len() - line.trim_start_matches(is_blank).len()]);
    let before = width(0, &line[..line.len() - text.len()]);
    let continues_comment = above.and_then(|above| above.comment).is_some_and(|above| above.before == before);
    if code.is_empty() && !continues_comment {
        return Row { indent, code: text.to_owned(), comment: None, before: line };
    }
    let spaced_code = spaced(code.trim_start_matches(is_blank));
    // In `pass!word`, the comment may be meant as part of the value. A space before it would silence the warning about that.
    let is_inside_word = rest == text && !text.chars().nth(1).is_some_and(is_blank);
    let last_word = spaced_code.rsplit(is_blank).next().unwrap_or_default();
    if is_inside_word && !last_word.trim_matches(['{', '}']).is_empty() {
        return Row { indent, code: spaced_code + text, comment: None, before: line };
    }
    let column = (before + indent).saturating_sub(if code.is_empty() { indent } else { old_indent });
    let comment = (!text.is_empty()).then_some(Comment { text, before, column });
    Row { indent, code: spaced_code, comment, before: line }
}

/// Returns the column at which `text` ends if it starts at column `from`.
fn width(from: usize, text: &str) -> usize {
    text.chars().fold(from, |column, character| match character {
        '\t' => (column / TAB + 1) * TAB,
        _ => column + 1,
    })
}

/// Collapses whitespace outside quotes to one space.
///
/// Text after a `$` or `\` is left unchanged, because its quoting is unknown. So are `include` lines, because
/// file names may contain spaces.
fn spaced(code: &str) -> String {
    if condition::strip(code).starts_with("include") {
        return code.to_owned();
    }
    let mut spaced = String::with_capacity(code.len() + 1);
    let mut quote = None;
    for (at, character) in code.char_indices() {
        match (quote, character) {
            (None, '$' | '\\') => {
                spaced.push_str(&code[at..]);
                return spaced;
            }
            (None, '"' | '\'') => quote = Some(character),
            (Some(open), _) if open == character => quote = None,
            (None, _) if is_blank(character) => {
                if !spaced.ends_with(' ') {
                    spaced.push(' ');
                }
                continue;
            }
            _ => {}
        }
        spaced.push(character);
    }
    // `{{` belongs to a template placeholder.
    if quote.is_none()
        && let Some(words) = spaced.strip_suffix('{')
        && !words.is_empty()
        && !words.ends_with([' ', '{'])
        // In the ID of an `@ID` condition, a brace is an ordinary character.
        && !condition::strip(words).is_empty()
    {
        let end = words.len();
        spaced.insert(end, ' ');
    }
    spaced
}

/// Preserves the alignment of trailing comments on consecutive lines.
fn align(rows: &mut [Row<'_>]) {
    for run in rows.chunk_by_mut(had_aligned_comments) {
        let Some(first_comment) = run.first().and_then(|row| row.comment) else { continue };

        // Leave at least one space after the longest line.
        let mut column = first_comment.column;
        for row in run.iter() {
            column = column.max(row.end() + 1);
        }

        for row in run {
            if let Some(comment) = &mut row.comment {
                comment.column = column;
            }
        }
    }
}

/// Whether two lines have trailing comments that started in the same column before formatting.
fn had_aligned_comments(above: &Row<'_>, below: &Row<'_>) -> bool {
    match (above.comment, below.comment) {
        (Some(above), Some(below)) => above.before == below.before,
        _ => false,
    }
}

fn write(row: &Row<'_>, to: &mut String) {
    let mut line = " ".repeat(if row.code.is_empty() { 0 } else { row.indent });
    line.push_str(&row.code);
    if let Some(comment) = &row.comment {
        line.extend(std::iter::repeat_n(' ', comment.column.saturating_sub(row.end())));
        line.push_str(comment.text);
    }
    // keepalived misreads a longer line, so keep the original.
    let is_lost = line.len() > KEEPALIVED_MAX_LINE && row.before.len() <= KEEPALIVED_MAX_LINE;
    to.push_str(if is_lost { row.before } else { &line });
    to.push('\n');
}
