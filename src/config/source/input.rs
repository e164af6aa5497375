//! An open file and the lines that the preprocessor takes from it.

use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use super::include::Strictness;
use crate::text::{Origin, Segment, Text, offset};

/// A file that is being read.
pub(super) struct OpenFile {
    /// Index of this configuration file among the files recorded in [`Lines`].
    pub(super) index: u16,
    pub(super) path: Arc<Path>,
    /// The directory of this configuration file as a string, which is substituted for `$_PWD`.
    pub(super) directory_text: Rc<str>,
    pub(super) text: Text,
    /// Byte offset of the next line in `text`.
    pub(super) position: usize,
    /// Number of the last line read, from 1.
    pub(super) number: u32,
    /// The `include_check` setting of the including file, which is restored when this file ends.
    pub(super) outer_strictness: Strictness,
}

/// A line that is being preprocessed.
#[derive(Clone)]
pub(super) struct Input {
    pub(super) text: Text,
    pub(super) origin: Origin,
    /// Byte offset of this text in its line of the configuration file. If `copied` is set, the text is an
    /// unchanged copy of the file from that offset on.
    pub(super) from: u32,
    pub(super) copied: bool,
}

impl Input {
    pub(super) fn skip(mut self, bytes: usize) -> Self {
        if bytes > 0 {
            self.from += if self.copied { offset(bytes) } else { 0 };
            self.text = self.text.slice(bytes..self.text.len());
        }
        self
    }

    /// Returns the source map entry for a configuration line in which no variable was substituted.
    pub(super) fn segment(&self) -> Segment {
        Segment { at: 0, from: self.from, copied: self.copied }
    }
}

impl OpenFile {
    pub(super) fn next_line(&mut self) -> Option<Input> {
        let rest = self.text.get(self.position..).filter(|rest| !rest.is_empty())?;
        let (start, length) = (offset(self.position), rest.find('\n').unwrap_or(rest.len()));
        let line = self.text.slice(self.position..self.position + length);
        self.position += length + 1;
        self.number = self.number.saturating_add(1);
        let origin = Origin { file: self.index, number: self.number, start };
        Some(Input { text: line, origin, from: 0, copied: true })
    }
}
