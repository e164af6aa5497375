//! Duplicate detection for list entries and keywords.

use std::hash::Hash;

use rustc_hash::FxHashSet;

use crate::text::Position;

/// Largest set that is searched linearly. For few values that is faster and smaller than a hash set.
const FEW: usize = 16;

/// A set for detecting duplicate list entries, optimized for few values.
#[derive(Debug)]
pub(crate) enum SmallSet<T> {
    Few(Vec<T>),
    Many(FxHashSet<T>),
}

impl<T> Default for SmallSet<T> {
    fn default() -> Self {
        Self::Few(Vec::new())
    }
}

impl<T: Eq + Hash> SmallSet<T> {
    pub(crate) fn contains(&self, value: &T) -> bool {
        match self {
            Self::Few(values) => values.contains(value),
            Self::Many(values) => values.contains(value),
        }
    }

    /// Inserts a value. Returns whether it is new.
    pub(crate) fn insert(&mut self, value: T) -> bool {
        match self {
            Self::Few(values) if values.contains(&value) => false,
            Self::Few(values) if values.len() < FEW => {
                values.push(value);
                true
            }
            Self::Few(values) => {
                *self = Self::Many(std::mem::take(values).into_iter().chain([value]).collect());
                true
            }
            Self::Many(values) => values.insert(value),
        }
    }
}

/// The non-repeatable keywords seen so far in a block, with their positions.
#[derive(Debug, Default)]
pub(crate) struct Seen(Vec<(&'static str, Position)>);

impl Seen {
    pub(crate) fn new() -> Self {
        Self::default()
    }

    /// Returns the position of the keyword's first occurrence, recording `here` if this is the first.
    pub(crate) fn first(&mut self, keyword: &'static str, here: Position) -> Position {
        match self.0.iter().find(|(known, _)| *known == keyword) {
            Some((_, position)) => *position,
            None => {
                self.0.push((keyword, here));
                here
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_duplicates_among_few_and_many_values() {
        let mut once = SmallSet::default();
        for value in 0..4 * FEW {
            assert!(!once.contains(&value), "{value}");
            assert!(once.insert(value), "{value}");
        }
        for value in 0..4 * FEW {
            assert!(once.contains(&value), "{value}");
            assert!(!once.insert(value), "{value}");
        }
    }
}
