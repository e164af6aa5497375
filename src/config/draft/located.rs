//! A value paired with its source position.

use crate::text::Position;

/// A value and its position in the configuration.
#[derive(Clone, Debug, Default)]
pub(crate) struct Located<T> {
    pub(crate) value: T,
    pub(crate) position: Position,
}

impl<T> Located<T> {
    pub(crate) fn new(value: T, position: Position) -> Self {
        Self { value, position }
    }
}

/// Strips the positions from a list of values.
pub(crate) fn values<T>(list: Vec<Located<T>>) -> Vec<T> {
    list.into_iter().map(|placed| placed.value).collect()
}
