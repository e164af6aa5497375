//! Comments: `!` or `#` outside double quotes, to the end of the line.

use std::borrow::Cow;

use crate::text::is_blank;

/// Returns `line` without its comment and trailing whitespace.
///
/// If `escapes` is set (in `global_defs`), `\#` and `\!` outside quotes are literal characters. Elsewhere
/// keepalived removes the backslash first, so the character still starts a comment.
pub(super) fn strip(line: &str, escapes: bool) -> Cow<'_, str> {
    if !line.contains(['#', '!']) {
        return Cow::Borrowed(line.trim_end_matches(is_blank));
    }
    let kept = split(line, escapes).0.trim_end_matches(is_blank);
    if escapes && kept.contains(['#', '!']) { Cow::Owned(unescaped(kept)) } else { Cow::Borrowed(kept) }
}

/// Splits a line into the text before its comment and the comment.
pub(super) fn split(line: &str, escapes: bool) -> (&str, &str) {
    let mut quoted = false;
    let mut bytes = line.bytes().enumerate().peekable();
    while let Some((at, byte)) = bytes.next() {
        match byte {
            b'"' => quoted = !quoted,
            b'\\' if !quoted && matches!(bytes.peek(), Some((_, b'#' | b'!'))) => {
                if !escapes {
                    return line.split_at(at);
                }
                bytes.next();
            }
            b'#' | b'!' if !quoted => return line.split_at(at),
            _ => {}
        }
    }
    (line, "")
}

/// Removes the backslashes from `\#` and `\!` outside quotes.
fn unescaped(text: &str) -> String {
    let (mut quoted, mut kept) = (false, String::with_capacity(text.len()));
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        quoted ^= character == '"';
        let is_escape = character == '\\' && !quoted && matches!(characters.peek(), Some('#' | '!'));
        if !is_escape {
            kept.push(character);
        }
    }
    kept
}

/// Returns the offset of an unclosed `"`, if any. A quote that is escaped with a backslash opens no string.
pub(super) fn open_quote(line: &str) -> Option<usize> {
    let mut opened = None;
    let mut bytes = line.bytes().enumerate();
    while let Some((at, byte)) = bytes.next() {
        match (byte, opened) {
            (b'"', None) => opened = Some(at),
            (b'"', Some(_)) => opened = None,
            (b'\\', None) => drop(bytes.next()),
            _ => {}
        }
    }
    opened
}

#[cfg(test)]
mod tests {
    use super::{open_quote, strip};

    #[test]
    fn a_quote_is_open_when_no_other_one_follows() {
        let cases = [
            ("state MASTER", None),
            ("state \"MASTER\"", None),
            ("state \"MASTER", Some(6)),
            ("\"a\"\"b", Some(3)),
            (r#"state a\"b"#, None),
            ("notify '/x \"y'", Some(11)),
        ];
        for (line, want) in cases {
            assert_eq!(open_quote(line), want, "{line}");
        }
    }

    #[test]
    fn a_comment_starts_anywhere_outside_double_quotes() {
        let cases = [
            ("priority 100#c", "priority 100"),
            ("! all", ""),
            ("state MAS#TER", "state MAS"),
            ("router_id \"a#b\" # c", "router_id \"a#b\""),
            ("x 'a#b'", "x 'a"),
            ("\"open # text", "\"open # text"),
            (r"state a\!b", "state a"),
            (r"a\b", r"a\b"),
        ];
        for (line, want) in cases {
            assert_eq!(strip(line, false), want, "{line}");
        }
    }

    #[test]
    fn a_backslash_protects_only_where_escapes_count() {
        assert_eq!(strip(r"router_id a\#b\!c # d", true), "router_id a#b!c");
        assert_eq!(strip(r"router_id a\#b", false), "router_id a");
    }
}
