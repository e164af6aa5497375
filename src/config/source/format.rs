//! A file in the form in which everybody writes it: the same words and comments in the same lines, each as far in as its
//! block is deep.
//!
//! What a definition holds stays as it is, since nobody can know where it will stand.

use std::path::Path;

use vrrpd_model::units::any_bytes::bytes_of;

use super::depth::{Place, Unbalanced, places};
use super::{
    Disk, Files, LONGEST_OF_KEEPALIVED, MOST_BYTES, comment, condition, definition, encoding, lookalike,
};
use crate::text::is_blank;

/// Blanks for each block around a line.
const INDENT: usize = 4;
/// As far apart are stops of tabulators.
const TAB: usize = 8;

/// A line to be written.
#[derive(Debug, Default)]
struct Row<'t> {
    /// Blanks before it.
    indent: usize,
    code: String,
    /// What stands behind the code, or below such a comment.
    comment: Option<Comment<'t>>,
    /// The line as it was.
    before: &'t str,
}

#[derive(Clone, Copy, Debug)]
struct Comment<'t> {
    text: &'t str,
    /// Where it stood.
    before: usize,
    /// Where it is to stand.
    column: usize,
}

impl Row<'_> {
    /// Behind the last character of the code.
    fn end(&self) -> usize {
        if self.code.is_empty() { 0 } else { width(self.indent, &self.code) }
    }
}

/// The bytes of a file that a daemon would read.
///
/// # Errors
/// Why it would not.
pub fn read_file(path: &Path) -> Result<Vec<u8>, String> {
    Disk.read(path, MOST_BYTES).map_err(|why| why.to_string())
}

/// The bytes of a file in that form.
///
/// # Errors
/// Its braces do not fit together.
pub fn format(bytes: Vec<u8>) -> Result<Vec<u8>, Unbalanced> {
    let (text, _) = lookalike::replace(encoding::decode(bytes).text);
    let places = places(&text, &bytes_of(&text))?;
    let mut rows: Vec<Row<'_>> = Vec::with_capacity(places.len());
    let mut continues = false;
    for (line, place) in text.split('\n').zip(places) {
        let line = line.trim_end_matches(is_blank);
        let code = comment::split(line, place.escapes).0.trim_end_matches(is_blank);
        if continues {
            rows.push(Row { code: line.to_owned(), before: line, ..Row::default() });
        } else if !line.is_empty() {
            let row = row(line, code, place, rows.last());
            rows.push(row);
        } else if rows.last().is_some_and(|last| !last.before.is_empty()) {
            rows.push(Row::default());
        }
        continues = code.ends_with('\\') && (continues || defines(code));
    }
    // An empty line ends a definition that would go on in the next file.
    while !continues && rows.last().is_some_and(|last| last.before.is_empty()) {
        rows.pop();
    }
    align(&mut rows);
    let mut formatted = String::with_capacity(text.len());
    rows.iter().for_each(|row| write(row, &mut formatted));
    Ok(bytes_of(&formatted).into_owned())
}

fn defines(code: &str) -> bool {
    definition::definition(condition::behind(code)).is_some()
}

fn row<'t>(line: &'t str, code: &str, place: Place, above: Option<&Row<'_>>) -> Row<'t> {
    let (indent, rest) = (place.depth * INDENT, &line[code.len()..]);
    let text = rest.trim_start_matches(is_blank);
    let old_indent = width(0, &line[..line.len() - line.trim_start_matches(is_blank).len()]);
    let before = width(0, &line[..line.len() - text.len()]);
    let goes_on = above.and_then(|above| above.comment).is_some_and(|above| above.before == before);
    if code.is_empty() && !goes_on {
        return Row { indent, code: text.to_owned(), comment: None, before: line };
    }
    let column = (before + indent).saturating_sub(if code.is_empty() { indent } else { old_indent });
    let comment = (!text.is_empty()).then_some(Comment { text, before, column });
    Row { indent, code: spaced(code.trim_start_matches(is_blank)), comment, before: line }
}

/// Where a text ends that begins in this column.
fn width(from: usize, text: &str) -> usize {
    text.chars().fold(from, |column, character| match character {
        '\t' => (column / TAB + 1) * TAB,
        _ => column + 1,
    })
}

/// One blank between words, outside of quotes. From the first definition on nobody knows where quotes stand, and names of
/// files may have more.
fn spaced(code: &str) -> String {
    if condition::behind(code).starts_with("include") {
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
    // `{{` belongs to a template that somebody else fills.
    if quote.is_none()
        && let Some(words) = spaced.strip_suffix('{')
        && !words.is_empty()
        && !words.ends_with([' ', '{'])
        // In the id of a condition it is a character as any.
        && !condition::behind(words).is_empty()
    {
        let end = words.len();
        spaced.insert(end, ' ');
    }
    spaced
}

/// Comments that stood below each other behind lines go on doing so.
fn align(rows: &mut [Row<'_>]) {
    let old = |row: &Row<'_>| row.comment.map(|comment| comment.before);
    for run in rows.chunk_by_mut(|above, below| old(above).is_some() && old(above) == old(below)) {
        let wanted = run.first().and_then(|row| row.comment).map_or(0, |comment| comment.column);
        let column = run.iter().map(|row| row.end() + 1).max().map_or(wanted, |end| end.max(wanted));
        run.iter_mut().filter_map(|row| row.comment.as_mut()).for_each(|comment| comment.column = column);
    }
}

fn write(row: &Row<'_>, to: &mut String) {
    let mut line = " ".repeat(if row.code.is_empty() { 0 } else { row.indent });
    line.push_str(&row.code);
    if let Some(comment) = &row.comment {
        line.extend(std::iter::repeat_n(' ', comment.column.saturating_sub(row.end())));
        line.push_str(comment.text);
    }
    // keepalived loses the beginning of a longer one.
    let is_lost = line.len() > LONGEST_OF_KEEPALIVED && row.before.len() <= LONGEST_OF_KEEPALIVED;
    to.push_str(if is_lost { row.before } else { &line });
    to.push('\n');
}
