//! Splits a line into words and braces.

use std::ops::Deref;

use super::position::Position;
use super::slice::{Text, is_blank};

/// A token of a configuration line: a word or a brace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Token<'a> {
    Open,
    Close,
    /// A bare word, or the content of a double-quoted string.
    Word(&'a str),
    /// The text after a `"` that is never closed.
    Unclosed(&'a str),
}

/// The tokens of `line`, each with its byte offset (of the opening quote for a quoted word).
pub(crate) fn tokens(line: &str) -> impl Iterator<Item = (usize, Token<'_>)> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let rest = line.get(at..)?;
        let start = at + first(rest, |class| !class.is_blank)?;
        let (found, length) = token(line.get(start..)?)?;
        at = start + length;
        Some((start, found))
    })
}

/// Returns the first token of `text` and its length in bytes, including quotes. Returns `None` if `text` is
/// empty.
#[inline]
fn token(text: &str) -> Option<(Token<'_>, usize)> {
    match text.as_bytes().first()? {
        b'{' => Some((Token::Open, 1)),
        b'}' => Some((Token::Close, 1)),
        b'"' => quoted(text.get(1..)?),
        _ => {
            let length = first(text, |class| class.ends_word).unwrap_or(text.len());
            Some((Token::Word(text.get(..length)?), length))
        }
    }
}

/// Parses a quoted string, given the text after its opening `"`.
fn quoted(text: &str) -> Option<(Token<'_>, usize)> {
    match text.split_once('"') {
        Some((inner, _)) => Some((Token::Word(inner), inner.len() + 2)),
        None => Some((Token::Unclosed(text), text.len() + 1)),
    }
}

/// The lexical class of a byte. All significant characters are ASCII, so UTF-8 need not be decoded.
#[derive(Clone, Copy)]
struct Class {
    is_blank: bool,
    ends_word: bool,
}

/// The tokenizer's class for each byte value. A lookup table is used because a large file has millions of bytes.
const CLASSES: [Class; 256] = {
    let mut classes = [Class { is_blank: false, ends_word: false }; 256];
    let mut byte = 0;
    while byte < classes.len() {
        let is_blank = is_blank(byte as u8 as char);
        classes[byte] = Class { is_blank, ends_word: is_blank || matches!(byte as u8, b'{' | b'}' | b'"') };
        byte += 1;
    }
    classes
};

/// Returns the offset of the first byte whose lexical class satisfies the predicate.
#[inline]
fn first(text: &str, is: impl Fn(Class) -> bool) -> Option<usize> {
    text.bytes().position(|byte| is(CLASSES[usize::from(byte)]))
}

/// A word of the configuration and its position.
#[derive(Clone, Debug)]
pub(crate) struct Word {
    pub(crate) text: Text,
    pub(crate) position: Position,
}

impl Deref for Word {
    type Target = str;
    #[inline]
    fn deref(&self) -> &str {
        &self.text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_end_where_keepalived_ends_them() {
        use Token::{Close, Open, Unclosed, Word};
        let cases: &[(&str, &[Token<'_>])] = &[
            ("state MASTER", &[Word("state"), Word("MASTER")]),
            ("MAS\"TER\"", &[Word("MAS"), Word("TER")]),
            ("\"a\"\"b\" \"\"", &[Word("a"), Word("b"), Word("")]),
            ("V{192.0.2.1}}", &[Word("V"), Open, Word("192.0.2.1"), Close, Close]),
            ("\"{ x }\"\r", &[Word("{ x }")]),
            ("a \"b c", &[Word("a"), Unclosed("b c")]),
            ("'a b'", &[Word("'a"), Word("b'")]),
            ("a\u{a0}b", &[Word("a\u{a0}b")]),
        ];
        for (line, want) in cases {
            assert_eq!(tokens(line).map(|(_, token)| token).collect::<Vec<_>>(), *want, "{line}");
        }
    }
}
