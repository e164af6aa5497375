//! Where something stands.

use super::piece::offset;

/// A byte of a logical line; lines count in reading order, so places compare in the order of the input.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Position {
    /// Index into [`Lines`](super::Lines).
    pub(crate) line: u32,
    /// Byte offset in the line's text.
    pub(crate) offset: u32,
}

impl Position {
    /// The same line, `bytes` further on.
    pub(crate) fn plus(self, bytes: usize) -> Self {
        Self { line: self.line, offset: self.offset.saturating_add(offset(bytes)) }
    }
}
