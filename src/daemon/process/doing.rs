//! Errors that say what failed: the system's own words name neither the operation nor its object.

use std::fmt::Display;
use std::io;

/// Adds to an error what could not be done.
pub(in crate::daemon) trait Doing<T> {
    /// `what` goes behind "cannot". The kind of the error stays.
    fn doing(self, what: impl Display) -> io::Result<T>;
}

impl<T> Doing<T> for io::Result<T> {
    fn doing(self, what: impl Display) -> io::Result<T> {
        self.map_err(|error| {
            io::Error::new(error.kind(), Failed { operation: what.to_string(), source: error })
        })
    }
}

/// Keeps the system's error as its source, so that a resource shortage can still be recognized.
#[derive(Debug, thiserror::Error)]
#[error("cannot {operation}: {source}")]
struct Failed {
    operation: String,
    source: io::Error,
}
