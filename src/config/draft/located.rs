//! A value and where it stands.

use crate::text::Position;

/// A value and where it stands.
#[derive(Clone, Debug, Default)]
pub(crate) struct Located<T> {
    pub(crate) value: T,
    pub(crate) place: Position,
}

impl<T> Located<T> {
    pub(crate) fn new(value: T, place: Position) -> Self {
        Self { value, place }
    }
}

/// The values of a list, without their places.
pub(super) fn values<T>(list: Vec<Located<T>>) -> Vec<T> {
    list.into_iter().map(|placed| placed.value).collect()
}
