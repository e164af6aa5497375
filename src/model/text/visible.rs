//! Escapes untrusted text for messages, so that it cannot control a terminal, hide characters or start a new
//! line.

use std::borrow::Cow;
use std::fmt::Write;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use crate::units::any_bytes::{byte_of, text_of};

/// Returns `text` with non-printing characters escaped, for example as `\x1b` or `\u{202e}`.
#[must_use]
pub fn visible(text: &str) -> Cow<'_, str> {
    // The first test avoids decoding the usual text, of which a status table has tens of thousands of cells.
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) || !text.contains(needs_escape) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len() + 8);
    for character in text.chars() {
        // Writing to a string cannot fail.
        let _ = match (character, byte_of(character)) {
            (_, Some(byte)) => write!(escaped, "\\x{byte:02x}"),
            (c, None) if c.is_ascii_control() => write!(escaped, "\\x{:02x}", u32::from(c)),
            (c, None) if needs_escape(c) => write!(escaped, "\\u{{{:x}}}", u32::from(c)),
            (c, None) => escaped.write_char(c),
        };
    }
    Cow::Owned(escaped)
}

/// Returns `text` escaped as by [`visible`], and shortened to at most `limit` bytes followed by "...".
#[must_use]
pub fn visible_within(text: &str, limit: usize) -> String {
    let start_of = |text: &str, limit: usize| {
        (0..=limit.min(text.len())).rfind(|at| text.is_char_boundary(*at)).unwrap_or(0)
    };
    let head = &text[..start_of(text, limit)];
    let mut shown = visible(head).into_owned();
    if head.len() < text.len() || shown.len() > limit {
        shown.replace_range(start_of(&shown, limit).., "...");
    }
    shown
}

/// Formats a path with non-printing characters and invalid UTF-8 escaped.
#[must_use]
pub fn visible_path(path: &Path) -> String {
    visible(&text_of(path.as_os_str().as_bytes().to_vec())).into_owned()
}

/// Whether `c` is a control character, a bidirectional or zero-width character, or stands for a non-UTF-8
/// byte.
fn needs_escape(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}')
        || byte_of(c).is_some()
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use super::*;

    #[test]
    fn the_limit_applies_to_the_escaped_text() {
        for (text, want) in [
            ("", ""),
            ("abcde", "abcde"),
            ("abcdef", "abcde..."),
            ("abcdü", "abcd..."),
            ("\0\0", "\\x00\\..."),
        ] {
            assert_eq!(visible_within(text, 5), want);
        }
    }

    #[test]
    fn non_printing_characters_are_escaped() {
        for (text, want) in [
            ("priority grüße 漢字", "priority grüße 漢字"),
            ("\u{1b}[32mx\u{7}\n", "\\x1b[32mx\\x07\\x0a"),
            ("a\u{9b}b\u{202e}c\u{200b}", "a\\u{9b}b\\u{202e}c\\u{200b}"),
        ] {
            assert_eq!(visible(text), want);
        }
        assert_eq!(visible_path(Path::new(OsStr::from_bytes(b"/gr\xfc\x1b"))), "/gr\\xfc\\x1b");
    }
}
