//! One command or automatic switchover, through its stages: check, execute, watch and undo.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{OperatorAction, OperatorCommand, OperatorReply};

use super::failed_move::FailedMove;
use super::kind::MoveKind;
use super::layout::Layout;
use super::outcome::{Conclusion, outcome_of};
use super::peer_query::{POLL_TIMEOUT, PeerQuery};
use super::precheck::{self, Precheck};
use super::records::MoveRecords;
use super::step::{MoveRequest, ServiceWatch, Step};
use super::takeover::Takeover;
use super::verification::{Verdict, Verification, unobserved, unprobed};
use crate::api::Outcome;
use crate::nodes::{GroupObservation, SwitchoverAnswer, SwitchoverQuery};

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
    /// `None` if no client probe verifies the command.
    kind: Option<MoveKind>,
    /// Whether the command should be verified, but cannot be without `nodes`.
    is_unverified: bool,
    names: Vec<String>,
    /// The value of `--to`.
    to: Option<String>,
    /// The election groups to verify.
    groups: BTreeSet<String>,
    received_at: Instant,
    /// The state of `groups` before the command, if that is known.
    before: Option<Vec<GroupObservation>>,
    /// When the VRRP process ended the command.
    ended_at: Instant,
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
    /// The command waits for the other nodes' reports or for this node's health, and may still be refused.
    Checking(OperatorCommand, PeerQuery),
    /// The command waits for the observation of the state before it.
    Before(OperatorCommand),
    Executing,
    /// The reply waits until the new master has reported the takeover.
    TakingOver(Takeover, PeerQuery),
    Watching(Box<Verification>),
    Undoing(FailedMove),
    /// The undo has ended, with this error if it has failed.
    Undone(FailedMove, Option<String>),
    Finished,
}

impl ActiveMove {
    /// Begins an operator command.
    pub(super) fn of_command(
        MoveRequest { command, kind, to, is_forced }: MoveRequest,
        cx: &mut Context<'_>,
    ) -> Self {
        // Only other nodes can probe the VIPs that return to this one.
        let lacks_observers = kind.is_some_and(|kind| !kind.moves_away()) && !cx.layout.has_nodes();
        // Like `switchover`, `switchover --back` mentions no verification to a site without client probes.
        let is_unverified =
            lacks_observers && (kind == Some(MoveKind::MaintenanceOff) || cx.layout.has_client_probes());
        let kind = kind.filter(|_| !lacks_observers);
        let mut active = Self { to, is_unverified, ..Self::new(kind, &command, cx) };
        let precheck = if is_forced {
            Precheck::Execute(command)
        } else {
            Precheck::begin(command, active.to.is_some(), cx.layout.has_nodes())
        };
        active.apply(precheck, PeerQuery::Unsent(cx.now), cx);
        active
    }

    /// Begins an automatic switchover of the group that is in the state `before`.
    pub(super) fn automatic(
        command: OperatorCommand,
        before: GroupObservation,
        cx: &mut Context<'_>,
    ) -> Self {
        let mut active =
            Self { before: Some(vec![before]), ..Self::new(Some(MoveKind::Failover), &command, cx) };
        active.execute(command, cx);
        active
    }

