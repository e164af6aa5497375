//! Adds context to I/O errors, whose own text names neither the operation nor its object.

use std::fmt::Display;
use std::io;

/// Adds the failed operation to the message of an I/O error.
pub(crate) trait Context<T> {
    /// Prefixes the error's message with "cannot `operation`". The error kind is preserved.
    fn context(self, operation: impl Display) -> io::Result<T>;
}

impl<T> Context<T> for io::Result<T> {
    fn context(self, operation: impl Display) -> io::Result<T> {
        self.map_err(|error| {
            io::Error::new(error.kind(), ContextError { operation: operation.to_string(), source: error })
        })
    }
}

/// An I/O error with the operation that failed. The source is kept so that callers can detect resource shortages.
#[derive(Debug, thiserror::Error)]
#[error("cannot {operation}: {source}")]
struct ContextError {
    operation: String,
    source: io::Error,
}
