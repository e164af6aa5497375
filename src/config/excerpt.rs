//! The excerpt of a configuration file that is quoted in an error or a warning.

use std::ops::Range;

use vrrpd_model::units::any_bytes::readable;

use super::disclosure::takes_command;
use super::secrets::{HIDDEN, arguments, command_arguments_start, mask, secret_start};
use super::text::{Physical, is_blank};

/// A source line and the byte range that a problem refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Excerpt {
    /// The configuration line that has the problem, without its newline.
    pub line: String,
    /// The byte range in `line`, on character boundaries. It is empty if the problem is at the end of the
    /// line.
    pub span: Range<usize>,
}

impl Excerpt {
    /// Creates an excerpt that marks the word at the given position. Returns `None` if the position refers to
    /// a whole file.
    pub(super) fn of(physical: Physical<'_>) -> Option<Self> {
        if physical.number == 0 {
            return None;
        }
        let line = readable(truncate(physical.text, physical.byte + MAX_TRAILING_BYTES)).into_owned();
        let start = readable(physical.before()).len();
        let end = start + word_length(line.get(start..).unwrap_or_default());
        let excerpt = Self { line, span: start..end };
        Some(match secret_start(&excerpt.line) {
            Some(secret) => excerpt.hidden_from(secret),
            None => excerpt,
        })
    }

    /// Returns the excerpt without script arguments, URL queries and credentials. `meant` is the keyword that the
    /// marked word is a misspelling of, if any.
    #[must_use]
    pub fn for_display(&self, meant: Option<&str>) -> Self {
        let misspelled = self.line.get(self.span.clone()).filter(|_| meant.is_some_and(takes_command));
        let arguments =
            command_arguments_start(&self.line, |word| takes_command(word) || Some(word) == misspelled);
        let expects_url =
            self.line.split(is_blank).any(|word| matches!(word, "probe" | "client_probe" | "path"));
        let excerpt = Self { line: mask(&self.line, expects_url), span: self.span.clone() };
        match arguments {
            Some(start) => excerpt.hidden_from(start),
            None => excerpt,
        }
    }

    /// Hides a secret in a quoted configuration line: the offending word and all that follows become `<hidden>`.
    pub(super) fn redacted(self) -> Self {
        let start = self.span.start;
        self.hidden_from(start)
    }

    /// Cuts the line at its first string literal, which may be a secret, as in `{% set password = "..." %}`.
    #[must_use]
    pub fn without_strings(self) -> Self {
        match self.line.find(['"', '\'']) {
            Some(quote) => self.hidden_from(quote),
            None => self,
        }
    }

    /// Hides what follows the offending word.
    pub(super) fn without_arguments(self) -> Self {
        let end = self.span.end;
        match self.line.get(end..).and_then(arguments) {
            Some(arguments) => {
                let start = self.line.len() - arguments.len();
                self.hidden_from(start)
            }
            None => self,
        }
    }

    fn hidden_from(mut self, start: usize) -> Self {
        // The marked word keeps its column.
        let before_mark = self.line.get(start..self.span.start).map_or(0, |text| text.chars().count());
        self.line.truncate(start);
        self.line.push_str(&"*".repeat(before_mark));
        self.line.push_str(HIDDEN);
        if self.span.end > start || self.span.start >= start {
            self.span = self.span.start.min(start) + before_mark..self.line.len();
        }
        self
    }
}

/// Number of bytes that an excerpt keeps after the marked position. A line may be as large as the file, and
/// each problem holds a copy.
const MAX_TRAILING_BYTES: usize = 2_000;

/// Truncates `text` at the first character boundary from byte `max_len` on.
fn truncate(text: &str, max_len: usize) -> &str {
    let end = (max_len..text.len()).find(|byte| text.is_char_boundary(*byte));
    end.and_then(|end| text.get(..end)).unwrap_or(text)
}

/// Length in bytes of the word at the start of `rest`: a quoted string, a `$` reference, a brace, or the text
/// up to the next blank.
fn word_length(rest: &str) -> usize {
    let mut letters = rest.chars();
    match letters.next() {
        Some('"') => rest.get(1..).and_then(|inner| inner.find('"')).map_or(rest.len(), |at| at + 2),
        Some('$') if letters.next() == Some('{') => rest.find('}').map_or(rest.len(), |at| at + 1),
        Some('$') => {
            let tail = rest.get(1..).unwrap_or_default();
            tail.find(|c: char| !c.is_alphanumeric() && c != '_').map_or(rest.len(), |at| at + 1)
        }
        Some('{' | '}') => 1,
        _ => rest.find(|c| is_blank(c) || matches!(c, '{' | '}' | '"')).unwrap_or(rest.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_and_keys_are_hidden_wherever_the_problem_is() {
        for (line, span, expected, marked) in [
            ("  auth_pass hunter2hunter2", 12..26, "  auth_pass <hidden>", "<hidden>"),
            ("x { auth_pass\thunter2 }", 0..1, "x { auth_pass\t<hidden>", "x"),
            ("test_passwd a hunter2", 0..11, "test_passwd <hidden>", "test_passwd"),
            (" key 1 hunter2", 7..14, " key **<hidden>", "<hidden>"),
        ] {
            let excerpt = Excerpt { line: line.to_owned(), span }.hidden_from(secret_start(line).unwrap());
            assert_eq!((excerpt.line.as_str(), &excerpt.line[excerpt.span.clone()]), (expected, marked));
        }
        assert_eq!(["auth_pass ", "key_file /x", "priority 1"].map(secret_start), [None; 3]);
    }

    #[test]
    fn the_span_covers_one_word() {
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
            assert_eq!(&rest[..word_length(rest)], want, "{rest}");
        }
    }
}