    fn new(kind: Option<MoveKind>, command: &OperatorCommand, cx: &Context<'_>) -> Self {
        Self {
            id: command.id,
            kind,
            is_unverified: false,
            names: command.names.clone(),
            to: None,
            groups: if kind.is_some() { cx.layout.select(&command.names) } else { BTreeSet::new() },
            received_at: cx.now,
            before: None,
            ended_at: cx.now,
            stage: Stage::Finished,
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

    fn is_automatic(&self) -> bool {
        self.kind == Some(MoveKind::Failover)
    }

    pub(super) fn is_finished(&self) -> bool {
        matches!(self.stage, Stage::Finished)
    }

    /// Whether an upgrade would interrupt the move. The supervisor itself knows of an unverified command that is being
    /// executed.
    pub(super) fn is_busy(&self) -> bool {
        match self.stage {
            Stage::Finished => false,
            Stage::Executing => self.kind.is_some(),
            _ => !self.awaits_drain(),
        }
    }

    /// Whether the VIPs are moving or may still be moved back.
    pub(super) fn has_begun(&self) -> bool {
        !matches!(self.stage, Stage::Checking(..) | Stage::Finished)
    }

    /// Whether only the end of the drain is awaited, which must not delay an upgrade or a later command.
    fn awaits_drain(&self) -> bool {
        self.replied_at.is_some() && matches!(self.stage, Stage::Watching(_))
    }

    /// Whether the same command for `groups` must wait for the result of this one. It would otherwise prevent the undo.
    /// A command that `releases` the VIPs is meant to end the wait for a takeover, so it waits only after that.
    pub(super) fn delays(&self, kind: MoveKind, groups: &BTreeSet<String>, releases: bool) -> bool {
        let is_delaying = match self.stage {
            Stage::Checking(..) | Stage::Finished => false,
            Stage::Before(_) | Stage::Executing => !releases,
            _ => !self.awaits_drain(),
        };
        is_delaying && Some(kind) == self.kind && !self.groups.is_disjoint(groups)
    }

    /// Whether the VRRP process may be waiting for a poll to show a successor whose adverts are dropped.
    pub(super) fn may_need_polls(&self) -> bool {
        matches!(self.stage, Stage::Undoing(_))
            || self.is_automatic() && matches!(self.stage, Stage::Executing)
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

    /// Returns when to call [`Self::advance_query`].
    pub(super) fn query_deadline(&self) -> Option<Instant> {
        match &self.stage {
            Stage::Checking(_, query) | Stage::TakingOver(_, query) => Some(query.deadline()),
            _ => None,
        }
    }

    /// Records the answer to a [`Step::Ask`].
    pub(super) fn record_answer(&mut self, answer: SwitchoverAnswer) {
        if let Stage::Checking(_, query) | Stage::TakingOver(_, query) = &mut self.stage {
            query.record(answer);
        }
    }

    /// Sends the query that is due, or acts on its answer or timeout.
    pub(super) fn advance_query(&mut self, cx: &mut Context<'_>) {
        match std::mem::replace(&mut self.stage, Stage::Finished) {
            Stage::Checking(command, PeerQuery::Unsent(_)) => {
                if command.action == OperatorAction::LeaveMaintenance && cx.layout.has_client_probes() {
                    self.request_own_tests(cx);
                }
                let sent = self.ask(precheck::query(&command, self.to.clone()), cx);
                self.stage = Stage::Checking(command, sent);
            }
            Stage::Checking(command, query) => {
                let waited = cx.now.since(self.received_at);
                let precheck = Precheck::after(command, query.into_answer(), self.to.is_some(), waited);
                self.apply(precheck, PeerQuery::retry(cx.now), cx);
            }
            Stage::TakingOver(takeover, PeerQuery::Unsent(_)) => {
                let sent = self.ask(takeover.query(self.to.clone()), cx);
                self.stage = Stage::TakingOver(takeover, sent);
            }
            Stage::TakingOver(mut takeover, query) => {
                takeover.record(cx.now, query.into_answer());
                if takeover.needs_another_poll(cx.now) {
                    self.stage = Stage::TakingOver(takeover, PeerQuery::retry(cx.now));
                } else {
                    self.conclude(takeover.into_conclusion(), cx);
                }
            }
            stage => self.stage = stage,
        }
    }

    fn request_own_tests(&self, cx: &mut Context<'_>) {
        let groups = cx.layout.select(&self.names);
        let instances = groups.iter().flat_map(|group| cx.layout.members(group));
        cx.steps.push_back(Step::Watch(instances.map(|name| ServiceWatch::of_own_test(name)).collect()));
    }

    fn ask(&self, query: SwitchoverQuery, cx: &mut Context<'_>) -> PeerQuery {
        let mut timeout = POLL_TIMEOUT;
        if matches!(query, SwitchoverQuery::Rejoin { .. }) {
            timeout += cx.layout.advert_timeout();
        }
        cx.steps.push_back(Step::Ask(self.id, query));
        PeerQuery::Sent(cx.now + timeout)
    }

    /// `query` is used if the nodes must be asked.
    fn apply(&mut self, precheck: Precheck, query: PeerQuery, cx: &mut Context<'_>) {
        match precheck {
            Precheck::Ask(command) => self.stage = Stage::Checking(command, query),
            Precheck::Execute(command) if self.kind.is_some() && cx.layout.can_observe() => {
                self.enter(Stage::Before(command), cx.now);
            }
            Precheck::Execute(command) => self.execute(command, cx),
            Precheck::Refuse(outcome) => self.refuse(outcome, cx),
        }
    }

    fn refuse(&mut self, outcome: Outcome, cx: &mut Context<'_>) {
        cx.steps.push_back(Step::Refuse(self.id, outcome));
        self.enter(Stage::Finished, cx.now);
    }

    fn execute(&mut self, command: OperatorCommand, cx: &mut Context<'_>) {
        self.enter(Stage::Executing, cx.now);
        cx.steps.push_back(Step::Execute(command));
    }

    /// Records the VRRP process's reply to the command or to its undo.
    pub(super) fn record_reply(&mut self, reply: OperatorReply, cx: &mut Context<'_>) {
        if let Stage::Undoing(_) = self.stage {
            return self.record_undo(cx.now, outcome_of(&reply));
        }

        self.ended_at = cx.now;
        // The verification shows whether the new master is complete, and clients must not wait for a silent node.
        if !self.is_automatic() && cx.layout.has_nodes() && Takeover::concerns_peers(&reply) {
            self.enter(Stage::TakingOver(Takeover::new(cx.now, reply), PeerQuery::Unsent(cx.now)), cx.now);
        } else {
            self.conclude(Conclusion::unreported(reply), cx);
        }
    }

    /// Records that the command or its undo could not be begun or completed.
    pub(super) fn record_error(&mut self, error: Outcome, cx: &mut Context<'_>) {
        match self.stage {
            Stage::Undoing(_) => self.record_undo(cx.now, error),
            _ if self.is_automatic() => self.fail(error, cx),
            _ => self.refuse(error, cx),
        }
    }

    /// Begins the verification of the executed command, or replies if there is nothing to verify.
    fn conclude(&mut self, conclusion: Conclusion, cx: &mut Context<'_>) {
        let outcome = conclusion.unverified_outcome();
        if self.is_unverified && outcome.is_success() {
            return self.finish(unprobed(&conclusion), cx);
        }
        let Some(kind) = self.kind else { return self.finish(outcome, cx) };
        if !outcome.is_success() {
            return self.fail(outcome, cx);
        }

        let Some(before) = self.before.take() else {
            let has_moved =
                conclusion.has_switched_over() || !kind.moves_away() && cx.layout.has_client_probes();
            let outcome = if has_moved {
                unobserved(&conclusion, cx.layout.has_client_probes())
            } else {
                unprobed(&conclusion)
            };
            return self.finish(outcome, cx);
        };
        let outcome =
            if before.iter().any(GroupObservation::has_probe) { outcome } else { unprobed(&conclusion) };
        let verification = Verification::new(kind, conclusion, before, self.ended_at);
        if verification.is_empty() {
            self.finish(outcome, cx);
        } else {
            self.enter(Stage::Watching(verification.into()), cx.now);
        }
    }

    /// Ends a move that the VRRP process has not completed.
    fn fail(&mut self, outcome: Outcome, cx: &mut Context<'_>) {
        if self.is_automatic() {
            warn!("The automatic switchover has failed: {}", outcome.clone().into_message());
        }
        self.finish(outcome, cx);
    }

    /// Records the result of the undo.
    fn record_undo(&mut self, now: Instant, result: Outcome) {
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
                self.before = observed.map(|groups| groups.iter().filter(is_own).cloned().collect());
                self.execute(command, cx);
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
        cx.records.record_failure(cx.now, &failed);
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
