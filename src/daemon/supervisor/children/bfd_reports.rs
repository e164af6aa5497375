//! Validates the messages of the unprivileged BFD process, and writes its dump file.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::text::visible_within;
use vrrpd_proto::bfd::SessionStatus;
use vrrpd_proto::engine::Snapshot;

use crate::daemon::ipc::bfd::{Config, FromBfd};
use crate::dump::{DumpFile, DumpSource, DumpWriter};

/// Maximum number of errors of one session.
const MAX_ERRORS: usize = 4;
/// Maximum length in bytes of an error's code or description.
const MAX_TEXT: usize = 512;
/// How long a shutdown waits for a dump that is being written.
const DUMP_TIMEOUT: Duration = Duration::from_secs(1);

/// The receiver of the BFD process's messages.
#[derive(Default)]
pub(super) struct BfdReports {
    /// The names of the configured sessions.
    names: HashSet<String>,
    /// The global settings, which determine the path of the dump file.
    settings: Arc<Model>,
    dumps: DumpWriter,
}

impl BfdReports {
    pub(super) fn configure(&mut self, config: &Config) {
        self.names = config.sessions.iter().map(|session| session.name.clone()).collect();
        self.settings = Arc::new(Model { global: config.global.clone(), ..Model::default() });
    }

    /// Handles a message. If it is a status report, returns the status of the configured sessions in it.
    pub(super) fn handle(&self, message: FromBfd) -> Option<Vec<SessionStatus>> {
        match message {
            FromBfd::Sessions(sessions) => return Some(self.validate(sessions)),
            FromBfd::Dump(text) => {
                let bfd_data = text.replace(|c: char| c.is_control() && !matches!(c, '\n' | '\t'), " ");
                let snapshot = Snapshot { model: self.settings.clone(), ..Snapshot::default() };
                self.dumps.write(DumpFile::BfdData, DumpSource { bfd_data, ..snapshot.into() });
            }
        }
        None
    }

    fn validate(&self, mut sessions: Vec<SessionStatus>) -> Vec<SessionStatus> {
        let mut unreported: HashSet<&String> = self.names.iter().collect();
        sessions.retain(|session| unreported.remove(&session.name));
        for session in &mut sessions {
            session.errors.truncate(MAX_ERRORS);
            for error in &mut session.errors {
                error.code = visible_within(&error.code, MAX_TEXT);
                error.detail = visible_within(&error.detail, MAX_TEXT);
            }
        }
        sessions
    }

    /// Waits briefly for a dump that is still being written.
    pub(super) fn finish(&self) {
        self.dumps.finish(DUMP_TIMEOUT);
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::Instant;
    use vrrpd_proto::bfd::{Diagnostic, SessionError, State};

    use super::*;

    #[test]
    fn only_configured_sessions_are_accepted_and_their_text_is_bounded() {
        let error =
            SessionError { code: "\x1b[2J".to_owned(), detail: "x".repeat(10_000), at: Instant::ZERO };
        let status = |name: &str| SessionStatus {
            name: name.to_owned(),
            neighbor: [192, 0, 2, 1].into(),
            state: State::Down,
            is_up: false,
            since: Instant::ZERO,
            diagnostic: Diagnostic::default(),
            errors: vec![error.clone(); 100],
        };
        let reports = BfdReports { names: HashSet::from(["uplink".to_owned()]), ..BfdReports::default() };
        let sessions = reports.validate(["other", "uplink", "uplink"].map(status).into());
        let [SessionStatus { name, errors, .. }] = &sessions[..] else { panic!("{sessions:?}") };
        assert_eq!((name.as_str(), errors.len()), ("uplink", MAX_ERRORS));
        assert_eq!((errors[0].code.as_str(), errors[0].detail.len()), (r"\x1b[2J", MAX_TEXT + "...".len()));
    }
}
