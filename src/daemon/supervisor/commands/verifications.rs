//! Holds the reply to `switchover` and `maintenance` back until a client probe has verified the move, and undoes a move
//! that it does not verify.
//!
//! The control process observes the VIPs before the command, repeatedly after it, and once after an undo.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use tracing::warn;
use vrrpd_control::nodes::UnitObservation;
use vrrpd_control::verification::{self, FailedMove, MoveCommand, MoveVerification, Verdict};
use vrrpd_control::{Conclusion, Outcome};
use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{OperatorAction, OperatorCommand};
use vrrpd_sys::kernel;

use super::socket::CommandId;

/// The pause between two observations.
const OBSERVATION_INTERVAL: Duration = Duration::from_millis(50);
/// How long the control process may take for one observation.
const OBSERVATION_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a node with client probes tries to get an observation. It covers the restart of a process.
const RETRY_TIME: Duration = Duration::from_secs(10);

/// The commands whose moves are being verified.
#[derive(Default)]
pub(super) struct Verifications {
    has_client_probes: bool,
    has_nodes: bool,
    entries: Vec<Entry>,
    last_number: u32,
}

/// What the supervisor must do next for a command.
#[derive(Debug)]
pub(super) enum Step {
    /// Ask the control process to observe these names, and pass its answer to [`Verifications::record`] with the number.
    Observe(u32, Vec<String>),
    Execute(OperatorCommand),
    /// Send this to the VRRP process, and pass the result to [`Verifications::record_undo`].
    Undo(OperatorCommand),
    Reply(CommandId, Outcome),
}

struct Entry {
    id: CommandId,
    command: MoveCommand,
    names: Vec<String>,
    stage: Stage,
    /// `None` while the entry waits for another part of the supervisor.
    query: Option<Query>,
}

enum Stage {
    /// The command may still be refused.
    Received,
    /// The command waits for the observation of the state before it.
    Before(OperatorCommand),
    Executing {
        before: Option<Vec<UnitObservation>>,
        replied_at: Option<Instant>,
    },
    Watching(Box<MoveVerification>),
    Undoing(FailedMove),
    /// The undo has ended, with this error if it has failed.
    Undone(FailedMove, Option<String>),
}

/// The attempts to get one observation.
struct Query {
    /// The number and the time of the request that is under way.
    request: Option<(u32, Instant)>,
    /// When to send the request or, once it has been sent, to stop waiting for the answer.
    due: Instant,
    retries_until: Instant,
    answer: Option<Vec<UnitObservation>>,
}

impl Verifications {
    pub(super) fn configure(&mut self, model: &Model) {
        self.has_client_probes = !model.client_probes.is_empty();
        self.has_nodes = !model.global.nodes.is_empty();
    }

    pub(super) fn is_busy(&self) -> bool {
        !self.entries.is_empty()
    }

    /// Records that the command `id` asks for a verification.
    pub(super) fn add(&mut self, id: CommandId, command: MoveCommand, names: Vec<String>) {
        // Only other nodes can probe the VIPs that return to this one.
        if command.moves_away() || (self.has_client_probes && self.has_nodes) {
            self.entries.push(Entry { id, command, names, stage: Stage::Received, query: None });
        }
    }

    /// Discards what is stored for a command that has been answered.
    pub(super) fn finish(&mut self, id: CommandId) {
        self.entries.retain(|entry| entry.id != id);
    }

    /// Holds a command back until the state before it has been observed. Returns it if it needs no observation.
    pub(super) fn before(&mut self, command: OperatorCommand) -> Option<OperatorCommand> {
        let query = (self.has_client_probes || self.has_nodes).then(|| self.query_at(kernel::now()));
        let Some(entry) = self.entry(command.id).filter(|_| query.is_some()) else { return Some(command) };
        entry.stage = Stage::Before(command);
        entry.query = query;
        None
    }

    /// Records that the VRRP process has ended a command.
    pub(super) fn record_reply(&mut self, id: CommandId) {
        if let Some(Entry { stage: Stage::Executing { replied_at, .. }, .. }) = self.entry(id) {
            *replied_at = Some(kernel::now());
        }
    }

    /// Holds the reply to a command back if its move must be verified. Otherwise returns the outcome.
    pub(super) fn after(&mut self, id: CommandId, conclusion: Conclusion) -> Option<Outcome> {
        let outcome = conclusion.outcome();
        let Some(index) = self.entries.iter().position(|entry| entry.id == id) else { return Some(outcome) };
        let entry = self.entries.remove(index);
        if !matches!(outcome, Outcome::Done(_)) {
            return Some(outcome);
        }

        let now = kernel::now();
        match entry.stage {
            Stage::Executing { before: Some(before), replied_at } => {
                let verification =
                    MoveVerification::new(entry.command, conclusion, before, replied_at.unwrap_or(now));
                if verification.is_empty() {
                    return Some(outcome);
                }
                let (stage, query) = (Stage::Watching(verification.into()), Some(self.query_at(now)));
                self.entries.push(Entry { stage, query, ..entry });
                None
            }
            _ if entry.command.moves_away() && !conclusion.has_handed_over() => Some(outcome),
            _ => Some(verification::unobserved(&conclusion, self.has_client_probes)),
        }
    }

