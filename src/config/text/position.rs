//! Positions in the preprocessed configuration.

use super::slice::offset;

/// A byte in a logical line. Lines are numbered in reading order, so positions compare in input order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Position {
    /// Index of the logical configuration line in [`Lines`](super::Lines).
    pub(crate) line: u32,
    /// Byte offset within the logical configuration line.
    pub(crate) offset: u32,
}

impl Position {
    /// Returns the position `bytes` further along the same line.
    pub(crate) fn plus(self, bytes: usize) -> Self {
        Self { line: self.line, offset: self.offset.saturating_add(offset(bytes)) }
    }
}
