//! The recent state changes of a virtual server and its real servers, for `vrrpd why`.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use vrrpd_model::text::Redacted;
use vrrpd_model::units::Instant;

/// Maximum number of real server and quorum state changes that are kept per virtual server, and in total.
const MAX_PER_SERVER: usize = 32;
const MAX_TOTAL: usize = 4096;

/// A state change of a real server or of a virtual server's quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerTransition {
    pub at: Instant,
    /// The display name of the virtual server.
    pub server: String,
    /// The display name of the real server; `None` for a change of the quorum.
    pub real: Option<String>,
    pub from: ServerState,
    pub to: ServerState,
    pub cause: Cause,
    /// Details of the state change for operators, such as the failed health check or the remaining weight.
    pub detail: Redacted,
}

/// The state of a real server or a quorum, as shown to operators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServerState {
    /// The server gets traffic, or the quorum is met.
    Up,
    /// The server gets no traffic, or the quorum is lost.
    Down,
    /// The server is healthy, but an operator has stopped new connections to it.
    Drained,
}

impl ServerState {
    /// Returns the name of a real server's or quorum's state in status output.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Down => "down",
            Self::Drained => "drained",
        }
    }
}

/// The cause of a real server's or quorum's state change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// The state changed because of a health check result.
    Check,
    /// The state changed because the total weight of the real servers that are up has changed.
    Quorum,
    /// The state changed because of a configuration reload.
    Reload,
    /// An operator override was set or removed.
    Override,
}

impl Cause {
    /// Returns the name that status output shows for the cause of a server's state change.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Check => "check",
            Self::Quorum => "quorum",
            Self::Reload => "reload",
            Self::Override => "order",
        }
    }
}

/// The last recorded state of a real server or quorum, and when it was entered.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LastState(Option<(Instant, ServerState)>);

impl LastState {
    /// Records the current state of a real server or quorum. Returns the previous state if there was one and
    /// it differs.
    pub(super) fn update(&mut self, now: Instant, state: ServerState) -> Option<ServerState> {
        let before = self.0.map(|(_, was)| was);
        if before != Some(state) {
            self.0 = Some((now, state));
        }
        before.filter(|was| *was != state)
    }

    pub(super) fn since(self) -> Instant {
        self.0.map_or(Instant::ZERO, |(since, _)| since)
    }
}

/// The state of a virtual server's quorum, and its most recent transitions.
#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) quorum: LastState,
    /// Transitions of the quorum and the real servers, oldest first.
    pub(super) transitions: VecDeque<ServerTransition>,
    /// The virtual server's share of the limit on recorded state changes.
    capacity: usize,
}

impl History {
    /// Drops the oldest state changes that exceed this virtual server's share of the total history limit.
    pub(super) fn truncate(&mut self) {
        self.transitions.drain(..self.transitions.len().saturating_sub(self.capacity));
    }

    /// Divides the limit on recorded state changes among `pool_count` virtual servers.
    pub(super) fn set_share(&mut self, pool_count: usize) {
        self.capacity = (MAX_TOTAL / pool_count.max(1)).clamp(1, MAX_PER_SERVER);
    }
}
