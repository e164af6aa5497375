//! Quotes the words of commands that messages suggest, so that they can be pasted into a POSIX shell.

use std::borrow::Cow;

use super::visible;

/// Quotes one word if it needs that. Returns `None` if it cannot be printed unchanged.
pub fn quote(word: &str) -> Option<Cow<'_, str>> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-./:=".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        return Some(word.into());
    }
    (visible(word) == word).then(|| format!("'{}'", word.replace('\'', r"'\''")).into())
}

/// Quotes the name of an instance, group or service for a suggested command, or returns the placeholder `NAME`.
pub fn name_argument(name: &str) -> Cow<'_, str> {
    quote(name).unwrap_or("NAME".into())
}
