//! The supervisor's record of the state changes of real servers and quorums.
//!
//! The checker process has its own record, which ends with that process. This one supplies the changes before it.

use std::collections::VecDeque;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_proto::balancer::ServerTransition;

use super::history::MAX_CHANGES;

/// Limit on the recorded changes of all virtual servers together.
const MAX_TOTAL: usize = 512;

/// A recorded state change of a real server or a quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerRecord {
    pub transition: ServerTransition,
    /// Set for a change that was read from the history file: its time since the Unix epoch.
    pub earlier_run: Option<Duration>,
}

/// The recent state changes of all virtual servers, oldest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ServerHistory(VecDeque<ServerRecord>);

impl ServerHistory {
    /// Appends a change. A flapping virtual server evicts only its own changes.
    pub fn add(&mut self, record: ServerRecord) {
        let is_same_server = |other: &ServerRecord| other.transition.server == record.transition.server;
        if self.iter().filter(|other| is_same_server(other)).count() >= MAX_CHANGES {
            let oldest = self.iter().position(is_same_server).unwrap_or_default();
            self.0.remove(oldest);
        } else if self.0.len() >= MAX_TOTAL {
            self.0.pop_front();
        }
        self.0.push_back(record);
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &ServerRecord> + Clone {
        self.0.iter()
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::Instant;
    use vrrpd_proto::balancer::{Cause, ServerState};

    use super::*;

    fn record(server: &str, at: u64) -> ServerRecord {
        let transition = ServerTransition {
            at: Instant::from_nanos(at),
            server: server.to_owned(),
            real: None,
            from: ServerState::Up,
            to: ServerState::Down,
            cause: Cause::Quorum,
            detail: "".into(),
        };
        ServerRecord { transition, earlier_run: None }
    }

    #[test]
    fn the_history_is_bounded_for_each_server_and_in_total() {
        let mut history = ServerHistory::default();
        history.add(record("quiet", 0));
        for at in 1..1000 {
            history.add(record("busy", at));
        }
        assert_eq!(
            (history.iter().count(), history.iter().next()),
            (1 + MAX_CHANGES, Some(&record("quiet", 0)))
        );
        for at in 0..1000 {
            history.add(record(&at.to_string(), at));
        }
        assert_eq!(
            (history.iter().count(), history.iter().next_back()),
            (MAX_TOTAL, Some(&record("999", 999)))
        );
    }
}
