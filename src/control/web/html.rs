//! An HTML builder that escapes all dynamic text. Markup can only come from string literals.

use std::fmt::Display;

/// An HTML document under construction.
#[derive(Debug, Default)]
pub(super) struct Html(String);

impl Html {
    /// Appends HTML markup without escaping. The `'static` bound keeps runtime data out of it.
    pub(super) fn markup(&mut self, markup: &'static str) {
        self.0.push_str(markup);
    }

    /// Appends untrusted text, escaping markup and invisible characters.
    pub(super) fn text(&mut self, text: &str) {
        for character in text.chars() {
            match character {
                '&' => self.0.push_str("&amp;"),
                '<' => self.0.push_str("&lt;"),
                '>' => self.0.push_str("&gt;"),
                '"' => self.0.push_str("&quot;"),
                '\'' => self.0.push_str("&#39;"),
                character if is_invisible(character) => self.0.extend(character.escape_default()),
                character => self.0.push(character),
            }
        }
    }

    /// Appends escaped text between the tags `begin` and `end`.
    pub(super) fn element(&mut self, begin: &'static str, text: impl Display, end: &'static str) {
        self.markup(begin);
        self.text(&text.to_string());
        self.markup(end);
    }

    pub(super) fn into_string(self) -> String {
        self.0
    }
}

/// Whether a character is a control character or a bidirectional override.
fn is_invisible(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}
