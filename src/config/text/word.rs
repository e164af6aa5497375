//! A word with its source position.

use std::ops::Deref;

use super::position::Position;
use super::slice::Text;

/// A word of the configuration and its position.
#[derive(Clone, Debug)]
pub(crate) struct Word {
    pub(crate) text: Text,
    pub(crate) position: Position,
}

impl Deref for Word {
    type Target = str;
    #[inline]
    fn deref(&self) -> &str {
        &self.text
    }
}
