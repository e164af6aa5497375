//! What is remembered about each election group beyond the end of a move, and the warnings that follow from it.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tracing::info;
use vrrpd_model::units::Instant;
use vrrpd_proto::health::{Code, ObjectKind, Problem};
use vrrpd_proto::track::FailureKind;

use super::failed_move::{FailedMove, unverified_before};
use super::failover::Failover;
use super::kind::MoveKind;
use super::layout::Layout;
use super::watched_group::{Direction, Status, WatchedGroup};
use crate::api::{LastMove, MoveState, Outcome};
use crate::nodes::GroupObservation;

/// Limit on the lines of a failed command's output that the status repeats.
const MAX_MESSAGE_LINES: usize = 12;

/// The records by the names of their groups. An upgrade hands them over as JSON.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct MoveRecords(BTreeMap<String, GroupRecord>);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct GroupRecord {
    failover: Failover,
    suspect: Option<Suspect>,
    #[serde(skip)]
    last_move: Option<Arc<LastMove>>,
}

/// A node that has answered no client probe as MASTER, although its predecessor had.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Suspect {
    node: String,
    observer: String,
    error: String,
    since: Instant,
}

impl MoveRecords {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Forgets what concerns groups and keywords that a reload has removed.
    pub(super) fn configure(&mut self, layout: &Layout) {
        self.0.retain(|group, _| !layout.members(group).is_empty());
        for (_, record) in self.0.iter_mut().filter(|(group, _)| !layout.with_failover().contains(*group)) {
            record.failover = Failover::default();
        }
    }

    fn record(&mut self, group: &str) -> &mut GroupRecord {
        self.0.entry(group.to_owned()).or_default()
    }

    pub(super) fn failover(&mut self, group: &str) -> &mut Failover {
        &mut self.record(group).failover
    }

    pub(super) fn awaits_confirmation(&self) -> bool {
        self.0.values().any(|record| record.failover.awaits_confirmation())
    }

    /// Iterates over the groups whose warning ends when an observation shows a certain node as an answering master.
    pub(super) fn with_suspects(&self) -> impl Iterator<Item = &String> {
        self.0.iter().filter(|(_, record)| record.suspect.is_some()).map(|(group, _)| group)
    }

    pub(super) fn observe(&mut self, observed: &GroupObservation) {
        let Some(record) = self.0.get_mut(&observed.name).filter(|_| observed.is_answered()) else { return };
        if let Some(suspect) =
            record.suspect.take_if(|suspect| observed.holder.as_ref() == Some(&suspect.node))
        {
            info!("({}) {} serves clients as MASTER again", observed.name, suspect.node);
        }
    }

    /// Records what a failed move shows about the new masters.
    pub(super) fn record_failure(&mut self, now: Instant, failed: &FailedMove) {
        if failed.kind() == MoveKind::Failover {
            for group in failed.groups().iter().filter(|group| group.status() == Status::Unanswered) {
                self.failover(group.name()).suspend(now);
            }
            return;
        }

        for master in failed.unanswered_masters() {
            let has_moved = master.group.direction() != Direction::Unchanged;
            if has_moved && master.kind != FailureKind::Local && unverified_before(master.group).is_none() {
                self.record(master.group.name()).suspect = Some(Suspect {
                    node: master.holder.to_owned(),
                    observer: master.observer.to_owned(),
                    error: master.error.to_owned(),
                    since: now,
                });
            }
        }
    }

    /// Forgets the last move of an election group for which another command has arrived.
    pub(super) fn clear_result(&mut self, group: &str) {
        if let Some(record) = self.0.get_mut(group) {
            record.last_move = None;
        }
    }

    /// Records the result of a verification for the status.
    pub(super) fn record_result(&mut self, groups: &[WatchedGroup], outcome: &Outcome) {
        let Outcome::Moved { state, message } = outcome else { return };
        let lines: Vec<&str> =
            message.lines().take(if state.is_failure() { MAX_MESSAGE_LINES } else { 0 }).collect();
        let at = groups.first().map(|group| group.latest().at);
        let result = Arc::new(LastMove { verification: state.clone(), at, message: lines.join("\n") });
        for group in groups {
            self.record(group.name()).last_move = Some(result.clone());
        }
    }

    /// Returns what the control process must know about `group`, if anything.
    pub(super) fn status(&self, group: &str, is_verifying: bool, layout: &Layout) -> Option<MoveStatus> {
        let record = self.0.get(group);
        let last_move = if is_verifying {
            Some(Arc::new(LastMove { verification: MoveState::Verifying, at: None, message: String::new() }))
        } else {
            record.and_then(|record| record.last_move.clone())
        };
        let is_suspended = record.is_some_and(|record| record.failover.has_own_suspension());
        (last_move.is_some() || is_suspended).then(|| MoveStatus {
            instances: layout.members(group).to_vec(),
            last_move,
            is_suspended,
        })
    }

    pub(super) fn groups(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    pub(super) fn problems(&self, layout: &Layout) -> Vec<Problem> {
        let mut problems = Vec::new();
        for (group, record) in &self.0 {
            let members = layout.members(group);
            let Some(first) = members.first() else { continue };
            let mut add = |code, since, cause: String| {
                problems
                    .push(Problem::new(code, ObjectKind::Instance, first, since, cause).affecting(members));
            };

            if let Some(Suspect { node, observer, error, since }) = &record.suspect {
                let cause = format!(
                    "{node} did not serve {group} after the last move there, because the client probe from {observer} \
                     failed: {error}"
                );
                add(Code::MoveFailed, *since, cause);
            }
            if let Some((since, reason)) = record.failover.pause() {
                add(
                    Code::FailoverSuspended,
                    since,
                    format!("{group} does not switch over by itself, because {reason}"),
                );
            }
        }
        problems
    }
}

/// The moves of one election group, as the status and the report to the other nodes show them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveStatus {
    pub(crate) instances: Vec<String>,
    pub(crate) last_move: Option<Arc<LastMove>>,
    /// Whether this node's last automatic switchover has not helped, and the probe has not recovered since.
    pub(crate) is_suspended: bool,
}

impl MoveStatus {
    pub(crate) fn is_verifying(&self) -> bool {
        self.last_move.as_ref().is_some_and(|last| last.verification == MoveState::Verifying)
    }
}
