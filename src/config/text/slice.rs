//! Shared string slices, and the definition of whitespace.

use std::ops::{Deref, Range};
use std::rc::Rc;

/// A reference-counted slice of a string, which can be cloned without copying the text.
#[derive(Clone, Debug)]
pub(crate) struct Text {
    /// The string that this slice points into. It is not an `Rc<str>`, because creating one would copy the string.
    whole: Rc<String>,
    start: u32,
    end: u32,
}

impl Text {
    /// Returns the substring in `range`, which must be in bounds and lie on character boundaries.
    #[inline]
    pub(crate) fn slice(&self, range: Range<usize>) -> Self {
        let start = self.start + offset(range.start);
        Self { whole: Rc::clone(&self.whole), start, end: self.start + offset(range.end) }
    }

    /// Returns the byte offset of this substring in `file`, or `None` if it points into another string.
    pub(crate) fn start_in(&self, file: &Self) -> Option<u32> {
        Rc::ptr_eq(&file.whole, &self.whole).then_some(self.start)
    }
}

impl From<String> for Text {
    fn from(text: String) -> Self {
        Self { start: 0, end: offset(text.len()), whole: Rc::new(text) }
    }
}

impl Deref for Text {
    type Target = str;
    #[inline]
    fn deref(&self) -> &str {
        self.whole.get(self.start as usize..self.end as usize).unwrap_or_default()
    }
}

/// Converts a byte offset to `u32`. Files are limited to far less than 4 GiB, so it always fits.
pub(crate) fn offset(bytes: usize) -> u32 {
    u32::try_from(bytes).unwrap_or(u32::MAX)
}

/// Whether keepalived treats `c` as whitespace. A lone CR does not end a line, and a no-break space is part
/// of a word.
pub(crate) const fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\r' | '\x0b' | '\x0c' | '\n')
}
