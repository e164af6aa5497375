//! The result of one run of a track script, as status output and the history show it.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

/// How one run of a script ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The command exited with this status; 0 is success.
    Exited(i32),
    /// The command was killed by this signal.
    Killed(i32),
    /// The command could not be started.
    NotStarted,
    /// The command is missing, or its user may not execute it. This is detected and logged when the
    /// configuration is read.
    Refused,
}

impl fmt::Display for Outcome {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited(status) => write!(out, "exited with status {status}"),
            Self::Killed(signal) => write!(out, "killed by signal {signal}"),
            Self::NotStarted => out.write_str("could not be started"),
            Self::Refused => out.write_str("is not allowed to run"),
        }
    }
}

/// The result of one run of a `vrrp_script`. It displays as "exited with status 1: connection refused".
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunResult {
    /// When the run ended or timed out.
    pub at: Instant,
    pub end: RunEnd,
    /// An excerpt of the standard error of a failed run, or why the script could not be started. It is one line,
    /// bounded and escaped.
    pub output: Option<Arc<str>>,
}

/// How a run of a `vrrp_script` ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunEnd {
    Exited(i32),
    /// The script was killed by this signal, which vrrpd did not send.
    Killed(i32),
    /// The script ran for longer than this timeout.
    TimedOut(Duration),
    NotStarted,
}

impl RunResult {
    pub fn is_success(&self) -> bool {
        self.end == RunEnd::Exited(0)
    }

    /// Returns the exit status, if the script exited by itself.
    pub fn exit_status(&self) -> Option<i32> {
        match self.end {
            RunEnd::Exited(status) => Some(status),
            RunEnd::Killed(_) | RunEnd::TimedOut(_) | RunEnd::NotStarted => None,
        }
    }
}

impl From<Outcome> for RunEnd {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Exited(status) => Self::Exited(status),
            Outcome::Killed(signal) => Self::Killed(signal),
            Outcome::NotStarted | Outcome::Refused => Self::NotStarted,
        }
    }
}

impl fmt::Display for RunEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited(status) => write!(f, "exited with status {status}"),
            Self::Killed(signal) => write!(f, "killed by signal {signal}"),
            Self::TimedOut(timeout) => write!(f, "timed out after {} s", timeout.as_secs_f64()),
            Self::NotStarted => f.write_str("could not be started"),
        }
    }
}

impl fmt::Display for RunResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.output {
            Some(output) => write!(f, "{}: {output}", self.end),
            None => self.end.fmt(f),
        }
    }
}
