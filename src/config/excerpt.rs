//! The part of a source line that a problem is about.

use std::ops::Range;

use vrrpd_model::units::any_bytes::readable;

use super::text::{Physical, is_blank};

/// A line as the file has it, and the bytes of it that are meant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Excerpt {
    /// The line, without its newline.
    pub line: String,
    /// Never reversed, on character boundaries; empty at the end of the line.
    pub span: Range<usize>,
}

impl Excerpt {
    /// The word at a byte of a line; `None` when a whole file is meant.
    pub(super) fn of(physical: Physical<'_>) -> Option<Self> {
        if physical.number == 0 {
            return None;
        }
        let line = readable(beginning(physical.text, physical.byte + SHOWN_BEHIND)).into_owned();
        let start = readable(physical.before()).len();
        let end = start + word(line.get(start..).unwrap_or_default());
        Some(Self { line, span: start..end })
    }

    /// Replaces the marked word and the rest of the line with a placeholder.
    pub(super) fn redacted(mut self) -> Self {
        self.line.truncate(self.span.start);
        self.line.push_str("<hidden>");
        self.span.end = self.line.len();
        self
    }
}

/// A line may have as many bytes as a file, and each problem has a copy.
const SHOWN_BEHIND: usize = 2_000;

/// `text` up to about byte `most`.
fn beginning(text: &str, most: usize) -> &str {
    let end = (most..text.len()).find(|byte| text.is_char_boundary(*byte));
    end.and_then(|end| text.get(..end)).unwrap_or(text)
}

/// Bytes of the word that `rest` begins with: a quoted one, a use of a definition, a brace, or up to the next blank.
fn word(rest: &str) -> usize {
    let upto = |end: usize| rest.char_indices().nth(end).map_or(rest.len(), |(at, _)| at);
    let mut letters = rest.chars();
    match letters.next() {
        Some('"') => rest.get(1..).and_then(|inner| inner.find('"')).map_or(rest.len(), |at| at + 2),
        Some('$') if letters.next() == Some('{') => rest.find('}').map_or(rest.len(), |at| at + 1),
        Some('$') => {
            let tail = rest.get(1..).unwrap_or_default();
            tail.find(|c: char| !c.is_alphanumeric() && c != '_').map_or(rest.len(), |at| at + 1)
        }
        Some('{' | '}') => upto(1),
        _ => rest.find(|c| is_blank(c) || matches!(c, '{' | '}' | '"')).unwrap_or(rest.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_underlined_is_one_word() {
        let cases = [
            ("state MASTER", "state"),
            ("\"a b\" c", "\"a b\""),
            ("\"never closed", "\"never closed"),
            ("${X Y}z", "${X Y}"),
            ("$X-1", "$X"),
            ("{ x", "{"),
            ("V{", "V"),
            ("", ""),
            ("é è", "é"),
        ];
        for (rest, want) in cases {
            assert_eq!(&rest[..word(rest)], want, "{rest}");
        }
    }
}
