//! Tests of the stages in which a command waits for the other nodes' reports.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Model, VrrpInstance};
use vrrpd_model::units::{AdvertInterval, Centiseconds, Instant, Vrid};
use vrrpd_proto::engine::{Failback, OperatorAction, OperatorCommand, OperatorReply, TargetOutcome};

use crate::moves::takeover::{STUCK_TIMEOUT, TAKEOVER_TIMEOUT};
use crate::moves::{MoveRequest, Moves, POLL_TIMEOUT, Step};
use crate::nodes::{PeerNames, Progress, SwitchoverAnswer, SwitchoverQuery};

const SWITCHOVER: OperatorAction = OperatorAction::SwitchOver { release: false };
const LEAVE: OperatorAction = OperatorAction::LeaveMaintenance;

/// The moves of a node whose `advert_int` is 10, with a clock.
struct Node {
    moves: Moves,
    now: Instant,
}

impl Node {
    /// Creates a node that has just received a command.
    fn new(has_nodes: bool, action: OperatorAction, to: Option<&str>) -> Self {
        let interval = AdvertInterval::V3(Centiseconds::new(1000).unwrap());
        let instance = VrrpInstance::with_defaults("web", Vrid::new(51).unwrap(), interval);
        let mut model = Model { instances: vec![instance.into()], ..Model::default() };
        if has_nodes {
            model.global.nodes.push(([192, 0, 2, 2], 9165).into());
        }

        let mut moves = Moves::default();
        moves.configure(&model);
        let request =
            MoveRequest { command: command(action), kind: None, to: to.map(str::to_owned), is_forced: false };
        moves.begin(Instant::ZERO, request);
        Self { moves, now: Instant::ZERO }
    }

    /// Creates a node whose VRRP process has just completed a switchover.
    fn after_switchover() -> Self {
        let mut node = Self::new(true, OperatorAction::ForceSwitchOver { release: false }, None);
        assert!(matches!(node.next(), Step::Execute(_)));
        let moved = TargetOutcome::Moved(None, Duration::ZERO, Failback::SwitchoverBack);
        node.moves.record_reply(node.now, 1, OperatorReply::Ended(vec![("web".into(), moved)]));
        node
    }

    /// Advances the clock until there is a step.
    fn next(&mut self) -> Step {
        loop {
            match self.moves.next_step(self.now) {
                Some(step) => return step,
                None => self.now = self.moves.deadline().unwrap(),
            }
        }
    }

    /// Answers each query, given the elapsed time, and returns the first other step.
    fn answer_all(&mut self, answer: impl Fn(Duration) -> SwitchoverAnswer) -> Step {
        loop {
            match self.next() {
                Step::Ask(id, _) => self.moves.record_answer(id, answer(self.elapsed())),
                step => return step,
            }
        }
    }

    fn elapsed(&self) -> Duration {
        self.now.since(Instant::ZERO)
    }
}

fn command(action: OperatorAction) -> OperatorCommand {
    OperatorCommand { id: 1, names: Vec::new(), action, info: Arc::default() }
}

fn progress(progress: Progress) -> SwitchoverAnswer {
    SwitchoverAnswer::Progress {
        takeovers: vec![progress],
        peers: PeerNames::default(),
        without_drain: Vec::new(),
        warnings: Vec::new(),
    }
}

#[track_caller]
fn assert_failure(step: Step, text: &str) {
    let (Step::Refuse(1, outcome) | Step::Reply(1, outcome)) = step else { panic!("{step:?}") };
    assert!(!outcome.is_success(), "{outcome:?}");
    let message = outcome.into_message();
    assert!(message.contains(text), "{message}");
}

#[test]
fn a_command_is_executed_unchanged_if_the_control_process_does_not_answer() {
    assert_eq!(Node::new(false, SWITCHOVER, None).next(), Step::Execute(command(SWITCHOVER)));

    let mut node = Node::new(true, SWITCHOVER, None);
    assert!(matches!(node.next(), Step::Ask(1, SwitchoverQuery::Before { .. })));
    assert!(node.moves.is_busy());
    assert_eq!(node.next(), Step::Execute(command(SWITCHOVER)));
    assert!(!node.moves.is_busy());
}

#[test]
fn a_maintenance_ends_unless_the_control_process_refuses() {
    assert_eq!(
        Node::new(true, LEAVE, None).answer_all(|_| SwitchoverAnswer::Unverified),
        Step::Execute(command(LEAVE))
    );
    for action in [LEAVE, OperatorAction::Return] {
        let step =
            Node::new(true, action, None).answer_all(|_| SwitchoverAnswer::Refused("the reason".to_owned()));
        assert_failure(step, "the reason");
    }
}

#[test]
fn the_end_of_a_maintenance_waits_for_the_checks() {
    for (recovery, end, is_executed) in [(10, 10, true), (40, 32, false)] {
        let mut node = Node::new(true, LEAVE, None);
        let step = node.answer_all(|elapsed| {
            if elapsed.as_secs() < recovery {
                SwitchoverAnswer::Unhealthy(String::new())
            } else {
                SwitchoverAnswer::Unverified
            }
        });
        assert_eq!((matches!(step, Step::Execute(_)), node.elapsed().as_secs()), (is_executed, end));
    }
}

#[test]
fn the_end_of_a_maintenance_waits_for_a_whole_advert_interval() {
    let mut node = Node::new(true, LEAVE, None);
    assert!(matches!(node.next(), Step::Ask(1, SwitchoverQuery::Rejoin { .. })));
    assert_eq!(node.moves.next_step(node.now + Duration::from_secs(10) + POLL_TIMEOUT), None);
}

#[test]
fn a_switchover_to_a_named_node_is_never_executed_unverified() {
    assert_failure(Node::new(false, SWITCHOVER, Some("lb2")).next(), "--to needs a `nodes` line");

    let mut node = Node::new(true, SWITCHOVER, Some("lb2"));
    assert!(matches!(node.next(), Step::Ask(..)));
    assert_failure(node.next(), "could not be polled");
}

#[test]
fn an_incomplete_takeover_fails_soon_unless_a_node_is_working_on_it() {
    let reason = || "the reason".to_owned();
    for (state, limit) in
        [(Progress::Stuck(reason()), STUCK_TIMEOUT), (Progress::Waiting(reason()), TAKEOVER_TIMEOUT)]
    {
        let mut node = Node::after_switchover();
        assert_failure(node.answer_all(|_| progress(state.clone())), "the reason");
        assert_eq!(node.elapsed(), limit);
    }
}

#[test]
fn an_incomplete_takeover_fails_even_if_the_later_polls_are_lost() {
    let step = Node::after_switchover().answer_all(|elapsed| {
        progress(if elapsed.is_zero() { Progress::Stuck("the reason".to_owned()) } else { Progress::Unknown })
    });
    assert_failure(step, "the reason");
}
