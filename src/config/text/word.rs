//! A word with its source position.

use std::ops::Deref;

use super::piece::Text;
use super::position::Position;

/// A word of the configuration and its position.
#[derive(Clone, Debug)]
pub(crate) struct Word {
    pub(crate) text: Text,
    pub(crate) place: Position,
}

impl Deref for Word {
    type Target = str;
    #[inline]
    fn deref(&self) -> &str {
        &self.text
    }
}
