//! Passes commands, replies and observations to the moves that they concern, and collects the resulting steps.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tracing::warn;
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{CommandInfo, OperatorAction, OperatorCommand, OperatorReply};
use vrrpd_proto::health::Problem;

use super::active_move::{ActiveMove, Context, OBSERVATION_INTERVAL};
use super::failover::Decision;
use super::layout::Layout;
use super::observations::Observations;
use super::outcome::Conclusion;
use super::records::{MoveRecords, MoveStatus};
use super::step::{MoveRequest, ServiceWatch, Step};
use crate::api::Outcome;
use crate::nodes::{FailoverObservation, GroupObservation, SwitchoverAnswer, escape};

/// How often groups with `failover` are observed. A master then knows of a failing probe within a second.
const FAILOVER_INTERVAL: Duration = Duration::from_millis(800);
/// How often they are observed from then on, until the own tests have decided.
const DECISION_INTERVAL: Duration = Duration::from_millis(250);
/// How often groups are observed only because a warning about a failed move may end.
const WARNING_INTERVAL: Duration = Duration::from_secs(5);

/// The moves of one node.
#[derive(Debug, Default)]
pub struct Moves {
    layout: Layout,
    /// The commands that wait for the result of an earlier, equal one.
    queued: Vec<MoveRequest>,
    moves: Vec<ActiveMove>,
    records: MoveRecords,
    observations: Observations,
    /// The ID of the last automatic switchover. These count down from the highest, and those of commands up from 1.
    last_automatic_id: u32,
    published: Vec<MoveStatus>,
    /// Whether the statuses may differ from `published`.
    has_changed: bool,
    steps: VecDeque<Step>,
}

impl Moves {
    /// Creates the state machine, with the `records` from before an upgrade. [`Self::configure`] must follow.
    pub fn new(records: MoveRecords) -> Self {
        Self { records, ..Self::default() }
    }

    pub fn configure(&mut self, model: &Model) {
        let earlier = std::mem::replace(&mut self.layout, Layout::of(model));
        self.records.configure(&earlier, &self.layout);
        self.has_changed = true;
    }

    /// Returns what an upgrade must hand over.
    pub fn records(&self) -> &MoveRecords {
        &self.records
    }

    /// Returns the content of the last [`Step::Publish`], for a new control process.
    pub fn published(&self) -> &[MoveStatus] {
        &self.published
    }

    pub fn problems(&self) -> Vec<Problem> {
        self.records.problems(&self.layout)
    }

    /// Whether a move is in progress that an upgrade would interrupt.
    pub fn is_busy(&self) -> bool {
        !self.queued.is_empty() || self.moves.iter().any(ActiveMove::is_busy) || !self.steps.is_empty()
    }

    /// Takes an operator command. A [`Step::Refuse`] or [`Step::Reply`] with its ID follows.
    pub fn begin(&mut self, now: Instant, request: MoveRequest) {
        if self.must_wait(&request) {
            return self.queued.push(request);
        }

        if moves_vips(request.command.action) {
            for group in self.layout.select(&request.command.names) {
                self.records.clear_result(&group);
            }
        }
        let (moves, mut cx) = self.moves_and_context(now);
        moves.push(ActiveMove::of_command(request, &mut cx));
    }

    fn must_wait(&self, request: &MoveRequest) -> bool {
        let Some(kind) = request.kind else { return false };
        let groups = self.layout.select(&request.command.names);
        let releases = matches!(
            request.command.action,
            OperatorAction::SwitchOver { release: true }
                | OperatorAction::EnterMaintenance { release: true, .. }
        );
        self.moves.iter().any(|one| one.delays(kind, &groups, releases))
    }

    /// Records the answer to a [`Step::Ask`].
    pub fn record_answer(&mut self, id: u32, answer: SwitchoverAnswer) {
        if let Some(active) = find(&mut self.moves, id) {
            active.record_answer(answer);
        }
    }

    /// Records the VRRP process's reply to a [`Step::Execute`].
    pub fn record_reply(&mut self, now: Instant, id: u32, reply: OperatorReply) {
        let (moves, mut cx) = self.moves_and_context(now);
        match find(moves, id) {
            Some(active) => active.record_reply(reply, &mut cx),
            None => cx.steps.push_back(Step::Reply(id, Conclusion::unreported(reply).unverified_outcome())),
        }
    }

