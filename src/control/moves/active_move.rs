//! One move of VIPs, from the observation before it to the end of its verification or undo.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{OperatorAction, OperatorCommand};

use super::failed_move::FailedMove;
use super::kind::MoveKind;
use super::layout::Layout;
use super::outcome::Conclusion;
use super::records::MoveRecords;
use super::step::Step;
use super::verification::{Verdict, Verification, unobserved};
use crate::api::Outcome;
use crate::nodes::GroupObservation;

/// The pause between two observations while a move waits for a result.
pub(super) const OBSERVATION_INTERVAL: Duration = Duration::from_millis(50);
/// The longest pause during a drain, which may last for hours.
const DRAIN_OBSERVATION_INTERVAL: Duration = Duration::from_millis(400);
/// How long a node with client probes tries to get an observation. It covers the restart of a process.
const RETRY_TIME: Duration = Duration::from_secs(10);

/// What a move reads and changes outside itself.
pub(super) struct Context<'a> {
    pub(super) now: Instant,
    pub(super) layout: &'a Layout,
    pub(super) records: &'a mut MoveRecords,
    pub(super) steps: &'a mut VecDeque<Step>,
}

#[derive(Debug)]
pub(super) struct ActiveMove {
    id: u32,
    kind: MoveKind,
    names: Vec<String>,
    groups: BTreeSet<String>,
    stage: Stage,
    /// When the stage began. Observations that were requested earlier do not count.
    stage_since: Instant,
    /// When the stage began, or when it last got an observation.
    observed_at: Instant,
    next_observation: Option<Instant>,
    /// When the command was answered, if the verification has continued for its drain.
    replied_at: Option<Instant>,
}

#[derive(Debug)]
enum Stage {
    /// The command may still be refused.
    Received,
    /// The command waits for the observation of the state before it.
    Before(OperatorCommand),
    Executing {
        before: Option<Vec<GroupObservation>>,
        ended_at: Option<Instant>,
    },
    Watching(Box<Verification>),
    Undoing(FailedMove),
    /// The undo has ended, with this error if it has failed.
    Undone(FailedMove, Option<String>),
    Finished,
}

impl ActiveMove {
    pub(super) fn new(kind: MoveKind, command: &OperatorCommand, cx: &Context<'_>) -> Self {
        Self {
            id: command.id,
            kind,
            names: command.names.clone(),
            groups: cx.layout.select(&command.names),
            stage: Stage::Received,
            stage_since: cx.now,
            observed_at: cx.now,
            next_observation: None,
            replied_at: None,
        }
    }

    pub(super) fn id(&self) -> u32 {
        self.id
    }

    pub(super) fn groups(&self) -> &BTreeSet<String> {
        &self.groups
    }

    pub(super) fn is_automatic(&self) -> bool {
        self.kind == MoveKind::Failover
    }

    pub(super) fn is_finished(&self) -> bool {
        matches!(self.stage, Stage::Finished)
    }

    pub(super) fn is_undoing(&self) -> bool {
        matches!(self.stage, Stage::Undoing(_))
    }

    /// Whether the VIPs are moving or may still be moved back.
    pub(super) fn has_begun(&self) -> bool {
        !matches!(self.stage, Stage::Received | Stage::Finished)
    }

    /// Whether only the end of the drain is awaited, which must not delay an upgrade or a later command.
    pub(super) fn awaits_drain(&self) -> bool {
        self.replied_at.is_some() && matches!(self.stage, Stage::Watching(_))
    }

    /// Whether the same command for `groups` must wait for the result of this one. It would otherwise prevent the undo.
    /// A command that `releases` the VIPs is meant to end the wait for a takeover, so it waits only after that.
    pub(super) fn delays(&self, kind: MoveKind, groups: &BTreeSet<String>, releases: bool) -> bool {
        let is_delaying = match self.stage {
            Stage::Received | Stage::Finished => false,
            Stage::Before(_) | Stage::Executing { ended_at: None, .. } => !releases,
            _ => !self.awaits_drain(),
        };
        is_delaying && kind == self.kind && !self.groups.is_disjoint(groups)
    }

