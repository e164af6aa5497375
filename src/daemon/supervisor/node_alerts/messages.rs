//! The log lines and emails for alerts about other nodes. A lost node affects all instances at once, so many changes
//! are summarized.

use tracing::{info, warn};
use vrrpd_sys::notify::Alert;

use super::tracker::Change;

/// Number of simultaneous changes that get an email each. More are sent as one digest.
const MAX_MAILS: usize = 5;
/// Number of simultaneous changes that are logged, and that a digest lists.
const MAX_LINES: usize = 100;

/// A change of an alert, with what its messages need to know about the instance.
#[derive(Debug)]
pub(super) struct NamedChange {
    pub(super) name: String,
    /// Whether the instance has `smtp_alert`.
    pub(super) is_mailed: bool,
    pub(super) change: Change,
}

impl NamedChange {
    fn text(&self) -> String {
        let Change { condition, is_over } = &self.change;
        let prefix = if *is_over { "Resolved: " } else { "" };
        format!("{prefix}{} [{}]", condition.sentence, condition.kind.code())
    }

    fn mail(&self) -> Alert {
        let topic = if self.change.condition.kind.is_outage() { "Outage" } else { "Conflict" };
        let resolved = if self.change.is_over { " resolved" } else { "" };
        Alert {
            subject: format!("VRRP Instance {} - {topic}{resolved}", self.name),
            body: format!("=> {} <=", self.text()),
        }
    }
}

pub(super) fn log(changes: &[NamedChange]) {
    for one in changes.iter().take(MAX_LINES) {
        if one.change.is_over {
            info!(instance = %one.name, "{}", one.text());
        } else {
            warn!(instance = %one.name, "{}", one.text());
        }
    }
    if let more @ 1.. = changes.len().saturating_sub(MAX_LINES) {
        warn!("{more} more alerts about other nodes have begun or ended; run `vrrpd nodes`");
    }
}

/// Returns the emails for changes that have happened together.
pub(super) fn mails(changes: &[NamedChange]) -> Vec<Alert> {
    let mailed: Vec<&NamedChange> = changes.iter().filter(|one| one.is_mailed).collect();
    if mailed.len() <= MAX_MAILS {
        return mailed.into_iter().map(NamedChange::mail).collect();
    }
    let resolved = mailed.iter().filter(|one| one.change.is_over).count();
    let subject = format!("VRRP Instances - Conflicts: {} new, {resolved} resolved", mailed.len() - resolved);
    let mut lines: Vec<String> = mailed.iter().take(MAX_LINES).map(|one| one.text()).collect();
    if let more @ 1.. = mailed.len().saturating_sub(MAX_LINES) {
        lines.push(format!("and {more} more"));
    }
    vec![Alert { subject, body: lines.join("\r\n") }]
}
