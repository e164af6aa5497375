//! What is remembered about each election group beyond the end of a move, and the warnings that follow from it.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tracing::info;
use vrrpd_model::units::Instant;
use vrrpd_proto::health::{Code, ObjectKind, Problem};

use super::failed_move::FailedMove;
use super::failover::Failover;
use super::kind::MoveKind;
use super::layout::Layout;
use super::watched_group::{Status, WatchedGroup};
use crate::api::{LastMove, MoveState, Outcome};
use crate::nodes::{FailedSuccessor, GroupObservation};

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
    /// The node that must become unserving, and until when the report names it.
    #[serde(skip)]
    failed_successor: Option<(FailedSuccessor, Instant)>,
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

    /// Forgets what concerns groups and probes that a reload has removed or changed. `earlier` is empty after an upgrade.
    pub(super) fn configure(&mut self, earlier: &Layout, layout: &Layout) {
        self.0.retain(|group, _| !layout.members(group).is_empty());
        for (group, record) in &mut self.0 {
            let (before, probes) = (earlier.failover_probes(group), layout.failover_probes(group));
            if probes.is_empty() || !before.is_empty() && before != probes {
                record.failover = Failover::default();
                record.failed_successor = None;
            }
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

    pub(super) fn is_deciding(&self) -> bool {
        self.0.values().any(|record| record.failover.is_deciding())
    }

    /// Iterates over the groups whose warning ends when an observation shows a certain node as an answering master.
    pub(super) fn with_suspects(&self) -> impl Iterator<Item = &String> {
        self.0.iter().filter(|(_, record)| record.suspect.is_some()).map(|(group, _)| group)
    }

    pub(super) fn observe(&mut self, now: Instant, observed: &GroupObservation) {
        let Some(record) = self.0.get_mut(&observed.name) else { return };
        record.failed_successor.take_if(|(_, until)| *until <= now);
        if observed.is_answered()
            && let Some(suspect) =
                record.suspect.take_if(|suspect| observed.holder.as_ref() == Some(&suspect.node))
        {
            info!("({}) {} serves clients as MASTER again", observed.name, suspect.node);
        }
    }

    /// Records what a failed move shows about the new masters.
    pub(super) fn record_failure(&mut self, now: Instant, failed: &FailedMove) {
        for group in failed.groups().iter().filter(|group| group.status() == Status::Unanswered) {
            if let Some(outage) = group.trial() {
                self.failover(group.name()).record_failed_trial(now, outage, group.latest().holder.as_ref());
            }
        }

        for master in failed.faulty_masters() {
            let (node, error) = (master.holder.to_owned(), master.error.to_owned());
            let record = self.record(master.group.name());
            let successor =
                FailedSuccessor { node: node.clone(), at: master.group.latest().at, error: error.clone() };
            record.failed_successor = Some((successor, now + FailedSuccessor::VALIDITY));
            if failed.kind() != MoveKind::Failover {
                record.suspect =
                    Some(Suspect { node, observer: master.observer.to_owned(), error, since: now });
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
        let probe_has_passed = record.is_some_and(|record| record.failover.probe_has_passed());
        let is_suspended = record.is_some_and(|record| record.failover.failed_trials().is_some());
        let failed_successor = record.and_then(|record| Some(record.failed_successor.as_ref()?.0.clone()));
        (last_move.is_some() || probe_has_passed || is_suspended || failed_successor.is_some()).then(|| {
            MoveStatus {
                instances: layout.members(group).to_vec(),
                last_move,
                probe_has_passed,
                is_suspended,
                failed_successor,
            }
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
            if let Some(trials) = record.failover.failed_trials() {
                let cause = format!("{group} postpones trial moves: {}", trials.describe());
                add(Code::FailoverSuspended, trials.last_at(), cause);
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
    /// Whether this node has seen the probes with `failover` pass.
    pub(crate) probe_has_passed: bool,
    /// Whether this node's last trial move has not helped, and the probe has not recovered since.
    pub(crate) is_suspended: bool,
    pub(crate) failed_successor: Option<FailedSuccessor>,
}

impl MoveStatus {
    pub(crate) fn is_verifying(&self) -> bool {
        self.last_move.as_ref().is_some_and(|last| last.verification == MoveState::Verifying)
    }
}
