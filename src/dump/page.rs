//! A writer for keepalived's `.data` format, whose readers distinguish sections, objects, fields and items by
//! indentation.

use std::fmt::{Display, Write};

/// A `.data` file under construction.
#[derive(Default)]
pub(super) struct Page(String);

impl Page {
    pub(super) fn into_text(self) -> String {
        self.0
    }

    /// Writes the section heading `------< NAME >------`.
    pub(super) fn section(&mut self, name: &str) {
        self.line("", format_args!("------< {name} >------"));
    }

    /// Writes a top-level `KIND = NAME` line, which starts an entry such as an instance, or is a global
    /// setting.
    pub(super) fn object(&mut self, kind: &str, name: impl Display) {
        self.line(" ", format_args!("{kind} = {name}"));
    }

    /// Writes a top-level `KIND = VALUE` line, unless the value is `None`.
    pub(super) fn optional_object<T: Display>(&mut self, kind: &str, value: &Option<T>) {
        if let Some(value) = value {
            self.object(kind, value);
        }
    }

    /// Writes a top-level line of free-form text.
    pub(super) fn remark(&mut self, text: impl Display) {
        self.line(" ", text);
    }

    /// Writes a top-level line of free-form text if `condition` is true.
    pub(super) fn remark_if(&mut self, condition: bool, text: &str) {
        if condition {
            self.remark(text);
        }
    }

    /// Writes a line of free-form text, indented like a field of the current entry.
    pub(super) fn note(&mut self, text: impl Display) {
        self.line("   ", text);
    }

    /// Writes a line of free-form text, indented like a field of the current entry, if `condition` is true.
    pub(super) fn note_if(&mut self, condition: bool, text: &str) {
        if condition {
            self.note(text);
        }
    }

    pub(super) fn field(&mut self, key: &str, value: impl Display) {
        self.note(format_args!("{key} = {value}"));
    }

    /// Writes a `KEY = VALUE` field of the current entry, unless the value is `None`.
    pub(super) fn optional_field<T: Display>(&mut self, key: &str, value: &Option<T>) {
        if let Some(value) = value {
            self.field(key, value);
        }
    }

    /// Writes a list item below the preceding field.
    pub(super) fn item(&mut self, text: impl Display) {
        self.line("     ", text);
    }

    /// Writes a heading and its items, or nothing if there are no items.
    pub(super) fn list<T: Display>(&mut self, heading: &str, items: impl IntoIterator<Item = T>) {
        let mut items = items.into_iter().peekable();
        if items.peek().is_some() {
            self.note(heading);
            items.for_each(|item| self.item(item));
        }
    }

    /// Writes a section and its items, or nothing if there are no items.
    pub(super) fn section_of<T: Display>(&mut self, name: &str, items: impl IntoIterator<Item = T>) {
        self.section_with(name, items, Self::item);
    }

    /// Writes a section by calling `write` for each object, or nothing if there are no objects.
    pub(super) fn section_with<T>(
        &mut self,
        name: &str,
        objects: impl IntoIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T),
    ) {
        let mut objects = objects.into_iter().peekable();
        if objects.peek().is_some() {
            self.section(name);
            objects.for_each(|object| write(self, object));
        }
    }

    /// Writes one line. Newlines in `text` become spaces, so that a name from the configuration cannot forge
    /// another line.
    fn line(&mut self, indent: &str, text: impl Display) {
        let start = self.0.len();
        // Writing to a string cannot fail.
        let _ = write!(self.0, "{indent}{text}");
        if self.0[start..].contains('\n') {
            let flat = self.0.split_off(start).replace('\n', " ");
            self.0.push_str(&flat);
        }
        self.0.push('\n');
    }
}
