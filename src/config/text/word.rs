//! A word of a line.

use std::ops::Deref;

use super::piece::Text;
use super::position::Position;

/// A word and where it begins.
#[derive(Clone, Debug)]
pub(in crate::config) struct Word {
    pub(in crate::config) text: Text,
    pub(in crate::config) place: Position,
}

impl Deref for Word {
    type Target = str;
    #[inline]
    fn deref(&self) -> &str {
        &self.text
    }
}
