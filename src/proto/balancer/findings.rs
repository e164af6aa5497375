//! What checks found, in words that anybody may read: no command line, no query of a page.

use std::borrow::Cow;
use std::path::Path;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

use super::check::Check;
use super::check_plan::Subject;
use super::{Outcome, Probe, ProbeKind, Target};

/// Letters of a finding that are shown; what a library says of TLS may be long.
const MOST_LETTERS: usize = 200;

/// How a check is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckStatus {
    /// Its keyword.
    pub keyword: String,
    /// What it looks at: `10.0.0.5:80`, `/health`, the name of a program.
    pub target: String,
    /// Whether the real server may get traffic as far as it is concerned.
    pub is_up: bool,
    /// It has never succeeded, and has no effect until it does.
    pub is_unproven: bool,
    /// What the last look found; `None` before the first one has ended.
    pub last: Option<Finding>,
}

/// What a look has found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// When; `None` for what was told and not looked at.
    pub at: Option<Instant>,
    /// How the real server is; `None` when nobody can say.
    pub passed: Option<bool>,
    /// What was wrong, or what a file says.
    pub words: String,
}

impl CheckStatus {
    /// `TCP_CHECK 10.0.0.5:80: connection refused`
    pub(super) fn sentence(&self) -> String {
        let found = match &self.last {
            None => "not checked yet",
            Some(Finding { passed: Some(true), words, .. }) if words.is_empty() => "passed",
            Some(last) => &last.words,
        };
        format!("{} {}: {found}", self.keyword, self.target)
    }
}

impl Check {
    /// What anybody may know of it.
    pub(super) fn status(&self) -> CheckStatus {
        let told = |words: &str| {
            let (passed, words) = (Some(self.is_up), words.to_owned());
            self.is_judged.then_some(Finding { at: None, passed, words })
        };
        let (keyword, target, last) = match &self.plan.subject {
            Subject::File { path, .. } => {
                let words = if self.is_up { "" } else { "its number takes the real server out" };
                ("FILE_CHECK", path.clone(), told(words))
            }
            Subject::Session(name) => {
                ("BFD_CHECK", name.clone(), told(if self.is_up { "" } else { "the session is down" }))
            }
            Subject::Looks { probes, .. } => {
                // Of several pages the one that was looked at last.
                let step = self.last.as_ref().map_or(0, |last| last.step);
                let probe = probes.get(step).unwrap_or(&probes.first);
                let finding = |last: &super::check::Look| Finding {
                    at: Some(last.ended),
                    passed: match last.outcome {
                        Outcome::Passed { .. } => Some(true),
                        Outcome::Failed(_) => Some(false),
                        Outcome::Unknown(_) => None,
                    },
                    words: words(probe, &last.outcome),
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

fn words(probe: &Probe, outcome: &Outcome) -> String {
    match (outcome, &probe.kind) {
        (Outcome::Passed { .. }, _) => String::new(),
        // Why it may not run holds its command line, and that may hold a password.
        (Outcome::Unknown(_), ProbeKind::Misc { .. }) => "cannot be run; the log says why".to_owned(),
        (Outcome::Failed(why) | Outcome::Unknown(why), _) => match why.char_indices().nth(MOST_LETTERS) {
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
