//! Builds the line that describes an address, route or rule in a dump, in the style of `ip`.

use std::fmt::Display;

/// A line of words and `NAME VALUE` options, separated by spaces.
#[derive(Default)]
pub(super) struct IpLine {
    parts: Vec<String>,
}

impl IpLine {
    pub(super) fn push(&mut self, text: impl Into<String>) {
        self.parts.push(text.into());
    }

    pub(super) fn extend(&mut self, parts: impl IntoIterator<Item = String>) {
        self.parts.extend(parts);
    }

    /// Appends `NAME` if `is_set` is true.
    pub(super) fn flag(&mut self, name: &str, is_set: bool) {
        if is_set {
            self.push(name);
        }
    }

    /// Appends `NAME VALUE`.
    pub(super) fn field(&mut self, name: &str, value: impl Display) {
        self.push(format!("{name} {value}"));
    }

    /// Appends `NAME VALUE`, unless the value is `None`.
    pub(super) fn optional_field(&mut self, name: &str, value: Option<impl Display>) {
        if let Some(value) = value {
            self.field(name, value);
        }
    }

    pub(super) fn into_text(self) -> String {
        self.parts.join(" ")
    }
}
