//! Messages between the checker process and a check client. The client parses replies from the network, so the checker
//! process trusts nothing that it sends.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::{Probe, Scheduling, TlsClient};
use vrrpd_model::text::{Redacted, visible_within};
use vrrpd_proto::balancer::{CheckFailure, Outcome, ServerProbe, SmtpFault};
use vrrpd_proto::track::{ClientFailure, FailureKind, Flow};
use vrrpd_sys::checker::{CheckNeeds, Closing, ProbeFailure, TestAddresses, TlsFiles, Vips};

use crate::daemon::process::confinement::Confinement;

/// Maximum number of results in one message.
pub(crate) const MAX_RESULTS_PER_MESSAGE: usize = 256;
/// Maximum length in bytes of a text from a check client.
pub(crate) const MAX_REASON_LEN: usize = 1024;

/// What a check client applies to itself before it opens its first socket.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Setup {
    pub(crate) confinement: Confinement,
    pub(crate) needs: CheckNeeds,
    pub(crate) scheduling: Scheduling,
}

/// Identifies one run of a health check. An ID is never reused, so a late result cannot be mistaken for a later run's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct RunId(u64);

impl RunId {
    /// Advances this counter, and returns the new ID.
    pub(crate) fn advance(&mut self) -> Self {
        self.0 += 1;
        *self
    }
}

/// What one run does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Job {
    /// One probe of a real server.
    RealServer(Arc<ServerProbe>),
    /// The probes of a `vrrp_script`, with their common timeout.
    Script(Arc<[Probe]>, Duration, Closing),
    /// The `client_probe` lines of an instance, with their common timeout. An own test has other destinations.
    Client(Arc<[Probe]>, Duration, Closing, Option<TestAddresses>),
}

/// The result of one run. Unlike [`Outcome`], it cannot set a weight.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum RunOutcome {
    Passed,
    Failed(Redacted, Option<SmtpFault>),
    /// A probe of a [`Job::Script`] has failed.
    ProbeFailed(FailureKind, Redacted),
    /// A local error prevented the run, so the state of the server is unknown.
    Unknown(String),
    /// The result of a [`Job::Client`].
    Client {
        failure: Option<ClientFailure>,
        flows: Vec<Flow>,
    },
}

impl RunOutcome {
    /// Escapes the reason, and truncates it to the length that the consumer of `job`'s results accepts.
    pub(crate) fn sanitized(self, job: &Job) -> Self {
        let limit = match job {
            Job::RealServer(_) => MAX_REASON_LEN,
            Job::Script(..) | Job::Client(..) => ProbeFailure::MAX_LEN,
        };
        let sanitize = |reason: &str| visible_within(reason, limit - "...".len());
        match self {
            Self::Passed => Self::Passed,
            Self::Failed(reason, smtp) => Self::Failed(reason.map(sanitize), smtp),
            Self::ProbeFailed(kind, reason) => Self::ProbeFailed(kind, reason.map(sanitize)),
            Self::Unknown(reason) => Self::Unknown(sanitize(&reason)),
            Self::Client { failure, mut flows } => {
                flows.truncate(Flow::MAX_PER_RUN);
                let failure = failure.map(|mut failure| {
                    failure.paths.truncate(Flow::MAX_PER_RUN);
                    ClientFailure { text: failure.text.map(sanitize), ..failure }
                });
                Self::Client { failure, flows }
            }
        }
    }
}

impl From<Outcome> for RunOutcome {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Passed { .. } | Outcome::CommandNotFound => Self::Passed,
            Outcome::Failed(failure) => Self::Failed(failure.reason(), failure.smtp_fault()),
            Outcome::Unknown(reason) => Self::Unknown(reason),
        }
    }
}

impl From<RunOutcome> for Outcome {
    fn from(outcome: RunOutcome) -> Self {
        match outcome {
            RunOutcome::Passed => Self::Passed { weight: None },
            RunOutcome::Failed(reason, smtp) => Self::Failed(CheckFailure::Network { reason, smtp }),
            RunOutcome::Unknown(reason) => Self::Unknown(reason),
            RunOutcome::ProbeFailed(..) | RunOutcome::Client { .. } => {
                Self::Unknown("the check client has sent an invalid result".to_owned())
            }
        }
    }
}

/// A run that has ended.
pub(crate) type RunReport = (RunId, RunOutcome);

/// A change to the set of runs in progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum RunRequest {
    Start(RunId, Job),
    Cancel(RunId),
}

/// A message from the checker process to a check client.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ToCheckClient {
    /// Sets the `SSL` block and the VIPs for the following runs, which load their TLS files again.
    Configure(TlsClient, Vips),
    Runs(Vec<RunRequest>),
    /// The response to [`FromCheckClient::ReadTlsFiles`].
    TlsFiles(TlsClient, TlsFiles),
}

/// A message from a check client to the checker process.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum FromCheckClient {
    /// The runs that have ended. An empty list is a heartbeat; the first one means that the client is ready.
    Reports(Vec<RunReport>),
    /// Requests the contents of these files, which the client may not be allowed to open.
    ReadTlsFiles(TlsClient),
    /// The client could not drop its privileges, for this reason, and exits.
    CannotStart(String),
}