    /// Whether the VRRP process is undoing the command `id`.
    pub(super) fn is_undoing(&self, id: CommandId) -> bool {
        self.entries.iter().any(|entry| entry.id == id && matches!(entry.stage, Stage::Undoing(_)))
    }

    /// Records the result of a [`Step::Undo`].
    pub(super) fn record_undo(&mut self, id: CommandId, result: Outcome) {
        let Some(index) = self.entries.iter().position(|entry| entry.id == id) else { return };
        let entry = self.entries.remove(index);
        let Stage::Undoing(failed) = entry.stage else { return };
        let error = match result {
            Outcome::Done(_) => None,
            Outcome::Failed(message)
            | Outcome::Refused { message, .. }
            | Outcome::Planned { message, .. } => Some(message),
        };
        let query = Some(Query { retries_until: Instant::ZERO, ..self.query_at(kernel::now()) });
        self.entries.push(Entry { stage: Stage::Undone(failed, error), query, ..entry });
    }

    /// Records the control process's answer to a [`Step::Observe`].
    pub(super) fn record(&mut self, number: u32, answer: Option<Vec<UnitObservation>>) {
        let mut queries = self.entries.iter_mut().filter_map(|entry| entry.query.as_mut());
        if let Some(query) = queries.find(|query| query.request.is_some_and(|(sent, _)| sent == number)) {
            query.answer = answer;
            query.due = Instant::ZERO;
        }
    }

    /// Waits until [`Self::step`] must be called. Cancel-safe.
    pub(super) async fn wait(&self) {
        match self.entries.iter().filter_map(|entry| Some(entry.query.as_ref()?.due)).min() {
            Some(due) if due <= kernel::now() => {}
            Some(due) => sleep(due.since(kernel::now())).await,
            None => pending().await,
        }
    }

    /// Advances the first command that is due. `is_awaited` tells whether a command's client is still connected.
    pub(super) fn step(&mut self, is_awaited: impl Fn(CommandId) -> bool) -> Option<Step> {
        let now = kernel::now();
        let index = self
            .entries
            .iter()
            .position(|entry| entry.query.as_ref().is_some_and(|query| query.due <= now))?;
        let mut entry = self.entries.remove(index);
        let mut query = entry.query.take()?;
        if matches!(entry.stage, Stage::Watching(_)) && !is_awaited(entry.id) {
            warn!("The command was interrupted, so its move is neither verified nor undone");
            return Some(Step::Reply(entry.id, Outcome::Failed(String::new())));
        }

        let Some((_, requested_at)) = query.request.take() else {
            self.last_number = self.last_number.wrapping_add(1);
            let step = Step::Observe(self.last_number, entry.names.clone());
            let query =
                Query { request: Some((self.last_number, now)), due: now + OBSERVATION_TIMEOUT, ..query };
            self.entries.push(Entry { query: Some(query), ..entry });
            return Some(step);
        };
        if query.answer.is_none() && now < query.retries_until {
            self.entries
                .push(Entry { query: Some(Query { due: now + OBSERVATION_INTERVAL, ..query }), ..entry });
            return None;
        }
        self.advance(entry, requested_at, query.answer)
    }

    /// Acts on an observation that was requested `at` that time, or on its absence.
    fn advance(&mut self, entry: Entry, at: Instant, observed: Option<Vec<UnitObservation>>) -> Option<Step> {
        let id = entry.id;
        match (entry.stage, observed) {
            (Stage::Before(command), before) => {
                self.entries.push(Entry { stage: Stage::Executing { before, replied_at: None }, ..entry });
                Some(Step::Execute(command))
            }
            (Stage::Watching(verification), None) => Some(Step::Reply(id, verification.give_up())),
            (Stage::Watching(verification), Some(observed)) => match verification.observe(at, observed) {
                Verdict::Open(verification) => {
                    let query = Some(self.query_at(kernel::now() + OBSERVATION_INTERVAL));
                    self.entries.push(Entry { stage: Stage::Watching(verification.into()), query, ..entry });
                    None
                }
                Verdict::Passed(outcome) => Some(Step::Reply(id, outcome)),
                Verdict::Failed(failed) => {
                    if let Some(obstacle) = failed.obstacle() {
                        warn!("{}; the command is not undone, because {obstacle}", failed.summary());
                        return Some(Step::Reply(id, failed.kept(&obstacle)));
                    }
                    warn!("{}; undoing the command", failed.summary());
                    let (names, action) = (entry.names.clone(), OperatorAction::Undo);
                    self.entries.push(Entry { stage: Stage::Undoing(failed), ..entry });
                    Some(Step::Undo(OperatorCommand { id, names, action, info: Arc::default() }))
                }
            },
            (Stage::Undone(failed, error), observed) => {
                Some(Step::Reply(id, failed.undone(observed.as_deref(), error.as_deref())))
            }
            (Stage::Received | Stage::Executing { .. } | Stage::Undoing(_), _) => None,
        }
    }

    fn entry(&mut self, id: CommandId) -> Option<&mut Entry> {
        self.entries.iter_mut().find(|entry| entry.id == id)
    }

    fn query_at(&self, due: Instant) -> Query {
        // Without a probe of its own, a node is not delayed for those that other nodes may have.
        let retries_until = if self.has_client_probes { due + RETRY_TIME } else { Instant::ZERO };
        Query { request: None, due, retries_until, answer: None }
    }
}
