//! Takes the forecast for a scenario, runs its command, and compares the two.

use std::time::Duration;

use vrrpd_control::api::{FindingKind, VipVerdict};
use vrrpd_control::nodes::{Assessment, NodeView, SwitchoverAnswer, SwitchoverQuery};
use vrrpd_proto::engine::OperatorAction;

use super::cluster::{Cluster, Outcome};
use super::config::{NodeConfig, node_name};
use super::scenario::{Command, Fault, Scenario};
use crate::vrrp::harness::conf::{ms, secs};

/// How long a VIP may be on two nodes in a seamless handover. `fast_handover` takes 50 ms.
const OVERLAP: Duration = ms(100);
/// The time to pass on the lease, and to stop and start the services.
const TAKEOVER_TIME: Duration = secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Disagreement {
    AllowedButHarmful,
    VerifiedButNotMoved,
    RefusedButHarmless,
    /// `status` on some node shows a standby without reservation, but the master refuses a switchover.
    StandbyButRefused,
    /// `status` or the forecast has reservations about a cluster without a fault.
    HealthyButDoubted,
}

#[derive(Debug)]
pub(super) struct Comparison<'a> {
    pub(super) scenario: &'a Scenario,
    /// The node on which the command runs.
    pub(super) node: usize,
    pub(super) answer: SwitchoverAnswer,
    pub(super) outcome: Outcome,
    /// Whether the faulty node had the VIPs when the fault began.
    pub(super) is_fault_on_master: bool,
    /// The nodes whose `status` shows a standby without reservation.
    showing_standby: Vec<usize>,
    /// The master's answer to a switchover without options, if there is a master.
    plain_answer: Option<SwitchoverAnswer>,
}

impl<'a> Comparison<'a> {
    pub(super) fn run(scenario: &'a Scenario) -> Self {
        let mut cluster = Cluster::start(scenario);
        let is_fault_on_master = cluster.holders().contains(&scenario.faulty_node);
        cluster.inject_fault();

        let ask = |node, command| query(scenario, command).answer(&cluster.views(node).unwrap());
        let master = cluster.holders().first().copied();
        let node = match scenario.command {
            Command::MaintenanceOff { node } => node,
            _ => master.unwrap_or_else(|| panic!("one fault has left no master: {scenario:?}")),
        };

        let answer = ask(node, scenario.command);
        let plain_answer = master.map(|master| ask(master, Command::Switchover { release: false, to: None }));
        let mut showing_standby = Vec::new();
        for node in 0..scenario.layout.nodes() {
            if cluster.views(node).is_some_and(|views| shows_standby(&views)) {
                showing_standby.push(node);
            }
        }

        let outcome = cluster.execute(node, action(scenario.command, &answer));
        Self { scenario, node, answer, outcome, is_fault_on_master, showing_standby, plain_answer }
    }

    pub(super) fn disagreements(&self) -> impl Iterator<Item = Disagreement> {
        [self.judge_answer(), self.judge_status()].into_iter().flatten()
    }

    pub(super) fn is_rejoin(&self) -> bool {
        matches!(self.scenario.command, Command::MaintenanceOff { .. })
    }

    fn judge_answer(&self) -> Option<Disagreement> {
        let is_harmful = !self.outcome.is_served || self.outcome.outage > self.normal_outage();
        let has_succeeded = self.is_rejoin() || self.has_moved();
        match self.answer {
            SwitchoverAnswer::Refused(_) | SwitchoverAnswer::Unhealthy(_) if has_succeeded && !is_harmful => {
                Some(Disagreement::RefusedButHarmless)
            }
            SwitchoverAnswer::Refused(_) | SwitchoverAnswer::Unhealthy(_) => None,
            SwitchoverAnswer::FailsOwnTest(_)
            | SwitchoverAnswer::UnknownNode(_)
            | SwitchoverAnswer::Progress { .. } => {
                panic!("unexpected answer: {self:?}")
            }
            _ if is_harmful => Some(Disagreement::AllowedButHarmful),
            SwitchoverAnswer::Verified if !has_succeeded => Some(Disagreement::VerifiedButNotMoved),
            SwitchoverAnswer::Verified | SwitchoverAnswer::Unverified => None,
        }
    }

    fn judge_status(&self) -> Option<Disagreement> {
        if !self.showing_standby.is_empty() && matches!(self.plain_answer, Some(SwitchoverAnswer::Refused(_)))
        {
            return Some(Disagreement::StandbyButRefused);
        }

        let is_healthy = self.scenario.fault == Fault::None && !self.is_rejoin();
        let is_trusted = self.showing_standby.len() == self.scenario.layout.nodes()
            && self.plain_answer == Some(SwitchoverAnswer::Verified);
        if is_healthy && !is_trusted {
            return Some(Disagreement::HealthyButDoubted);
        }
        None
    }

    /// Whether one other node has the VIPs, and is the one that `--to` names.
    fn has_moved(&self) -> bool {
        let [holder] = self.outcome.holders_after[..] else { return false };
        holder != self.node && self.scenario.command.target().is_none_or(|target| target == holder)
    }

    /// Returns the outage that docs/reference/switchover.md allows for this kind of handover.
    fn normal_outage(&self) -> Duration {
        let Scenario { layout, command, fault, .. } = self.scenario;
        if self.outcome.holders_after == self.outcome.holders_before {
            return OVERLAP;
        }

        let longest_skew = secs(layout.advert_int + u64::from(*fault == Fault::OtherInterval));
        if layout.has_lease || layout.has_services {
            return longest_skew + TAKEOVER_TIME;
        }
        let keeps_vips = layout.has_fast_handover || NodeConfig::new(self.scenario, self.node).preempts();
        // A third node holds the VIPs until the successor's `preempt_delay` has passed.
        let moves = if *fault == Fault::PreemptDelay { 2 } else { 1 };
        if keeps_vips && !command.has_release() { OVERLAP * moves } else { longest_skew }
    }
}

fn shows_standby(views: &[NodeView]) -> bool {
    let assessment = Assessment::of(views);
    let mut kinds = assessment.findings.iter().map(|finding| &finding.kind);
    assessment.vips.iter().all(|vip| vip.verdict == VipVerdict::Served)
        && !kinds.any(|kind| matches!(kind, FindingKind::NodeDegraded | FindingKind::NoStandby))
}

fn query(scenario: &Scenario, command: Command) -> SwitchoverQuery {
    let names = vec![scenario.layout.unit().to_owned()];
    match command {
        Command::MaintenanceOff { .. } => SwitchoverQuery::Rejoin { names, needs_health: false },
        _ => SwitchoverQuery::Before {
            names,
            to: command.target().map(node_name),
            release: command.has_release(),
        },
    }
}

/// Returns what the supervisor sends to the VRRP process. A refused command runs as if it had been verified.
fn action(command: Command, answer: &SwitchoverAnswer) -> OperatorAction {
    let is_unverified = *answer == SwitchoverAnswer::Unverified;
    match command {
        Command::MaintenanceOff { .. } => OperatorAction::LeaveMaintenance,
        Command::Switchover { release, .. } if is_unverified => OperatorAction::SwitchOver { release },
        Command::MaintenanceOn { release } if is_unverified => {
            OperatorAction::EnterMaintenance { release, force: false }
        }
        Command::Switchover { release, .. } => OperatorAction::VerifiedMove { release, maintenance: false },
        Command::MaintenanceOn { release } => OperatorAction::VerifiedMove { release, maintenance: true },
    }
}
