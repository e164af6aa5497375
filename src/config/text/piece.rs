//! A piece of a text, which is never copied, and what is white space in it.

use std::ops::{Deref, Range};
use std::rc::Rc;

/// A piece of a text that is shared and never copied.
#[derive(Clone, Debug)]
pub(crate) struct Text {
    /// Not `Rc<str>`, which would be a copy of what was read.
    whole: Rc<String>,
    start: u32,
    end: u32,
}

impl Text {
    /// The part of `self` in `range`, which must lie on character boundaries inside it.
    #[inline]
    pub(crate) fn slice(&self, range: Range<usize>) -> Self {
        let start = self.start + offset(range.start);
        Self { whole: Rc::clone(&self.whole), start, end: self.start + offset(range.end) }
    }

    /// Its first byte in `file`, a whole file, if it is a piece of it.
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

/// Files are bounded far below 4 GiB, so an offset always fits.
pub(crate) fn offset(bytes: usize) -> u32 {
    u32::try_from(bytes).unwrap_or(u32::MAX)
}

/// White space as keepalived has it; a lone CR does not end a line, a no-break space belongs to a word.
pub(crate) const fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\r' | '\x0b' | '\x0c' | '\n')
}
