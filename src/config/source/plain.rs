//! The fast path for plain lines, which need no preprocessing apart from a trailing brace. Almost all lines
//! of a large file are plain.

use memchr::memchr;

use super::limits::KEEPALIVED_MAX_LINE;

/// Keywords whose lines always need full preprocessing and never take the fast path.
const SLOW_PATH_KEYWORDS: [&[u8]; 3] = [b"include", b"global_defs", b"net_namespace"];

/// Lookup table of the bytes that require full preprocessing: comments, quotes, conditions, definitions,
/// loops, braces, NUL, vertical tab and non-ASCII.
const SPECIAL: [bool; 256] = {
    let mut special = [false; 256];
    let mut byte = 0;
    while byte < special.len() {
        special[byte] = matches!(
            byte as u8,
            0 | 0x0b | b'!' | b'#' | b'"' | b'$' | b'@' | b'\\' | b'~' | b'{' | b'}' | 0x80..
        );
        byte += 1;
    }
    special
};

/// A physical line that needs no preprocessing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PlainLine {
    /// Byte range of the line in its file, without surrounding whitespace. It is empty for a blank line.
    pub(super) start: usize,
    pub(super) end: usize,
    /// Byte offset in the configuration file of the line after this one.
    pub(super) next: usize,
    /// Whether the line ends with `{` (`Some(true)`), `}` (`Some(false)`) or neither. It has no other brace.
    pub(super) brace: Option<bool>,
}

/// Scans the line at byte `from` of a file. Returns `None` if it needs full preprocessing, or at the end of
/// the file.
pub(super) fn line(file: &[u8], from: usize) -> Option<PlainLine> {
    let rest = file.get(from..).filter(|rest| !rest.is_empty())?;
    let length = memchr(b'\n', rest).unwrap_or(rest.len());
    let text = rest.get(..length)?.trim_ascii_start();
    let start = from + length - text.len();
    let text = text.trim_ascii_end();
    let (brace, words) = match text {
        [words @ .., b'{'] => (Some(true), words),
        [words @ .., b'}'] => (Some(false), words),
        words => (None, words),
    };
    let is_special = words.iter().fold(false, |special, byte| special | SPECIAL[usize::from(*byte)]);
    let begins = || SLOW_PATH_KEYWORDS.iter().any(|word| words.starts_with(word));
    if is_special || length > KEEPALIVED_MAX_LINE || matches!(words, [b'i' | b'g' | b'n', ..]) && begins() {
        return None;
    }
    Some(PlainLine { start, end: start + text.len(), next: from + length + 1, brace })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_plain_when_nothing_but_words_and_a_last_brace_is_in_it() {
        let of = |text: &str| {
            let found = line(text.as_bytes(), 0)?;
            Some((text.get(found.start..found.end)?.to_owned(), found.next, found.brace))
        };
        let plain = |text: &str, next, brace| Some((text.to_owned(), next, brace));
        assert_eq!(of("  weight 1 \r\nnext"), plain("weight 1", 13, None));
        assert_eq!(of("TCP_CHECK {"), plain("TCP_CHECK {", 12, Some(true)));
        assert_eq!(of("\t}\n\n"), plain("}", 3, Some(false)));
        assert_eq!(of("  \nx"), plain("", 3, None));
        for special in
            ["", "a # b", "a \"b\"", "$A=1", "@a b", "~SEQ", "a {}", "} b", "é", "a\\", "a\0", " include x"]
        {
            assert_eq!(of(special), None, "{special:?}");
        }
        assert_eq!(of(&"a".repeat(KEEPALIVED_MAX_LINE + 1)), None);
    }
}
