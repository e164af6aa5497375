//! Health check results for status output. Unprivileged users can read them, so command lines and URL queries
//! are left out.

use std::borrow::Cow;
use std::path::Path;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

use super::check::Check;
use super::check_plan::Subject;
use super::{Outcome, Probe, ProbeKind, Target};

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
    pub reason: String,
}

impl CheckStatus {
    /// A one-line summary, such as `TCP_CHECK 10.0.0.5:80: connection refused`.
    pub(super) fn summary(&self) -> String {
        let found = match &self.last {
            None => "not checked yet",
            Some(LastResult { passed: Some(true), reason: words, .. }) if words.is_empty() => "passed",
            Some(last) => &last.reason,
        };
        format!("{} {}: {found}", self.keyword, self.target)
    }
}

impl Check {
    /// Returns the status of the health check without command lines and URL queries, which may contain
    /// passwords.
    pub(super) fn status(&self) -> CheckStatus {
        let unprobed = |words: &str| {
            let (passed, words) = (Some(self.is_up), words.to_owned());
            self.has_result.then_some(LastResult { at: None, passed, reason: words })
        };
        let (keyword, target, last) = match &self.plan.subject {
            Subject::File { path, .. } => {
                let words = if self.is_up { "" } else { "its number takes the real server out" };
                ("FILE_CHECK", path.clone(), unprobed(words))
            }
            Subject::Session(name) => {
                ("BFD_CHECK", name.clone(), unprobed(if self.is_up { "" } else { "the session is down" }))
            }
            Subject::Probes { probes, .. } => {
                // A check with several URLs shows the URL that was probed last.
                let step = self.last.as_ref().map_or(0, |last| last.step);
                let probe = probes.get(step).unwrap_or(&probes.first);
                let finding = |last: &super::check::ProbeRecord| LastResult {
                    at: Some(last.ended),
                    passed: match last.outcome {
                        Outcome::Passed { .. } => Some(true),
                        Outcome::Failed(_) => Some(false),
                        Outcome::Unknown(_) => None,
                    },
                    reason: reason(probe, &last.outcome),
                };
                (keyword(&probe.kind), target(probe), self.last.as_ref().map(finding))
            }
        };
        CheckStatus {
            keyword: keyword.to_owned(),
            target,
            is_up: self.is_up,
            is_unproven: self.is_unproven,
            last,
        }
    }
}

fn reason(probe: &Probe, outcome: &Outcome) -> String {
    match (outcome, &probe.kind) {
        (Outcome::Passed { .. }, _) => String::new(),
        // The error contains the command line, which may contain a password.
        (Outcome::Unknown(_), ProbeKind::Misc { .. }) => "cannot be run; the log says why".to_owned(),
        (Outcome::Failed(why) | Outcome::Unknown(why), _) => match why.char_indices().nth(MAX_REASON_CHARS) {
            Some((end, _)) => format!("{}...", &why[..end]),
            None => why.clone(),
        },
    }
}

fn keyword(kind: &ProbeKind) -> &'static str {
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

fn target(Probe { target: Target { address, port, .. }, kind }: &Probe) -> String {
    match kind {
        ProbeKind::Ping => address.to_string(),
        ProbeKind::Http(page) => {
            let path = &page.url.path;
            path.split_once('?').map_or(&**path, |(path, _)| path).to_owned()
        }
        ProbeKind::Misc { command, .. } => {
            let program = command.argv.first().map_or("", |program| program);
            Path::new(program)
                .file_name()
                .map_or(Cow::Borrowed(program), |name| name.to_string_lossy())
                .into()
        }
        ProbeKind::Tcp | ProbeKind::Udp { .. } | ProbeKind::Dns { .. } | ProbeKind::Smtp { .. } => {
            std::net::SocketAddr::new(*address, *port).to_string()
        }
    }
}
