//! One run of a [`Plan`], and what it records in each step.

use std::collections::BTreeSet;
use std::net::IpAddr;

use vrrpd_proto::engine::Engine;
use vrrpd_proto::vrrp::State;
use vrrpd_simulate::lan::{Host, HostState, Lan, SegmentOutcome};

use super::super::client::loss::SingleLosses;
use super::super::client::scenario::{Event, Scenario};
use super::super::client::site::CHECK;
use super::super::handover::record::Record;
use super::plan::{Plan, STEP};
use super::session::Session;

/// The start of a daemon after a stop or a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Start {
    step: usize,
    node: usize,
}

/// The condition of a node in one step.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeState {
    pub(super) holds_vip: bool,
    pub(super) is_stopping: bool,
    /// Whether the daemon is stopping or does not run.
    pub(super) is_down: bool,
    /// Whether a tracked object lowers the priority or causes FAULT, while the link is up.
    pub(super) is_failing: bool,
    pub(super) is_paused: bool,
    pub(super) has_link: bool,
    pub(super) has_drain_state: bool,
    /// Whether the node has announced VIPs in this step.
    pub(super) has_announced: bool,
}

/// The state of the cluster in one step.
pub(super) struct Sample {
    pub(super) syn: SegmentOutcome,
    pub(super) nodes: Vec<NodeState>,
}

pub(super) struct Run {
    pub(super) samples: Vec<Sample>,
    pub(super) sessions: Vec<Session>,
    starts: Vec<Start>,
}

impl Run {
    /// Runs the plan with the keyword. A daemon starts as soon as its stop has ended.
    pub(super) fn with_keyword(plan: &Plan) -> Self {
        Runner::new(plan, None).run()
    }

    /// Runs the plan without the keyword. Its daemons start when those of `self` did, so that the same nodes win the
    /// same elections, although a drain prolongs a stop.
    pub(super) fn control(&self, plan: &Plan) -> Self {
        Runner::new(plan, Some(&self.starts)).run()
    }

    /// Returns a line for each step in which the state of the cluster has changed.
    pub(super) fn timeline(&self) -> String {
        let mut text = String::new();
        let mut previous = String::new();
        for (step, sample) in self.samples.iter().enumerate() {
            let nodes: Vec<String> = sample.nodes.iter().map(NodeState::describe).collect();
            let line = format!("SYN {:?}; {}", sample.syn, nodes.join("; "));
            if line != previous {
                text += &format!("{step:>5}: {line}\n");
            }
            previous = line;
        }
        text
    }
}

struct Runner<'a> {
    plan: &'a Plan,
    scenario: Scenario,
    lan: Lan<Record>,
    given_starts: Option<&'a [Start]>,
    /// The nodes whose daemon is to start as soon as it has stopped.
    starting: BTreeSet<usize>,
    result: Run,
}

impl<'a> Runner<'a> {
    fn new(plan: &'a Plan, given_starts: Option<&'a [Start]>) -> Self {
        let scenario = plan.scenario(given_starts.is_none());
        let mut lan = scenario.start_cluster(plan.has_fast_handover);
        lan.network.loss_model = Some(Box::new(SingleLosses::new(scenario.seed, plan.site.loss)));

        let sessions = plan.sessions.iter().copied().map(Session::new).collect();
        let result = Run { samples: Vec::new(), sessions, starts: Vec::new() };
        Self { plan, scenario, lan, given_starts, starting: BTreeSet::new(), result }
    }

    fn run(mut self) -> Run {
        let vip = self.plan.site.vips()[0];
        for step in 0..self.plan.length {
            let began = self.lan.now();
            for planned in self.plan.events.iter().filter(|planned| planned.step == step) {
                self.apply(planned.node, planned.event);
            }
            for hiccup in &self.plan.hiccups {
                hiccup.advance(&mut self.lan, step);
            }
            self.start_daemons(step);
            self.lan.run_for(STEP);

            for session in &mut self.result.sessions {
                session.advance(&mut self.lan, vip, step);
            }
            let mut nodes = Vec::new();
            for (node, host) in self.lan.hosts().iter().enumerate() {
                nodes.push(NodeState::of(host, vip, self.lan.observer.has_announced(node, began)));
            }
            self.result.samples.push(Sample { syn: self.lan.syn_outcome(vip), nodes });
        }
        self.result
    }

    fn apply(&mut self, node: usize, event: Event) {
        match event {
            Event::Start => {
                self.lan.set_check(node, CHECK, true).unwrap();
                self.starting.insert(node);
            }
            Event::Restart => {
                self.scenario.apply(&mut self.lan, node, Event::Stop);
                self.starting.insert(node);
            }
            _ => self.scenario.apply(&mut self.lan, node, event),
        }
    }

    fn start_daemons(&mut self, step: usize) {
        for node in 0..self.lan.hosts().len() {
            let host = &self.lan.hosts()[node];
            let start = Start { step, node };
            let is_due = match self.given_starts {
                Some(starts) => starts.contains(&start),
                None => !host.is_stopping() && self.starting.remove(&node),
            };
            if is_due && self.lan.start(node).is_ok() {
                self.result.starts.push(start);
            }
        }
    }
}

impl NodeState {
    fn of(host: &Host, vip: IpAddr, has_announced: bool) -> Self {
        let is_off = matches!(host.state(), HostState::Off | HostState::Stopped | HostState::WorkerDead);
        let has_link = host.links().all(|link| link.up);
        Self {
            holds_vip: host.holds_since(vip).is_some(),
            is_stopping: host.is_stopping(),
            is_down: host.is_stopping() || is_off,
            is_paused: matches!(host.state(), HostState::Paused | HostState::Suspended),
            has_link,
            is_failing: has_link && host.engine().is_some_and(is_failing),
            has_drain_state: host.has_drain_state(),
            has_announced,
        }
    }

    pub(super) fn is_draining(&self) -> bool {
        self.has_drain_state && !self.holds_vip
    }

    pub(super) fn is_forwarding(&self) -> bool {
        self.has_drain_state && self.holds_vip
    }

    fn describe(&self) -> String {
        let mut text = if self.holds_vip { "VIP" } else { "no VIP" }.to_owned();
        for (applies, condition) in [
            (self.is_down, ", down"),
            (self.is_failing, ", failing"),
            (self.is_paused, ", paused"),
            (!self.has_link, ", no link"),
            (self.has_drain_state, ", drain"),
        ] {
            if applies {
                text += condition;
            }
        }
        text
    }
}

fn is_failing(engine: &Engine) -> bool {
    let view = engine.view();
    let (_, status, _) = view.statuses(0, 1).remove(0);
    status.state == State::Fault || !status.penalties.is_empty()
}
