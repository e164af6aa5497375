//! Removes script output and URL queries from replies.
//!
//! Descriptions are redacted by their wording, because the history that older releases have stored is plain text. A
//! description must therefore quote output only directly after one of [`RUN_ENDINGS`].

use crate::api::{
    Change, Explanation, Health, Instance, Monitors, Node, Takeover, Unavailable, VirtualServer,
};

/// The phrases that describe how a program ended. A number or a time may follow, and then ": " and the output.
const RUN_ENDINGS: [&str; 5] =
    ["exited with status", "killed by signal", "timed out", "timed out after", "no exit in"];
/// Replaces the output in a description.
const HIDDEN: &str = " (output hidden; see the log)";

/// A reply, or a part of one, that can contain script output or URL queries.
pub(crate) trait Redact {
    /// Removes them. Every JSON field stays.
    fn redact(&mut self);
}

impl Redact for String {
    fn redact(&mut self) {
        // Output is arbitrary text, so its end cannot be recognized, and the rest of the description goes with it.
        if let Some((colon, _)) = self.match_indices(": ").find(|(colon, _)| ends_a_run(&self[..*colon])) {
            self.replace_range(colon.., HIDDEN);
        }
        if self.contains('?') {
            *self = self.split(' ').map(without_query).collect::<Vec<_>>().join(" ");
        }
    }
}

/// Removes script output and URL queries from a description.
pub fn redacted(mut text: String) -> String {
    text.redact();
    text
}

fn ends_a_run(text: &str) -> bool {
    let without_unit = text.strip_suffix(" s").unwrap_or(text);
    let phrase = without_unit.trim_end_matches(|c| matches!(c, '0'..='9' | '.' | '-' | ' '));
    RUN_ENDINGS.iter().any(|ending| phrase.ends_with(ending))
}

fn without_query(word: &str) -> &str {
    match word.split_once('?') {
        Some((url, _)) if url.contains("://") => url,
        _ => word,
    }
}

impl<T: Redact> Redact for Option<T> {
    fn redact(&mut self) {
        if let Some(value) = self {
            value.redact();
        }
    }
}

impl<T: Redact> Redact for Vec<T> {
    fn redact(&mut self) {
        for value in self {
            value.redact();
        }
    }
}

impl Redact for Health {
    fn redact(&mut self) {
        for problem in &mut self.problems {
            problem.cause.redact();
        }
    }
}

impl Redact for Change {
    fn redact(&mut self) {
        self.detail.redact();
        self.cause.redact();
    }
}

impl Redact for Monitors {
    fn redact(&mut self) {
        for check in &mut self.checks {
            check.probes.redact();
            check.detail.redact();
            check.output.clear();
        }
    }
}

impl Redact for Takeover {
    fn redact(&mut self) {
        for failure in self.services.iter_mut().filter_map(|service| service.last_failure.as_mut()) {
            failure.exit_reason = None;
            failure.detail.redact();
        }
    }
}

impl Redact for Instance {
    fn redact(&mut self) {
        if let Some(takeover) = &mut self.takeover {
            takeover.redact();
        }
    }
}

impl Redact for VirtualServer {
    fn redact(&mut self) {
        for check in self.real_servers.iter_mut().flat_map(|real| &mut real.checks) {
            check.detail.redact();
        }
    }
}

impl Redact for Node {
    fn redact(&mut self) {
        self.health.redact();
        self.instances.redact();
        self.monitors.redact();
        self.virtual_servers.redact();
    }
}

impl Redact for Unavailable {
    fn redact(&mut self) {
        self.health.redact();
    }
}

impl Redact for Explanation {
    fn redact(&mut self) {
        match self {
            Self::Instance(reply) => {
                reply.health.redact();
                reply.instance.redact();
                reply.monitors.redact();
                reply.changes.redact();
            }
            Self::Server(reply) => {
                reply.health.redact();
                reply.virtual_server.redact();
                reply.changes.redact();
            }
            Self::Node(reply) => {
                reply.node.redact();
                reply.changes.redact();
            }
        }
    }
}
