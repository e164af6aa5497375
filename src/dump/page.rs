//! Lines at the depths by which readers of `keepalived.data` tell sections, objects, their fields and items apart.

use std::fmt::{Display, Write};

/// A text that grows by lines.
#[derive(Default)]
pub(super) struct Page(String);

impl Page {
    pub(super) fn into_text(self) -> String {
        self.0
    }

    /// `------< NAME >------`.
    pub(super) fn section(&mut self, name: &str) {
        self.line("", format_args!("------< {name} >------"));
    }

    /// A line that begins an object, or a field of the global definitions.
    pub(super) fn object(&mut self, kind: &str, name: impl Display) {
        self.line(" ", format_args!("{kind} = {name}"));
    }

    /// The same where there is a value.
    pub(super) fn objects<T: Display>(&mut self, kind: &str, value: &Option<T>) {
        value.iter().for_each(|value| self.object(kind, value));
    }

    /// A line of the global definitions that has another form.
    pub(super) fn remark(&mut self, text: impl Display) {
        self.line(" ", text);
    }

    /// The same where it holds.
    pub(super) fn remark_if(&mut self, holds: bool, text: &str) {
        if holds {
            self.remark(text);
        }
    }

    /// A field that has no value, or another form than `KEY = VALUE`.
    pub(super) fn note(&mut self, text: impl Display) {
        self.line("   ", text);
    }

    /// The same where it holds.
    pub(super) fn note_if(&mut self, holds: bool, text: &str) {
        if holds {
            self.note(text);
        }
    }

    pub(super) fn field(&mut self, key: &str, value: impl Display) {
        self.note(format_args!("{key} = {value}"));
    }

    /// The same where there is a value.
    pub(super) fn fields<T: Display>(&mut self, key: &str, value: &Option<T>) {
        value.iter().for_each(|value| self.field(key, value));
    }

    /// An item of the field before it.
    pub(super) fn item(&mut self, text: impl Display) {
        self.line("     ", text);
    }

    /// A field with its items, when there are any.
    pub(super) fn list<T: Display>(&mut self, heading: &str, items: impl IntoIterator<Item = T>) {
        let mut items = items.into_iter().peekable();
        if items.peek().is_some() {
            self.note(heading);
            items.for_each(|item| self.item(item));
        }
    }

    /// A section with its items, when there are any.
    pub(super) fn section_of<T: Display>(&mut self, name: &str, items: impl IntoIterator<Item = T>) {
        let mut items = items.into_iter().peekable();
        if items.peek().is_some() {
            self.section(name);
            items.for_each(|item| self.item(item));
        }
    }

    /// Nothing in a value can begin another line: names come from a file, and readers go by lines.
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
