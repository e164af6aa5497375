//! The framing of JSON replies, error responses, and the results of operator commands.

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};
use vrrpd_model::text::visible;
use vrrpd_plan::Plan;

use super::codes::ErrorCode;
use super::states::MoveState;

/// Version of the JSON schema.
pub(crate) const SCHEMA: u8 = 1;

/// Serializes a value as one line of JSON that is safe to print on a terminal.
pub fn json_line(value: &impl Serialize) -> String {
    // The API types always serialize.
    let line = serde_json::to_string(value).unwrap_or_default();
    if line.is_ascii() && !line.contains('\x7f') {
        return line + "\n";
    }
    // serde_json escapes only the C0 controls. Other characters occur only in strings, where an escape is equivalent.
    let mut escaped = String::with_capacity(line.len() + 1);
    for character in line.chars() {
        if matches!(visible(character.encode_utf8(&mut [0; 4])), Cow::Borrowed(_)) {
            escaped.push(character);
        } else {
            escaped.extend(character.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")));
        }
    }
    escaped + "\n"
}

/// The JSON body of an error response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorBody {
    /// Why the request failed.
    pub error: ApiError,
}

impl ErrorBody {
    pub(crate) fn new(code: ErrorCode, message: String, did_you_mean: Option<String>) -> Self {
        Self { error: ApiError { code, message, did_you_mean } }
    }

    pub(crate) fn vrrp_unresponsive() -> Self {
        Self::new(ErrorCode::WorkerSilent, "the VRRP process is not responding".to_owned(), None)
    }
}

/// An error returned by the HTTP API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiError {
    /// A stable error code for programs.
    pub code: ErrorCode,
    /// A description of the error, for the operator.
    pub message: String,
    /// A suggested correction, if the request contained an unknown name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub did_you_mean: Option<String>,
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        match &self.did_you_mean {
            Some(name) => write!(f, "; did you mean \"{name}\"?"),
            None => Ok(()),
        }
    }
}

/// The result of an operator command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The command succeeded, with this message.
    Done(String),
    /// The command was attempted and failed. The message describes the resulting state.
    Failed(String),
    /// The command has moved VIPs, or has consulted the client probes. `state` tells whether it has succeeded.
    Moved { state: MoveState, message: String },
    /// A reload or its preview has ended.
    Planned { done: bool, message: String, plan: Box<Plan> },
    /// The command was rejected, and nothing was changed.
    Refused {
        why: RefusalReason,
        message: String,
        /// A suggested correction, if the command contained an unknown name.
        did_you_mean: Option<String>,
    },
}

/// Why a command was rejected without being attempted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalReason {
    /// The request to the daemon is malformed.
    Malformed,
    /// The HTTP method of the request is not POST.
    WrongMethod,
    /// The user is not permitted to run this command.
    NotPermitted,
    /// No instance, sync group, server or service has the given name.
    UnknownName,
    /// The command was rejected because another operator command is in progress.
    Busy,
    /// The operator's command was rejected because the vrrpd process that executes it does not respond.
    Unavailable,
}

/// The JSON reply to an operator command that was executed, whether it succeeded or failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Version of the JSON schema.
    pub schema: u8,
    /// Whether the command succeeded.
    pub done: bool,
    /// The result of the command, or the state that a failed command has left.
    pub message: String,
    /// Whether a client probe has verified the move. Present only if `switchover` or `maintenance` has moved a VIP or
    /// examined the client probes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<MoveState>,
}

impl Report {
    pub(crate) fn new(done: bool, message: String) -> Self {
        Self { schema: SCHEMA, done, message, verification: None }
    }

    pub fn of_move(state: MoveState, message: String) -> Self {
        Self { schema: SCHEMA, done: !state.is_failure(), message, verification: Some(state) }
    }
}

impl Outcome {
    pub fn is_success(&self) -> bool {
        match self {
            Self::Done(_) => true,
            Self::Failed(_) | Self::Refused { .. } => false,
            Self::Moved { state, .. } => !state.is_failure(),
            Self::Planned { done, .. } => *done,
        }
    }

    /// Appends a line to the message of a command that was attempted.
    pub fn add_line(&mut self, line: &str) {
        if let Self::Done(message) | Self::Failed(message) | Self::Moved { message, .. } = self {
            *message = format!("{message}\n{line}");
        }
    }

    pub fn into_message(self) -> String {
        match self {
            Self::Done(message)
            | Self::Failed(message)
            | Self::Moved { message, .. }
            | Self::Planned { message, .. }
            | Self::Refused { message, .. } => message,
        }
    }

    /// Creates the outcome of a rejected command that has no "did you mean" suggestion.
    pub fn refused(why: RefusalReason, message: impl Into<String>) -> Self {
        Self::Refused { why, message: message.into(), did_you_mean: None }
    }
}
