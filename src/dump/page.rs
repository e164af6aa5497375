//! A writer for keepalived's `.data` format, whose readers distinguish sections, objects, fields and items by
//! indentation.

use std::fmt::{Display, Write};

use vrrpd_model::config::Command;
use vrrpd_proto::engine::Snapshot;

use super::scripts::Scripts;

/// A `.data` dump file under construction, with the daemon state that it describes.
pub(super) struct Page<'s> {
    text: String,
    snapshot: &'s Snapshot,
    scripts: Scripts,
}

impl<'s> Page<'s> {
    pub(super) fn new(snapshot: &'s Snapshot) -> Self {
        Self { text: String::new(), snapshot, scripts: Scripts::new(&snapshot.model) }
    }

    pub(super) fn snapshot(&self) -> &'s Snapshot {
        self.snapshot
    }

    pub(super) fn scripts(&mut self) -> &mut Scripts {
        &mut self.scripts
    }

    pub(super) fn into_text(self) -> String {
        self.text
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

    /// Writes a top-level line of free-form text to the dump.
    pub(super) fn top_level(&mut self, text: impl Display) {
        self.line(" ", text);
    }

    /// Writes a top-level line of free-form text to the dump if `condition` is true.
    pub(super) fn top_level_if(&mut self, condition: bool, text: &str) {
        if condition {
            self.top_level(text);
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

    /// Writes a field with the command line and account of a script, unless the script is absent or disabled.
    pub(super) fn script_field(&mut self, key: &str, script: Option<&Command>) {
        let command = script.and_then(|script| self.scripts.command(script));
        self.optional_field(key, &command);
    }

    /// Writes a list item to the dump, indented below the preceding field.
    pub(super) fn item(&mut self, text: impl Display) {
        self.line("     ", text);
    }

    /// Writes a heading and its list items to the dump, or nothing if there are no items.
    pub(super) fn list<T: Display>(&mut self, heading: &str, items: impl IntoIterator<Item = T>) {
        let mut items = items.into_iter().peekable();
        if items.peek().is_some() {
            self.note(heading);
            items.for_each(|item| self.item(item));
        }
    }

    /// Writes a section of a dump by calling `write` for each object, or nothing if there are no objects.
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

    /// Writes one line of a dump. Newlines in `text` become spaces, so that a name from the configuration cannot forge
    /// another line.
    fn line(&mut self, indent: &str, text: impl Display) {
        let start = self.text.len();
        // Writing to a string cannot fail.
        let _ = write!(self.text, "{indent}{text}");
        if self.text[start..].contains('\n') {
            let flat = self.text.split_off(start).replace('\n', " ");
            self.text.push_str(&flat);
        }
        self.text.push('\n');
    }
}
