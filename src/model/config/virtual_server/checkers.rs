//! A shared list of health checks, because hundreds of real servers may have identical ones.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Checker;

/// A copy-on-write list of health checks.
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
