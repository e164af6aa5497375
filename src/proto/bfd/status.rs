//! The status of a BFD session for the supervisor and the control process, and the health problem of a session that is
//! down.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

use super::packet::{Diagnostic, State};
use super::session::Session;
use crate::health::{Code, ObjectKind, Problem, STARTUP_GRACE};

/// The status of one BFD session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionStatus {
    /// The name of the `bfd_instance`.
    pub name: String,
    pub neighbor: IpAddr,
    pub state: State,
    /// Whether the instances and real servers that track the session treat it as up. That includes a session whose
    /// neighbor sends AdminDown.
    pub is_up: bool,
    /// When `is_up` last changed, or when the session was created.
    pub since: Instant,
    /// Why the session last went down.
    pub diagnostic: Diagnostic,
    /// The errors that keep the session from coming up, the most fundamental first.
    pub errors: Vec<SessionError>,
}

/// An error that keeps a BFD session from coming up: an unusable interface, or the last dropped packet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionError {
    /// The reason code in JSON output, such as `ttl` or `authentication`.
    pub code: String,
    /// A description of the error and its remedy.
    pub detail: String,
    pub at: Instant,
}

impl SessionStatus {
    pub(super) fn new(session: &Session, since: Instant, errors: Vec<SessionError>) -> Self {
        Self {
            name: session.config().name.clone(),
            neighbor: session.config().neighbor,
            state: session.state(),
            is_up: session.is_reported_up(),
            since,
            diagnostic: session.diagnostic(),
            errors,
        }
    }

    /// Returns why the session is not in state Up, or `None` if it is.
    pub fn reason(&self) -> Option<&str> {
        let observed = match (self.state, self.diagnostic) {
            (State::Up, _) => return None,
            _ if self.is_up => "the neighbor has disabled the session (AdminDown)",
            (State::Init, _) => "the neighbor does not receive this node's BFD packets",
            (_, Diagnostic::NeighborDown) => "the neighbor signaled that the session is down",
            (_, Diagnostic::Expired) => "BFD packets from the neighbor stopped arriving",
            _ => "no BFD packets have been received from the neighbor",
        };
        Some(self.errors.first().map_or(observed, |error| &error.detail))
    }

    /// Returns the health problem of a session that is down, unless it is new and may still come up.
    pub fn problem(&self, now: Instant) -> Option<Problem> {
        let Self { name, neighbor, since, .. } = self;
        let is_starting = self.diagnostic == Diagnostic::None && now < *since + STARTUP_GRACE;
        let reason = self.reason().filter(|_| !self.is_up && !is_starting)?;
        let cause = format_args!("BFD session {name} to {neighbor} is down: {reason}");
        Some(Problem::new(Code::BfdDown, ObjectKind::BfdSession, name, *since, cause))
    }
}
