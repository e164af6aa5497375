//! Lossless storage of non-UTF-8 bytes in a `str`, so that names, paths and secrets in legacy encodings reach
//! the network, programs and the file system unchanged.
//!
//! Each such byte is mapped to a character in the private-use range U+10FF80 to U+10FFFF. If the input itself
//! contains one of these characters, its four bytes are mapped individually, so that every input round-trips.

use std::borrow::Cow;
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

/// Base of the private-use characters that stand for non-UTF-8 bytes: byte `b` (0x80 or more) becomes `BASE + b`.
const BASE: u32 = 0x10_ff00;
/// First UTF-8 byte of the private-use characters that stand for non-UTF-8 bytes in a string.
const MARK: u8 = 0xf4;

/// Maps a byte to a character. ASCII maps to itself, and other bytes to characters that [`bytes_of`] converts
/// back.
#[must_use]
pub fn character_of(byte: u8) -> char {
    if byte.is_ascii() {
        char::from(byte)
    } else {
        char::from_u32(BASE + u32::from(byte)).unwrap_or_default()
    }
}

/// Returns the raw byte that `character` represents, or `None` for an ordinary character.
#[must_use]
pub fn byte_of(character: char) -> Option<u8> {
    let byte = u32::from(character).checked_sub(BASE).and_then(|byte| u8::try_from(byte).ok());
    byte.filter(|byte| !byte.is_ascii())
}

/// Converts arbitrary bytes to a string without loss.
#[must_use]
pub fn text_of(bytes: Vec<u8>) -> String {
    let bytes = match String::from_utf8(bytes) {
        Ok(text) if !contains_raw_bytes(&text) => return text,
        Ok(text) => text.into_bytes(),
        Err(error) => error.into_bytes(),
    };
    let mut text = String::with_capacity(bytes.len() + bytes.len() / 4);
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            if byte_of(character).is_some() {
                text.extend(character.encode_utf8(&mut [0; 4]).bytes().map(character_of));
            } else {
                text.push(character);
            }
        }
        text.extend(chunk.invalid().iter().copied().map(character_of));
    }
    text
}

/// Converts a string to bytes, restoring any non-UTF-8 bytes that [`text_of`] has encoded in it.
#[must_use]
pub fn bytes_of(text: &str) -> Cow<'_, [u8]> {
    if !contains_raw_bytes(text) {
        return Cow::Borrowed(text.as_bytes());
    }
    let mut bytes = Vec::with_capacity(text.len());
    for character in text.chars() {
        match byte_of(character) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    Cow::Owned(bytes)
}

/// Converts a string to an `OsStr`, restoring any non-UTF-8 bytes that [`text_of`] has encoded in it.
#[must_use]
pub fn word_of(text: &str) -> Cow<'_, OsStr> {
    match bytes_of(text) {
        Cow::Borrowed(bytes) => Cow::Borrowed(OsStr::from_bytes(bytes)),
        Cow::Owned(bytes) => Cow::Owned(OsString::from_vec(bytes)),
    }
}

/// Converts a string to a path, restoring any non-UTF-8 bytes that [`text_of`] has encoded in it.
#[must_use]
pub fn path_of(text: &str) -> Cow<'_, Path> {
    match word_of(text) {
        Cow::Borrowed(word) => Cow::Borrowed(Path::new(word)),
        Cow::Owned(word) => Cow::Owned(PathBuf::from(word)),
    }
}

/// Replaces each raw byte in `text` with U+FFFD, for consumers that require real UTF-8.
#[must_use]
pub fn readable(text: &str) -> Cow<'_, str> {
    if !contains_raw_bytes(text) {
        return Cow::Borrowed(text);
    }
    let shown = |c| if byte_of(c).is_some() { char::REPLACEMENT_CHARACTER } else { c };
    Cow::Owned(text.chars().map(shown).collect())
}

/// Whether `text` contains a private-use character that stands for a non-UTF-8 byte. Fast if it contains none.
fn contains_raw_bytes(text: &str) -> bool {
    text.as_bytes().contains(&MARK) && text.chars().any(|character| byte_of(character).is_some())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn valid_utf8_is_unchanged() {
        for text in ["", "priority 100", "grüße 漢字 😀"] {
            assert_eq!(text_of(text.as_bytes().to_vec()), text);
            assert!(matches!(bytes_of(text), Cow::Borrowed(bytes) if bytes == text.as_bytes()));
        }
    }

    #[test]
    fn legacy_encodings_round_trip_and_display_as_replacement_characters() {
        let text = text_of(b"gr\xfc\xdfe".to_vec());
        assert_eq!(text.chars().count(), 5);
        assert_eq!(&*bytes_of(&text), b"gr\xfc\xdfe");
        assert_eq!(path_of(&text).as_os_str().as_bytes(), b"gr\xfc\xdfe");
        assert_eq!(readable(&text), "gr\u{fffd}\u{fffd}e");
    }

    proptest! {
        #[test]
        fn any_bytes_come_back(
            bytes in prop::collection::vec(prop_oneof![any::<u8>(), Just(0xf4), Just(0x8f), Just(0xbf)], 0..64)
        ) {
            let text = text_of(bytes.clone());
            prop_assert_eq!(&*bytes_of(&text), &bytes[..]);
        }
    }
}
