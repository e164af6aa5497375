//! Bytes that are not UTF-8, in a `str`: names, paths and secrets of files in older encodings reach the wire, programs
//! and the file system as they were written.
//!
//! Each such byte stands as one character of the private range U+10FF80 to U+10FFFF. Where a text has one of these
//! characters itself, its four bytes are taken one by one, so that every text gives back exactly the bytes it was made of.

use std::borrow::Cow;
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

/// The character for byte 0; those for 0x80 and above are in use.
const BASE: u32 = 0x10_ff00;
/// First byte of each of these characters in UTF-8.
const MARK: u8 = 0xf4;

/// The character for a byte: itself in ASCII, else one that [`bytes_of`] makes that byte again.
#[must_use]
pub fn character_of(byte: u8) -> char {
    if byte.is_ascii() {
        char::from(byte)
    } else {
        char::from_u32(BASE + u32::from(byte)).unwrap_or_default()
    }
}

/// The byte that a character stands for; `None` for one that stands for itself.
#[must_use]
pub fn byte_of(character: char) -> Option<u8> {
    let byte = u32::from(character).checked_sub(BASE).and_then(|byte| u8::try_from(byte).ok());
    byte.filter(|byte| !byte.is_ascii())
}

/// Any bytes as a text.
#[must_use]
pub fn text_of(bytes: Vec<u8>) -> String {
    let bytes = match String::from_utf8(bytes) {
        Ok(text) if !holds_bytes(&text) => return text,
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

/// The bytes that a text was made of.
#[must_use]
pub fn bytes_of(text: &str) -> Cow<'_, [u8]> {
    if !holds_bytes(text) {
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

/// A word for a program.
#[must_use]
pub fn word_of(text: &str) -> Cow<'_, OsStr> {
    match bytes_of(text) {
        Cow::Borrowed(bytes) => Cow::Borrowed(OsStr::from_bytes(bytes)),
        Cow::Owned(bytes) => Cow::Owned(OsString::from_vec(bytes)),
    }
}

/// A path that a text names.
#[must_use]
pub fn path_of(text: &str) -> Cow<'_, Path> {
    match word_of(text) {
        Cow::Borrowed(word) => Cow::Borrowed(Path::new(word)),
        Cow::Owned(word) => Cow::Owned(PathBuf::from(word)),
    }
}

/// The text where only UTF-8 is understood: U+FFFD for each byte that is none.
#[must_use]
pub fn readable(text: &str) -> Cow<'_, str> {
    if !holds_bytes(text) {
        return Cow::Borrowed(text);
    }
    let shown = |c| if byte_of(c).is_some() { char::REPLACEMENT_CHARACTER } else { c };
    Cow::Owned(text.chars().map(shown).collect())
}

/// Whether a text has any of these characters; most have none, and the look is quick.
fn holds_bytes(text: &str) -> bool {
    text.as_bytes().contains(&MARK) && text.chars().any(|character| byte_of(character).is_some())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn what_is_utf8_stays_as_it_is() {
        for text in ["", "priority 100", "grüße 漢字 😀"] {
            assert_eq!(text_of(text.as_bytes().to_vec()), text);
            assert!(matches!(bytes_of(text), Cow::Borrowed(bytes) if bytes == text.as_bytes()));
        }
    }

    #[test]
    fn older_encodings_keep_their_bytes_and_are_shown_with_a_mark() {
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
