//! The checkers of a real server. Hundreds of real servers may have the same ones, which are there once.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Checker;

/// A list that copies share until one of them is changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkers(Arc<Vec<Checker>>);

impl Deref for Checkers {
    type Target = Vec<Checker>;

    fn deref(&self) -> &Vec<Checker> {
        &self.0
    }
}

impl DerefMut for Checkers {
    fn deref_mut(&mut self) -> &mut Vec<Checker> {
        Arc::make_mut(&mut self.0)
    }
}

impl<'c> IntoIterator for &'c Checkers {
    type Item = &'c Checker;
    type IntoIter = std::slice::Iter<'c, Checker>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.iter()
    }
}
