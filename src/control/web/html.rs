//! An HTML builder that escapes all dynamic text. Markup can only come from string literals.

use std::fmt::Display;

use vrrpd_model::text::visible;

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
        for character in visible(text).chars() {
            match character {
                '&' => self.0.push_str("&amp;"),
                '<' => self.0.push_str("&lt;"),
                '>' => self.0.push_str("&gt;"),
                '"' => self.0.push_str("&quot;"),
                '\'' => self.0.push_str("&#39;"),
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
