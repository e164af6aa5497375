//! A failed run of a notify script, and the health problem that it amounts to.

use std::fmt::Display;

use vrrpd_model::config::Command;

use crate::health::{Code, ObjectKind, Problem};
use crate::track::RunResult;

/// A run of a notify script that did not exit with status 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScriptFailure {
    /// The script without its arguments, which may be secret.
    program: String,
    result: RunResult,
}

impl ScriptFailure {
    /// Returns `None` if the run of `command` has succeeded.
    pub fn of(command: &Command, result: RunResult) -> Option<Self> {
        (!result.is_success())
            .then(|| Self { program: command.argv.first().cloned().unwrap_or_default(), result })
    }

    /// Returns the problem of the object that the script belongs to.
    pub fn problem(&self, kind: ObjectKind, name: impl Display) -> Problem {
        let cause =
            self.result.describe().map(|end| format!("Notify script {} of {name} {end}", self.program));
        Problem::with_secrets(Code::NotifyFailed, kind, name, self.result.at, &cause)
    }
}
