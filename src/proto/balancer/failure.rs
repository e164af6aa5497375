//! Why a real server failed a health check probe.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::text::{Redacted, Secret};

/// Why a real server failed a probe, with the distinctions that keepalived's log lines, emails and dumps make.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CheckFailure {
    /// A `MISC_CHECK` script has failed. `output` is its standard error.
    Script { end: ScriptEnd, output: Option<Secret> },
    /// Any other check has failed. `smtp` is set only by an `SMTP_CHECK`.
    Network { reason: Redacted, smtp: Option<SmtpFault> },
}

impl CheckFailure {
    /// Describes the failure for the log and status output.
    pub fn reason(&self) -> Redacted {
        match self {
            Self::Script { end, output: Some(output) } => {
                Redacted::with_detail(end, &Redacted::from(output.clone()))
            }
            Self::Script { end, output: None } => end.to_string().into(),
            Self::Network { reason, .. } => reason.clone(),
        }
    }

    /// Returns what went wrong in the dialogue of an `SMTP_CHECK`.
    pub fn smtp_fault(&self) -> Option<SmtpFault> {
        match self {
            Self::Script { .. } => None,
            Self::Network { smtp, .. } => *smtp,
        }
    }
}

impl From<&str> for CheckFailure {
    fn from(reason: &str) -> Self {
        Self::Network { reason: reason.into(), smtp: None }
    }
}

impl From<ScriptEnd> for CheckFailure {
    fn from(end: ScriptEnd) -> Self {
        Self::Script { end, output: None }
    }
}

/// How a failed `MISC_CHECK` script ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptEnd {
    /// The script exited with this status.
    Exited(i32),
    /// This signal killed the script.
    Killed(i32),
    /// The script was still running after this timeout.
    TimedOut(Duration),
}

impl fmt::Display for ScriptEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited(status) => write!(f, "exited with status {status}"),
            Self::Killed(signal) => write!(f, "killed by signal {signal}"),
            Self::TimedOut(timeout) => write!(f, "no exit in {} s", timeout.as_secs_f64()),
        }
    }
}

/// A failure of an `SMTP_CHECK` that has its own phrase in keepalived's emails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SmtpFault {
    BadGreeting,
    BadHeloResponse,
    Closed,
    ReadTimeout,
}
