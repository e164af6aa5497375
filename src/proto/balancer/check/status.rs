//! Health check results for status output. Unprivileged users can read them, so command lines and URL queries
//! are left out.

use std::ffi::OsStr;
use std::net::SocketAddr;
use std::path::Path;

use serde::{Deserialize, Serialize};
use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;

use super::Check;
use crate::balancer::check_plan::{Subject, Timing};
use crate::balancer::{Outcome, ProbeKind, ServerProbe, Target};

/// Maximum length of a failure reason in characters. OpenSSL's messages can be long.
const MAX_REASON_CHARS: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckStatus {
    /// The configuration keyword of the health check type, such as `TCP_CHECK`.
    pub keyword: String,
    /// What the health check tests: `10.0.0.5:80`, `/health` or the name of a script.
    pub target: String,
    /// Whether the health check allows the real server to get traffic.
    pub is_up: bool,
    /// The health check has never succeeded, and its failures are ignored until it does.
    pub is_unproven: bool,
    /// The latest result of the health check; `None` until its first probe has completed.
    pub last: Option<LastResult>,
}

/// The latest result of a health check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastResult {
    /// When the probe completed; `None` for `FILE_CHECK` and `BFD_CHECK`, which send no probes.
    pub at: Option<Instant>,
    /// Whether the health check passed; `None` if a local error prevented the probe.
    pub passed: Option<bool>,
    /// Why the health check failed; empty after a success.
    pub reason: Redacted,
}

/// The state and the timing settings of a health check, for dump files.
#[derive(Clone, Debug)]
pub struct CheckSnapshot {
    /// The health check has passed, or is assumed to pass until its first result.
    pub is_up: bool,
    /// The health check has had at least one result.
    pub has_run: bool,
    /// The amount that the health check adds to the real server's weight.
    pub weight_adjustment: i64,
    pub timing: Timing,
    /// Number of consecutive failed probes.
    pub failures: u32,
    /// Index of the URL that has failed in an `HTTP_GET` or `SSL_GET` check.
    pub failed_url: Option<usize>,
    /// The endpoint that the health check probes. It is unused by `MISC_CHECK`, and `None` for `FILE_CHECK`
    /// and `BFD_CHECK`.
    pub target: Option<Target>,
    /// The start time and result of the last run of a `MISC_CHECK`.
    pub last_run: Option<(Instant, Outcome)>,
}

impl CheckStatus {
    /// A one-line summary, such as `TCP_CHECK 10.0.0.5:80: connection refused`.
    pub(in crate::balancer) fn summary(&self) -> Redacted {
        let name = format!("{} {}", self.keyword, self.target);
        let result = match &self.last {
            None => "not checked yet",
            Some(LastResult { passed: Some(true), .. }) if !self.is_up => {
                "passed, but further probes must pass too"
            }
            Some(LastResult { passed: Some(true), reason, .. }) if reason.is_empty() => "passed",
            Some(last) => return Redacted::with_detail(name, &last.reason),
        };
        format!("{name}: {result}").into()
    }
}

impl Check {
    /// Returns the status of the health check without command lines and URL queries, which may contain
    /// passwords.
    pub(in crate::balancer) fn status(&self) -> CheckStatus {
        let unprobed = |reason_if_down: &str| {
            let reason = if self.is_up { "" } else { reason_if_down }.into();
            self.has_result.then_some(LastResult { at: None, passed: Some(self.is_up), reason })
        };
        let (keyword, target, last) = match &self.plan.subject {
            Subject::File { path, .. } => {
                ("FILE_CHECK", path.clone(), unprobed("the file's value marks the real server as down"))
            }
            Subject::Session(name) => ("BFD_CHECK", name.clone(), unprobed("the session is down")),
            Subject::Probes { probes, .. } => {
                // A check with several URLs shows the URL that was probed last.
                let step = self.last.as_ref().map_or(0, |last| last.step);
                let probe = probes.get(step).unwrap_or(&probes.first);
                let last = self.last.as_ref().map(|last| LastResult {
                    at: Some(last.ended),
                    passed: match last.outcome {
                        Outcome::Passed { .. } | Outcome::CommandNotFound => Some(true),
                        Outcome::Failed(_) => Some(false),
                        Outcome::Unknown(_) => None,
                    },
                    reason: reason(probe, &last.outcome),
                });
                (keyword(&probe.kind), target(probe), last)
            }
        };
        let Self { is_up, is_unproven, .. } = *self;
        CheckStatus { keyword: keyword.to_owned(), target, is_up, is_unproven, last }
    }

    /// Returns the state of the health check for dump files. `configured` is the weight of its real server.
    pub(in crate::balancer) fn snapshot(&self, configured: u32) -> CheckSnapshot {
        let last_run = self.last.as_ref().filter(|_| self.is_misc_check());
        CheckSnapshot {
            is_up: self.is_up,
            has_run: self.has_result,
            weight_adjustment: self.weight_adjustment(configured),
            timing: self.plan.timing,
            failures: self.failures,
            failed_url: (self.failures > 0).then_some(self.step),
            target: self.plan.first_probe().map(|probe| probe.target.clone()),
            last_run: last_run.map(|record| (record.started, record.outcome.clone())),
        }
    }
}

fn reason(probe: &ServerProbe, outcome: &Outcome) -> Redacted {
    match (outcome, &probe.kind) {
        (Outcome::Passed { .. } | Outcome::CommandNotFound, _) => Redacted::default(),
        // The error can name the user or group, which are the first arguments of an unquoted command.
        (Outcome::Unknown(_), ProbeKind::Misc { .. }) => {
            "the script cannot be run; see the log for the reason".into()
        }
        (Outcome::Failed(why), _) => why.reason().map(shortened),
        (Outcome::Unknown(why), _) => shortened(why).into(),
    }
}

fn shortened(reason: &str) -> String {
    match reason.char_indices().nth(MAX_REASON_CHARS) {
        Some((end, _)) => format!("{}...", &reason[..end]),
        None => reason.to_owned(),
    }
}

pub(super) fn keyword(kind: &ProbeKind) -> &'static str {
    match kind {
        ProbeKind::Tcp => "TCP_CHECK",
        ProbeKind::Ping => "PING_CHECK",
        ProbeKind::Udp { .. } => "UDP_CHECK",
        ProbeKind::Dns { .. } => "DNS_CHECK",
        ProbeKind::Smtp { .. } => "SMTP_CHECK",
        ProbeKind::Http(page) if page.tls => "SSL_GET",
        ProbeKind::Http(_) => "HTTP_GET",
        ProbeKind::Misc { .. } => "MISC_CHECK",
    }
}

fn target(ServerProbe { target: Target { address, port, .. }, kind }: &ServerProbe) -> String {
    match kind {
        ProbeKind::Ping => address.to_string(),
        ProbeKind::Http(page) => {
            let path = &page.url.path;
            path.split_once('?').map_or(&**path, |(path, _)| path).to_owned()
        }
        ProbeKind::Misc { command, .. } => {
            let program = command.argv.first().map_or("", |program| program);
            Path::new(program).file_name().and_then(OsStr::to_str).unwrap_or(program).to_owned()
        }
        ProbeKind::Tcp | ProbeKind::Udp { .. } | ProbeKind::Dns { .. } | ProbeKind::Smtp { .. } => {
            SocketAddr::new(*address, *port).to_string()
        }
    }
}