    /// Records that a [`Step::Execute`] could not be begun or completed.
    pub fn record_error(&mut self, now: Instant, id: u32, error: Outcome) {
        let (moves, mut cx) = self.moves_and_context(now);
        match find(moves, id) {
            Some(active) => active.record_error(error, &mut cx),
            None => cx.steps.push_back(Step::Refuse(id, error)),
        }
    }

    /// Records the answer to a [`Step::Observe`], which is `None` if the state is unknown.
    pub fn record_observation(&mut self, now: Instant, number: u32, observed: Option<&[GroupObservation]>) {
        if let Some(at) = self.observations.take_answered(number) {
            self.apply_observation(now, at, observed);
        }
    }

    /// Returns when to call [`Self::next_step`] again, after it has returned `None`.
    pub fn deadline(&self) -> Option<Instant> {
        let observation = self.observations.timeout().or_else(|| self.next_observation());
        self.moves.iter().filter_map(ActiveMove::query_deadline).chain(observation).min()
    }

    /// Returns what the supervisor must do now. Call it after every other method, until it returns `None`.
    pub fn next_step(&mut self, now: Instant) -> Option<Step> {
        if let Some(at) = self.observations.take_overdue(now) {
            self.apply_observation(now, at, None);
        }
        self.moves.retain(|one| !one.is_finished());
        for request in std::mem::take(&mut self.queued) {
            self.begin(now, request);
        }
        let is_due = |active: &ActiveMove| active.query_deadline().is_some_and(|at| at <= now);
        while let Some(index) = self.moves.iter().position(is_due) {
            let (moves, mut cx) = self.moves_and_context(now);
            moves[index].advance_query(&mut cx);
        }

        // First, so that no node and no command sees the effect of a step without its status.
        self.publish().or_else(|| self.steps.pop_front()).or_else(|| self.request_observation(now))
    }

    fn apply_observation(&mut self, now: Instant, at: Instant, observed: Option<&[GroupObservation]>) {
        let (moves, mut cx) = self.moves_and_context(now);
        for active in moves {
            active.observe(at, observed, &mut cx);
        }

        let mut watches = Vec::new();
        for group in observed.unwrap_or_default() {
            self.records.observe(now, group);
            if let Some(failover) = &group.failover {
                watches.extend(self.watches(&group.name, failover));
                self.review_failover(now, group, failover);
            }
        }
        if !watches.is_empty() {
            self.steps.push_back(Step::Watch(watches));
        }
    }

    /// Returns the instances of `group` for whose own tests a decision may wait.
    fn watches(&self, group: &str, observed: &FailoverObservation) -> Vec<ServiceWatch> {
        let mut watches = Vec::new();
        for probe in self.layout.failover_probes(group) {
            let failures =
                observed.failures.iter().find(|failures| failures.instance == escape(&probe.instance));
            if let Some(failures) = failures {
                watches
                    .push(ServiceWatch { instance: probe.instance.clone(), failed: failures.paths.clone() });
            } else if observed.awaits_own_test {
                watches.push(ServiceWatch::of_own_test(&probe.instance));
            }
        }
        watches
    }

    fn review_failover(&mut self, now: Instant, group: &GroupObservation, observed: &FailoverObservation) {
        // A reload may have removed the keyword since the observation.
        let Some(probe) = self.layout.failover_probes(&group.name).first() else { return };
        let instance = probe.instance.clone();
        if let Some(master) = observed.reported_master {
            self.steps.push_back(Step::ReportMaster(instance.clone(), master));
        }

        let is_moving = self.moves.iter().any(|one| one.groups().contains(&group.name));
        let Some(decision) = self.records.failover(&group.name).observe(now, group, observed, is_moving)
        else {
            return;
        };
        match decision {
            Decision::GiveWay(reason) => {
                warn!("({}) switching over, because {reason}", group.name);
                self.give_way(
                    now,
                    automatic_command(instance, OperatorAction::Failover, group, reason),
                    group,
                );
            }
            Decision::BeginUnserving(reason) => {
                warn!("({}) this node is unserving, because {reason}", group.name);
                let command = automatic_command(instance, OperatorAction::BeginUnserving, group, reason);
                self.steps.push_back(Step::Execute(command));
            }
            Decision::EndUnserving => {
                let command = automatic_command(instance, OperatorAction::EndUnserving, group, String::new());
                self.steps.push_back(Step::Execute(command));
            }
        }
    }