    /// Whether the VRRP process may be waiting for a poll to show a successor whose adverts are dropped.
    pub(super) fn may_need_polls(&self) -> bool {
        self.is_undoing() || self.is_automatic() && matches!(self.stage, Stage::Executing { .. })
    }

    pub(super) fn next_observation(&self) -> Option<Instant> {
        self.next_observation
    }

    /// Whether the move needs an observation, and would ignore one that was requested `at` that time.
    pub(super) fn needs_newer_than(&self, at: Instant) -> bool {
        self.next_observation.is_some() && at < self.stage_since
    }

    fn enter(&mut self, stage: Stage, now: Instant) {
        let needs_observation = matches!(stage, Stage::Before(_) | Stage::Watching(_) | Stage::Undone(..));
        self.next_observation = needs_observation.then_some(now);
        self.stage = stage;
        self.stage_since = now;
        self.observed_at = now;
    }

    /// Executes `command`, after an observation of the state before it if this node can make one.
    pub(super) fn begin(&mut self, command: OperatorCommand, cx: &mut Context<'_>) {
        if cx.layout.can_observe() {
            self.enter(Stage::Before(command), cx.now);
        } else {
            self.execute(command, None, cx);
        }
    }

    /// Executes `command`. `before` is the current state of its groups, if that is known.
    pub(super) fn execute(
        &mut self,
        command: OperatorCommand,
        before: Option<Vec<GroupObservation>>,
        cx: &mut Context<'_>,
    ) {
        self.enter(Stage::Executing { before, ended_at: None }, cx.now);
        cx.steps.push_back(Step::Execute(command));
    }

    /// Records that the VRRP process has ended the command.
    pub(super) fn record_end(&mut self, now: Instant) {
        if let Stage::Executing { ended_at, .. } = &mut self.stage {
            *ended_at = Some(now);
        }
    }

    /// Begins the verification of the executed command, or replies if there is nothing to verify.
    pub(super) fn conclude(&mut self, conclusion: Conclusion, cx: &mut Context<'_>) {
        let outcome = conclusion.unverified_outcome();
        let Stage::Executing { before, ended_at } = std::mem::replace(&mut self.stage, Stage::Finished)
        else {
            return self.finish(outcome, cx);
        };
        if !outcome.is_success() {
            return self.fail(outcome, cx);
        }

        let Some(before) = before else {
            let has_moved =
                conclusion.has_switched_over() || !self.kind.moves_away() && cx.layout.has_client_probes();
            let outcome =
                if has_moved { unobserved(&conclusion, cx.layout.has_client_probes()) } else { outcome };
            return self.finish(outcome, cx);
        };
        let verification = Verification::new(self.kind, conclusion, before, ended_at.unwrap_or(cx.now));
        if verification.is_empty() {
            self.finish(outcome, cx);
        } else {
            self.enter(Stage::Watching(verification.into()), cx.now);
        }
    }

    /// Ends a move that the VRRP process has not completed.
    pub(super) fn fail(&mut self, outcome: Outcome, cx: &mut Context<'_>) {
        if self.is_automatic() {
            warn!("The automatic switchover has failed: {}", outcome.clone().into_message());
        }
        self.finish(outcome, cx);
    }

    /// Records the result of the undo.
    pub(super) fn record_undo(&mut self, now: Instant, result: Outcome) {
        if let Stage::Undoing(failed) = std::mem::replace(&mut self.stage, Stage::Finished) {
            let error = (!result.is_success()).then(|| result.into_message());
            self.enter(Stage::Undone(failed, error), now);
        }
    }

