//! Why a run of probes failed, as one line for the log and `vrrpd why`.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::Probe;
use vrrpd_model::text::visible_within;

use crate::checker::deadline::Deadline;
use crate::checker::error::ProbeError;
use crate::checker::http::TextSearch;
use crate::checker::tls::TlsError;

/// A failed probe and the cause, such as `http://127.0.0.1:8080/health returned 503`. The text is escaped.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct ProbeFailure {
    text: String,
    is_shortage: bool,
}

impl ProbeFailure {
    /// Maximum length of the text in bytes.
    pub const MAX_LEN: usize = 400;
    /// Maximum length of the probe's name within the text, so that a long URL leaves room for the cause.
    const MAX_NAME: usize = 150;

    pub(super) fn new(probe: &Probe, cause: &Cause) -> Self {
        let name = visible_within(&probe.to_string(), Self::MAX_NAME);
        let text = match cause {
            Cause::Status(_) | Cause::TextMissing { .. } => format!("{name} {cause}"),
            _ => format!("{name} failed: {cause}"),
        };
        Self { text: visible_within(&text, Self::MAX_LEN - "...".len()), is_shortage: cause.is_shortage() }
    }

    /// Whether this host lacked the file descriptors, memory or threads to run the probe. Such a failure reveals
    /// nothing about the server.
    pub fn is_shortage(&self) -> bool {
        self.is_shortage
    }
}

/// Why one probe failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::checker) enum Cause {
    /// The HTTP status is not an accepted one.
    Status(u16),
    /// The HTTP body lacks the `contains` text. `is_truncated` means that the search ended at its size limit.
    TextMissing { status: u16, is_truncated: bool },
    /// The deadline has passed while the probe waited for `missing`.
    Timeout { missing: &'static str, after: Duration },
    /// A network, protocol or local error.
    Error(ProbeError),
    /// All addresses of the probe failed, with different causes.
    PerAddress(Vec<(IpAddr, Cause)>),
}

impl Cause {
    pub(super) fn timeout(missing: &'static str, deadline: Deadline) -> Self {
        Self::Timeout { missing, after: deadline.timeout() }
    }

    fn is_shortage(&self) -> bool {
        match self {
            Self::Error(error) => matches!(error, ProbeError::Shortage(_)),
            // The address that could not be tried might have answered.
            Self::PerAddress(failures) => failures.iter().any(|(_, cause)| cause.is_shortage()),
            Self::Status(_) | Self::TextMissing { .. } | Self::Timeout { .. } => false,
        }
    }

    /// Combines the failures of all addresses of a probe.
    pub(super) fn of_all(mut failures: Vec<(IpAddr, Self)>) -> Self {
        // The order in which the attempts end varies between runs.
        failures.sort_by_key(|(address, _)| *address);
        match failures.as_slice() {
            [(_, first), rest @ ..] if rest.iter().all(|(_, cause)| cause == first) => first.clone(),
            _ => Self::PerAddress(failures),
        }
    }
}

impl From<ProbeError> for Cause {
    fn from(error: ProbeError) -> Self {
        Self::Error(error)
    }
}

impl From<TlsError> for Cause {
    fn from(error: TlsError) -> Self {
        Self::Error(error.into())
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(status) => write!(f, "returned {status}"),
            Self::TextMissing { status, is_truncated: false } => {
                write!(f, "returned {status}, but the body does not contain the expected text")
            }
            Self::TextMissing { status, is_truncated: true } => {
                let limit = TextSearch::LIMIT / 1024;
                write!(f, "returned {status}, but the first {limit} KiB do not contain the expected text")
            }
            Self::Timeout { missing, after } => {
                write!(f, "timed out (no {missing} in {} s)", after.as_secs_f64())
            }
            Self::Error(error) => error.fmt(f),
            Self::PerAddress(failures) => {
                let causes: Vec<String> =
                    failures.iter().map(|(address, cause)| format!("{address}: {cause}")).collect();
                f.write_str(&causes.join("; "))
            }
        }
    }
}