    fn give_way(&mut self, now: Instant, command: OperatorCommand, group: &GroupObservation) {
        self.last_automatic_id = self.last_automatic_id.wrapping_sub(1);
        let command = OperatorCommand { id: self.last_automatic_id, ..command };

        self.records.clear_result(&group.name);
        let (moves, mut cx) = self.moves_and_context(now);
        moves.push(ActiveMove::automatic(command, group.clone(), &mut cx));
    }

    /// Returns when the groups with `failover` or with a warning are due, if there are any.
    fn next_watch(&self) -> Option<Instant> {
        let interval = if self.layout.with_failover().next().is_none() {
            self.records.with_suspects().next().map(|_| WARNING_INTERVAL)?
        } else if self.records.awaits_confirmation() || self.moves.iter().any(ActiveMove::may_need_polls) {
            OBSERVATION_INTERVAL
        } else if self.records.is_deciding() {
            DECISION_INTERVAL
        } else {
            FAILOVER_INTERVAL
        };
        Some(self.observations.next_periodic(interval))
    }

    fn next_observation(&self) -> Option<Instant> {
        self.moves.iter().filter_map(ActiveMove::next_observation).chain(self.next_watch()).min()
    }

    fn request_observation(&mut self, now: Instant) -> Option<Step> {
        let is_due = match self.observations.pending_since() {
            Some(since) => self.moves.iter().any(|one| one.needs_newer_than(since)),
            None => self.next_observation().is_some_and(|due| due <= now),
        };
        if !is_due {
            return None;
        }

        // The watched groups are always included, because this request may replace one for them.
        let mut groups: BTreeSet<&String> = self.layout.with_failover().collect();
        groups.extend(self.records.with_suspects());
        groups.extend(
            self.moves.iter().filter(|one| one.next_observation().is_some()).flat_map(ActiveMove::groups),
        );
        let names =
            groups.into_iter().filter_map(|group| self.layout.members(group).first()).cloned().collect();
        Some(Step::Observe(self.observations.request(now), names))
    }

    fn publish(&mut self) -> Option<Step> {
        if !std::mem::take(&mut self.has_changed) {
            return None;
        }
        let moving: BTreeSet<&String> =
            self.moves.iter().filter(|one| one.has_begun()).flat_map(ActiveMove::groups).collect();
        let groups: BTreeSet<&String> = self.records.groups().chain(moving.iter().copied()).collect();

        let mut statuses = Vec::new();
        for group in groups {
            statuses.extend(self.records.status(group, moving.contains(group), &self.layout));
        }
        if statuses == self.published {
            return None;
        }
        self.published.clone_from(&statuses);
        Some(Step::Publish(statuses))
    }

    fn moves_and_context(&mut self, now: Instant) -> (&mut Vec<ActiveMove>, Context<'_>) {
        self.has_changed = true;
        let Self { moves, layout, records, steps, .. } = self;
        (moves, Context { now, layout, records, steps })
    }
}

/// Returns a command of `client_probe ... failover` for the group of `instance`. It awaits no reply.
fn automatic_command(
    instance: String,
    action: OperatorAction,
    group: &GroupObservation,
    reason: String,
) -> OperatorCommand {
    let info = CommandInfo {
        at: group.at.0.timestamp().try_into().unwrap_or_default(),
        by: "vrrpd".to_owned(),
        reason,
        is_automatic: true,
        own_test_failed: group.fails_own_test,
        ..CommandInfo::default()
    };
    OperatorCommand { id: 0, names: vec![instance], action, info: Arc::new(info) }
}

fn find(moves: &mut [ActiveMove], id: u32) -> Option<&mut ActiveMove> {
    moves.iter_mut().find(|one| one.id() == id && !one.is_finished())
}

fn moves_vips(action: OperatorAction) -> bool {
    !matches!(
        action,
        OperatorAction::Announce
            | OperatorAction::ConfirmFenced
            | OperatorAction::Pause
            | OperatorAction::Service(_)
    )
}