    /// Takes an observation that was requested `at` that time, or `None` if the request has failed.
    pub(super) fn observe(
        &mut self,
        at: Instant,
        observed: Option<&[GroupObservation]>,
        cx: &mut Context<'_>,
    ) {
        if self.next_observation.is_none() || at < self.stage_since {
            return;
        }
        self.next_observation = Some(cx.now + self.observation_interval(cx.now));
        if observed.is_some() {
            self.observed_at = cx.now;
        } else if self.retries(cx) {
            return;
        }

        match (std::mem::replace(&mut self.stage, Stage::Finished), observed) {
            (Stage::Before(command), observed) => {
                let is_own = |group: &&GroupObservation| self.groups.contains(&group.name);
                let before = observed.map(|groups| groups.iter().filter(is_own).cloned().collect());
                self.execute(command, before, cx);
            }
            (Stage::Watching(verification), Some(observed)) => self.watch(verification, at, observed, cx),
            (Stage::Watching(verification), None) => {
                let outcome = verification.give_up();
                cx.records.record_result(verification.groups(), &outcome);
                self.finish(outcome, cx);
            }
            (Stage::Undone(failed, error), observed) => {
                let outcome = failed.undone(observed, error.as_deref());
                cx.records.record_result(failed.groups(), &outcome);
                self.finish(outcome, cx);
            }
            (stage, _) => self.stage = stage,
        }
    }

    /// Whether to try again after a failed observation. Without a probe of its own, a node is not delayed for those that
    /// other nodes may have.
    fn retries(&self, cx: &Context<'_>) -> bool {
        let is_worth_waiting = cx.layout.has_client_probes() || self.awaits_drain();
        is_worth_waiting
            && !matches!(self.stage, Stage::Undone(..))
            && cx.now.since(self.observed_at) < RETRY_TIME
    }

    fn observation_interval(&self, now: Instant) -> Duration {
        let is_draining =
            |verification: &Verification| verification.groups().iter().any(|group| group.is_draining());
        match (&self.stage, self.replied_at) {
            // Most drains end at once, and the command should end with them.
            (Stage::Watching(verification), Some(replied_at)) if is_draining(verification) => {
                (now.since(replied_at) / 4).clamp(OBSERVATION_INTERVAL, DRAIN_OBSERVATION_INTERVAL)
            }
            _ => OBSERVATION_INTERVAL,
        }
    }

    fn watch(
        &mut self,
        mut verification: Box<Verification>,
        at: Instant,
        observed: &[GroupObservation],
        cx: &mut Context<'_>,
    ) {
        match verification.observe(at, observed) {
            Verdict::Open => {
                let groups = verification.take_due_runs(cx.now);
                if !groups.is_empty() {
                    let instances =
                        groups.iter().flat_map(|group| cx.layout.members(group)).cloned().collect();
                    cx.steps.push_back(Step::RunProbes(instances));
                    self.next_observation = Some(cx.now + OBSERVATION_INTERVAL);
                }
                self.stage = Stage::Watching(verification);
            }
            Verdict::PassedSoFar => {
                if self.replied_at.is_none() {
                    self.replied_at = Some(cx.now);
                    cx.steps.push_back(Step::Reply(self.id, verification.success()));
                }
                self.stage = Stage::Watching(verification);
            }
            Verdict::Passed => {
                let outcome = verification.success();
                if self.is_automatic() {
                    let message = outcome.clone().into_message();
                    info!("Automatic switchover complete: {}", message.lines().last().unwrap_or_default());
                }
                cx.records.record_result(verification.groups(), &outcome);
                self.finish(outcome, cx);
            }
            Verdict::Failed => self.undo_if_possible(verification.into_failure(), cx),
        }
    }

    fn undo_if_possible(&mut self, failed: FailedMove, cx: &mut Context<'_>) {
        cx.records.record_failure(cx.now, self.kind, &failed);
        if let Some(obstacle) = failed.obstacle() {
            warn!("{}; the move is not undone, because {obstacle}", failed.summary());
            let outcome = failed.kept(&obstacle);
            cx.records.record_result(failed.groups(), &outcome);
            return self.finish(outcome, cx);
        }

        warn!("{}; undoing the move", failed.summary());
        let (id, names) = (self.id, self.names.clone());
        let undo = OperatorCommand { id, names, action: OperatorAction::Undo, info: Arc::default() };
        cx.steps.push_back(Step::Execute(undo));
        self.enter(Stage::Undoing(failed), cx.now);
    }

    fn finish(&mut self, outcome: Outcome, cx: &mut Context<'_>) {
        if !self.is_automatic() && self.replied_at.is_none() {
            cx.steps.push_back(Step::Reply(self.id, outcome));
        }
        self.stage = Stage::Finished;
    }
}
