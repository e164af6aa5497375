//! An error that persists across retries, with the time at which it began.

use std::fmt;

use vrrpd_model::units::Instant;
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_sys::kernel;

/// The current error of an operation that is retried; empty while the operation succeeds.
#[derive(Debug, Default)]
pub(super) struct LastingError(Option<(Instant, String)>);

impl LastingError {
    /// Records a failed attempt. Returns whether its error differs from the previous one and should be logged.
    pub(super) fn record(&mut self, message: &str) -> bool {
        let (_, previous) = self.0.get_or_insert_with(|| (kernel::now(), String::new()));
        std::mem::replace(previous, message.to_owned()) != message
    }

    pub(super) fn clear(&mut self) {
        self.0 = None;
    }

    pub(super) fn is_set(&self) -> bool {
        self.0.is_some()
    }

    /// Returns the error as a health problem of the named object.
    pub(super) fn problem(&self, code: Code, kind: ObjectKind, name: impl fmt::Display) -> Option<Problem> {
        self.0.as_ref().map(|(since, message)| Problem::new(code, kind, name, *since, message))
    }
}
