//! The result of an operator command.

use serde::{Deserialize, Serialize};

/// The result of an operator command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The command succeeded, with this message.
    Done(String),
    /// The command was attempted and failed. The message describes the resulting state.
    Failed(String),
    /// The command was rejected, and nothing was changed.
    Refused {
        why: RefusalReason,
        /// The explanation for the operator.
        message: String,
        /// A suggested correction, if the command contained an unknown name.
        did_you_mean: Option<String>,
    },
}

/// Why a command was rejected without being attempted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalReason {
    /// The request is invalid.
    Malformed,
    /// The user lacks permission.
    NotPermitted,
    /// No instance, sync group, server or service has the given name.
    UnknownName,
    /// Another command is in progress.
    Busy,
    /// The process that would execute the command does not respond.
    Unavailable,
}

/// The JSON reply to a command that was attempted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub schema: u8,
    pub done: bool,
    pub message: String,
}

impl Outcome {
    /// Creates a rejection without a suggested name.
    pub fn refused(why: RefusalReason, message: impl Into<String>) -> Self {
        Self::Refused { why, message: message.into(), did_you_mean: None }
    }
}
