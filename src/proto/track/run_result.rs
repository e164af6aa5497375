//! The result of one run of a track script or of its probes, as status output and the history show it.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;

use super::FailureKind;

/// How one run of a script ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The command exited with this status; 0 is success.
    Exited(i32),
    /// The command was killed by this signal.
    Killed(i32),
    /// The command could not be started.
    NotStarted,
    /// The command or its interpreter is missing, or its user may not execute it.
    Refused,
    /// A track script has no `#!` line, and the shell could not run one of its commands.
    CommandNotFound,
}

impl fmt::Display for Outcome {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited(status) => write!(out, "exited with status {status}"),
            Self::Killed(signal) => write!(out, "killed by signal {signal}"),
            Self::NotStarted => out.write_str("could not be started"),
            Self::CommandNotFound => {
                out.write_str("has no `#!` line, and /bin/sh cannot run one of its commands")
            }
            Self::Refused => out.write_str("could not be executed"),
        }
    }
}

/// The result of one run of a `vrrp_script`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunResult {
    /// When the run ended or timed out.
    pub at: Instant,
    pub end: RunEnd,
    /// An excerpt of the standard error of a failed run, or why the script could not be started or a probe has failed.
    /// It is one line, bounded and escaped.
    pub output: Option<Redacted>,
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
    ProbesPassed,
    /// A probe has failed. The output is the cause.
    ProbeFailed,
    /// Like [`Self::ProbeFailed`], for a probe whose connection was refused.
    ProbeRefused,
    /// The checker process has not reported a result of the probes in time.
    NotRun,
    /// Like [`Self::ProbeFailed`], for a probe that got no answer in time.
    ProbeTimedOut,
}

impl RunResult {
    /// Creates the result of a check's probes, which have passed unless there is a `failure`.
    pub fn of_probes(at: Instant, failure: Option<Redacted>) -> Self {
        let end = if failure.is_some() { RunEnd::ProbeFailed } else { RunEnd::ProbesPassed };
        Self { at, end, output: failure }
    }

    /// Creates the result of a check of which a probe has failed in the way `kind`.
    pub fn of_failure(at: Instant, kind: FailureKind, cause: Redacted) -> Self {
        let end = match kind {
            FailureKind::Refused => RunEnd::ProbeRefused,
            _ if kind.is_timeout() => RunEnd::ProbeTimedOut,
            _ => RunEnd::ProbeFailed,
        };
        Self { at, end, output: Some(cause) }
    }

    /// Whether the service may only be slow, because no answer or no result has arrived in time.
    pub fn is_late(&self) -> bool {
        matches!(self.end, RunEnd::ProbeTimedOut | RunEnd::NotRun)
    }

    pub fn is_success(&self) -> bool {
        matches!(self.end, RunEnd::Exited(0) | RunEnd::ProbesPassed)
    }

    /// Returns the exit status, if the script exited by itself.
    pub fn exit_status(&self) -> Option<i32> {
        if let RunEnd::Exited(status) = self.end { Some(status) } else { None }
    }

    /// Returns how the run ended, and the output that adds to that. The cause of a failed probe is complete by itself.
    pub fn parts(&self) -> (Redacted, Option<&Redacted>) {
        match (self.end, &self.output) {
            (RunEnd::ProbeFailed | RunEnd::ProbeRefused | RunEnd::ProbeTimedOut, Some(cause)) => {
                (cause.clone(), None)
            }
            (end, output) => (end.to_string().into(), output.as_ref()),
        }
    }

    /// Describes the run, for example as "exited with status 1: connection refused".
    pub fn describe(&self) -> Redacted {
        match self.parts() {
            (end, Some(output)) => Redacted::with_detail(end, output),
            (end, None) => end,
        }
    }
}

impl From<Outcome> for RunEnd {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Exited(status) => Self::Exited(status),
            Outcome::Killed(signal) => Self::Killed(signal),
            Outcome::NotStarted | Outcome::Refused | Outcome::CommandNotFound => Self::NotStarted,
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
            Self::ProbesPassed => f.write_str("succeeded"),
            Self::ProbeFailed | Self::ProbeRefused | Self::ProbeTimedOut => f.write_str("failed"),
            Self::NotRun => f.write_str("not run"),
        }
    }
}
