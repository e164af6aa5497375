//! Decodes a configuration file, handling byte-order marks, UTF-16, UTF-32 and CR line endings.
//!
//! Bytes that are not UTF-8 are preserved (`units::any_bytes`), because their encoding is unknown and a
//! password must reach the network unchanged.

use memchr::memchr;
use vrrpd_model::units::any_bytes;

/// The end-of-file marker (Ctrl-Z) that old DOS and Windows editors append.
const END_OF_TEXT: u8 = 0x1a;
/// Number of bytes examined to detect UTF-16 without a byte-order mark.
const DETECTION_BYTES: usize = 4096;
/// Minimum number of characters for detecting UTF-16 without a byte-order mark. Shorter input is ambiguous.
const MIN_DETECTION_CHARS: usize = 16;

/// The decoded text of a file.
#[derive(Debug)]
pub(super) struct Decoded {
    pub(super) text: String,
    /// Offset of the first carriage return that is not part of a line ending.
    pub(super) lone_return: Option<usize>,
}

/// Decodes the bytes of a configuration file to text, detecting UTF-16 and UTF-32.
pub(super) fn decode(mut bytes: Vec<u8>) -> Decoded {
    let mut text = decode_wide(&bytes).unwrap_or_else(|| {
        if bytes.starts_with(b"\xef\xbb\xbf") {
            bytes.drain(..3);
        }
        any_bytes::text_of(bytes)
    });
    if text.as_bytes().last() == Some(&END_OF_TEXT) {
        text.pop();
    }
    normalize_line_endings(text)
}

/// Returns the password in a file with these bytes, without a byte-order mark and without the line ending.
/// Returns `None` if the password is empty or not Unicode.
pub fn decode_password(bytes: Vec<u8>) -> Option<String> {
    let text = decode(bytes).text;
    let password = any_bytes::bytes_of(text.trim_end_matches(['\r', '\n'])).into_owned();
    String::from_utf8(password).ok().filter(|password| !password.is_empty())
}

/// Converts CR line endings if the file has no line feed at all. Otherwise a lone CR is whitespace, as in
/// keepalived, and is reported because the text after it may end up in a comment.
fn normalize_line_endings(text: String) -> Decoded {
    if !text.contains('\n') {
        return Decoded { text: text.replace('\r', "\n"), lone_return: None };
    }
    let mut from = 0;
    while let Some(at) = memchr(b'\r', &text.as_bytes()[from..]).map(|at| from + at) {
        from = at + text[at..].bytes().take_while(|byte| *byte == b'\r').count();
        if !matches!(text.as_bytes().get(from), Some(b'\n') | None) {
            return Decoded { text, lone_return: Some(at) };
        }
    }
    Decoded { text, lone_return: None }
}

/// Decodes UTF-16 or UTF-32, or returns `None` for any other encoding. They are detected from the byte-order mark, or
/// from the zero in every other byte of mostly ASCII text.
fn decode_wide(bytes: &[u8]) -> Option<String> {
    match bytes {
        [0xff, 0xfe, 0, 0, rest @ ..] => return Some(decode_utf32(rest, u32::from_le_bytes)),
        [0, 0, 0xfe, 0xff, rest @ ..] => return Some(decode_utf32(rest, u32::from_be_bytes)),
        [0xff, 0xfe, rest @ ..] => return Some(decode_utf16(rest, u16::from_le_bytes)),
        [0xfe, 0xff, rest @ ..] => return Some(decode_utf16(rest, u16::from_be_bytes)),
        _ => {}
    }
    let (pairs, _) = bytes.get(..DETECTION_BYTES).unwrap_or(bytes).as_chunks::<2>();
    let zeros = |index: usize| pairs.iter().filter(|pair| pair[index] == 0).count();
    match (zeros(0), zeros(1)) {
        _ if pairs.len() < MIN_DETECTION_CHARS => None,
        (0, low) if low * 4 > pairs.len() * 3 => Some(decode_utf16(bytes, u16::from_le_bytes)),
        (high, 0) if high * 4 > pairs.len() * 3 => Some(decode_utf16(bytes, u16::from_be_bytes)),
        _ => None,
    }
}

fn decode_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> String {
    let characters = char::decode_utf16(bytes.as_chunks().0.iter().map(|pair| unit(*pair)));
    characters.map(|character| character.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
}

fn decode_utf32(bytes: &[u8], unit: fn([u8; 4]) -> u32) -> String {
    let characters = bytes.as_chunks().0.iter().map(|four| char::from_u32(unit(*four)));
    characters.map(|character| character.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEAN: &str = "global_defs {\n    router_id grüße\n}\n";

    fn text(bytes: impl Into<Vec<u8>>) -> String {
        decode(bytes.into()).text
    }

    fn wide(mark: &[u8], unit: impl Fn(u16) -> [u8; 2]) -> Vec<u8> {
        mark.iter().copied().chain(CLEAN.encode_utf16().flat_map(unit)).collect()
    }

    #[test]
    fn a_password_is_the_same_in_each_form_that_editors_save() {
        let utf16 = "\u{feff} pä ss\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for form in [" pä ss".into(), " pä ss\n\n".into(), "\u{feff} pä ss\r\n".into(), utf16] {
            assert_eq!(decode_password(form).as_deref(), Some(" pä ss"));
        }
        for form in [&b""[..], b"\xef\xbb\xbf\r\n", b"\xff\xfe\n\0", b"p\xe4ss"] {
            assert_eq!(decode_password(form.to_vec()), None, "{form:?}");
        }
    }

    #[test]
    fn all_encodings_decode_to_the_same_text() {
        let utf32: Vec<u8> =
            "\u{feff}".chars().chain(CLEAN.chars()).flat_map(|c| u32::from(c).to_le_bytes()).collect();
        let forms = [
            CLEAN.into(),
            format!("\u{feff}{CLEAN}").into_bytes(),
            format!("{CLEAN}\u{1a}").into_bytes(),
            CLEAN.replace('\n', "\r").into_bytes(),
            wide(b"\xff\xfe", u16::to_le_bytes),
            wide(b"\xfe\xff", u16::to_be_bytes),
            wide(b"", u16::to_le_bytes),
            wide(b"", u16::to_be_bytes),
            utf32,
        ];
        for form in forms {
            assert_eq!(text(form.clone()), CLEAN, "{form:?}");
        }
    }

    #[test]
    fn a_carriage_return_ends_lines_only_where_no_line_feed_does() {
        for (bytes, want, lone) in [
            ("a\r\nb\r\n", "a\r\nb\r\n", None),
            ("a\r\r\nb", "a\r\r\nb", None),
            ("a\rb", "a\nb", None),
            ("# a\rb\nc", "# a\rb\nc", Some(3)),
            ("a\nb\r", "a\nb\r", None),
        ] {
            let decoded = decode(bytes.into());
            assert_eq!((decoded.text.as_str(), decoded.lone_return), (want, lone), "{bytes:?}");
        }
    }

    #[test]
    fn binary_data_is_not_mistaken_for_utf16() {
        for bytes in [&b""[..], b"\0\0\0\0", b"a\0", b"\xff", b"\xff\xfea", b"priority 1\x0050\n"] {
            let _ = decode(bytes.to_vec());
        }
        for short in ["\0", "\0\n", "\x003\0\n"] {
            assert_eq!(text(short), short);
        }
        assert_eq!(text(*b"priority 1\x0050\n"), "priority 1\0".to_owned() + "50\n");
    }
}
