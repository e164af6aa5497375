//! With `nodes`, holds `switchover` and `maintenance` back until the other nodes have been polled, and their replies
//! until the new master has reported the takeover. `maintenance off` and `switchover --back` are checked even without
//! `nodes`, against what this node has observed itself. The former also waits for this node's health checks.
//!
//! The control process polls. If it does not answer, a command continues as it would without `nodes`, except that
//! `switchover --to` is refused.

use std::collections::HashMap;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{OperatorAction, OperatorCommand, OperatorReply};

use super::outcome::{Conclusion, enters_maintenance, is_master_again, named_peers, switched_over};
use crate::nodes::{PeerNames, Progress, SwitchoverAnswer, SwitchoverQuery};

/// Timeout for a poll of the other nodes. It may have to wait for an earlier poll, and each for a silent node.
pub const POLL_TIMEOUT: Duration = Duration::from_secs(8);
/// How long `maintenance off` waits for this node's health checks, as after a reboot.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause between the queries for an incomplete takeover or for failing checks.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// How long a takeover may be incomplete while no node is working on it. Reports lag behind the adverts.
const STUCK_TIMEOUT: Duration = Duration::from_secs(5);
/// Limit on the whole wait for the new master, which may wait indefinitely for a lease or for fencing.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(300);

const NEEDS_NODES: &str = "--to needs a `nodes` line in `global_defs`. Nothing was changed.";
const NOT_POLLED: &str =
    "The other nodes could not be polled, which --to needs; check `vrrpd nodes`. Nothing was changed.";

/// The commands that are waiting for the other nodes' reports.
#[derive(Debug, Default)]
pub(super) struct PeerChecks {
    is_enabled: bool,
    /// How long the control process may wait for an advert before it polls for the end of a maintenance or hold.
    advert_timeout: Duration,
    checks: Vec<Check>,
    /// The node that `--to` names, for each such command in progress.
    targets: HashMap<u32, String>,
}

/// What follows for a command.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum CheckResult {
    /// Send this query to the control process, and pass its answer to [`PeerChecks::record`].
    Ask(u32, SwitchoverQuery),
    Execute(OperatorCommand),
    /// Reply with this message without executing the command.
    Refuse(u32, String),
    /// Reply with this message that `--to` names no node.
    UnknownNode(u32, String),
    /// Reply to a command that has been executed.
    Conclude(u32, Conclusion),
}

#[derive(Debug)]
struct Check {
    id: u32,
    stage: Stage,
    /// When to send the query or, once it has been sent, to stop waiting for the answer.
    due: Instant,
    is_sent: bool,
    answer: Option<SwitchoverAnswer>,
}

#[derive(Debug)]
enum Stage {
    /// The command was received at the given time.
    Before(OperatorCommand, Instant),
    After {
        reply: OperatorReply,
        began: Instant,
        /// When a node was last seen working on the takeover.
        last_activity: Instant,
        /// The last known progress of each takeover.
        progress: Vec<Progress>,
    },
}

impl PeerChecks {
    pub(super) fn configure(&mut self, model: &Model) {
        self.is_enabled = !model.global.nodes.is_empty();
        self.advert_timeout = SwitchoverQuery::advert_timeout(model);
    }

    pub(super) fn is_busy(&self) -> bool {
        !self.checks.is_empty()
    }

    /// Holds a command back if it ends a maintenance or hold, or moves VIPs without `--force`. Otherwise returns its next
    /// step. `to` is the value of `--to`.
    pub(super) fn before(
        &mut self,
        now: Instant,
        command: OperatorCommand,
        to: Option<String>,
    ) -> Option<CheckResult> {
        if !self.is_enabled && to.is_some() {
            return Some(CheckResult::Refuse(command.id, NEEDS_NODES.to_owned()));
        }
        let is_checked = is_rejoin(command.action) || (self.is_enabled && verified(command.action).is_some());
        if !is_checked {
            return Some(CheckResult::Execute(command));
        }
        self.targets.extend(to.map(|node| (command.id, node)));
        self.add(command.id, Stage::Before(command, now), now);
        None
    }

    /// Discards what is stored for a command that has been answered.
    pub(super) fn finish(&mut self, id: u32) {
        self.targets.remove(&id);
    }

    /// Holds the reply to a command back if it has moved VIPs, names a peer, or has begun a maintenance, of which the
    /// other nodes must know before this one reboots. Otherwise returns the conclusion.
    pub(super) fn after(&mut self, now: Instant, id: u32, reply: OperatorReply) -> Option<Conclusion> {
        let progress = vec![Progress::Unknown; switched_over(&reply).len()];
        let concerns_peers = !progress.is_empty()
            || !named_peers(&reply).is_empty()
            || enters_maintenance(&reply)
            || is_master_again(&reply);
        if !self.is_enabled || !concerns_peers {
            return Some(Conclusion::unreported(reply));
        }
        self.add(id, Stage::After { reply, began: now, last_activity: now, progress }, now);
        None
    }

    /// Records the control process's answer to [`CheckResult::Ask`].
    pub(super) fn record(&mut self, id: u32, answer: SwitchoverAnswer) {
        if let Some(check) = self.checks.iter_mut().find(|check| check.id == id && check.is_sent) {
            check.answer = Some(answer);
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.checks.iter().map(|check| check.due).min()
    }

    /// Returns what follows for the first command that is due.
    pub(super) fn step(&mut self, now: Instant) -> Option<CheckResult> {
        while let Some(index) =
            self.checks.iter().position(|check| check.answer.is_some() || check.due <= now)
        {
            let check = &mut self.checks[index];
            if !check.is_sent {
                check.is_sent = true;
                check.due = now + POLL_TIMEOUT;
                let query = check.stage.query(self.targets.get(&check.id).cloned());
                if matches!(query, SwitchoverQuery::Rejoin { .. }) {
                    check.due = check.due + self.advert_timeout;
                }
                return Some(CheckResult::Ask(check.id, query));
            }
            let check = self.checks.remove(index);
            if let Some(step) = self.advance(now, check) {
                return Some(step);
            }
        }
        None
    }

    fn add(&mut self, id: u32, stage: Stage, due: Instant) {
        self.checks.push(Check { id, stage, due, is_sent: false, answer: None });
    }

    /// Acts on an answer or its timeout. Returns `None` if the nodes are to be polled again.
    fn advance(&mut self, now: Instant, Check { id, stage, answer, .. }: Check) -> Option<CheckResult> {
        Some(match (stage, answer) {
            (Stage::Before(command, since), Some(SwitchoverAnswer::Unhealthy(_)))
                if now.since(since) < HEALTH_TIMEOUT =>
            {
                self.add(id, Stage::Before(command, since), now + RETRY_INTERVAL);
                return None;
            }
            (
                Stage::Before(..),
                Some(SwitchoverAnswer::Refused(message) | SwitchoverAnswer::Unhealthy(message)),
            ) => CheckResult::Refuse(id, message),
            (Stage::Before(command, _), Some(SwitchoverAnswer::Verified)) => {
                CheckResult::Execute(OperatorCommand {
                    action: verified(command.action).unwrap_or(command.action),
                    ..command
                })
            }
            (Stage::Before(..), Some(SwitchoverAnswer::UnknownNode(message))) => {
                CheckResult::UnknownNode(id, message)
            }
            (Stage::Before(..), _) if self.targets.contains_key(&id) => {
                CheckResult::Refuse(id, NOT_POLLED.to_owned())
            }
            (Stage::Before(command, _), _) => CheckResult::Execute(command),
            (Stage::After { reply, began, mut last_activity, mut progress }, answer) => {
                let (reported, peers, warnings) = match answer {
                    Some(SwitchoverAnswer::Progress { takeovers, peers, warnings, .. }) => {
                        (takeovers, peers, warnings)
                    }
                    _ => (Vec::new(), PeerNames::default(), Vec::new()),
                };
                if reported.iter().any(|one| matches!(one, Progress::Waiting(_))) {
                    last_activity = now;
                }
                // A lost poll must not turn a takeover that is known to be incomplete into a success.
                for (last, new) in
                    progress.iter_mut().zip(reported).filter(|(_, new)| *new != Progress::Unknown)
                {
                    *last = new;
                }
                let is_settled =
                    !progress.iter().any(|one| matches!(one, Progress::Waiting(_) | Progress::Stuck(_)));
                if !is_settled
                    && now.since(last_activity) < STUCK_TIMEOUT
                    && now.since(began) < TAKEOVER_TIMEOUT
                {
                    self.add(
                        id,
                        Stage::After { reply, began, last_activity, progress },
                        now + RETRY_INTERVAL,
                    );
                    return None;
                }
                CheckResult::Conclude(id, Conclusion::new(reply, progress, peers).with_warnings(warnings))
            }
        })
    }
}

impl Stage {
    fn query(&self, to: Option<String>) -> SwitchoverQuery {
        match self {
            Self::Before(OperatorCommand { names, action, .. }, _) if is_rejoin(*action) => {
                let needs_health = *action == OperatorAction::LeaveMaintenance;
                SwitchoverQuery::Rejoin { names: names.clone(), needs_health }
            }
            Self::Before(OperatorCommand { names, action, .. }, _) => {
                let release =
                    matches!(verified(*action), Some(OperatorAction::VerifiedMove { release: true, .. }));
                SwitchoverQuery::Before { names: names.clone(), to, release }
            }
            Self::After { reply, .. } => {
                SwitchoverQuery::After { moved: switched_over(reply), to, peers: named_peers(reply) }
            }
        }
    }
}

/// Whether `action` lets this node preempt again.
fn is_rejoin(action: OperatorAction) -> bool {
    matches!(action, OperatorAction::LeaveMaintenance | OperatorAction::Return)
}

/// Returns the form of `action` for a verified standby, or `None` if it needs no standby.
fn verified(action: OperatorAction) -> Option<OperatorAction> {
    match action {
        OperatorAction::SwitchOver { release } => {
            Some(OperatorAction::VerifiedMove { release, maintenance: false })
        }
        OperatorAction::EnterMaintenance { release, force: false } => {
            Some(OperatorAction::VerifiedMove { release, maintenance: true })
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use vrrpd_model::config::VrrpInstance;
    use vrrpd_model::units::{AdvertInterval, Centiseconds, Vrid};
    use vrrpd_proto::engine::{Failback, TargetOutcome};

    use super::*;
    use crate::api::Outcome;

    fn enabled() -> PeerChecks {
        PeerChecks { is_enabled: true, ..PeerChecks::default() }
    }

    fn command(action: OperatorAction) -> OperatorCommand {
        OperatorCommand { id: 1, names: Vec::new(), action, info: Arc::default() }
    }

    fn answer(progress: Progress) -> SwitchoverAnswer {
        SwitchoverAnswer::Progress {
            takeovers: vec![progress],
            peers: PeerNames::default(),
            without_drain: Vec::new(),
            warnings: Vec::new(),
        }
    }

    fn has_failed_for_the_reason(step: &CheckResult) -> bool {
        let CheckResult::Conclude(1, conclusion) = step else { return false };
        matches!(conclusion.outcome(), Outcome::Failed(text) if text.contains("the reason"))
    }

    /// Advances `now` until there is a step.
    fn next(checks: &mut PeerChecks, now: &mut Instant) -> CheckResult {
        loop {
            match checks.step(*now) {
                Some(step) => return step,
                None => *now = checks.deadline().unwrap(),
            }
        }
    }

    #[test]
    fn a_command_is_executed_unchanged_if_the_control_process_does_not_answer() {
        let switchover = || command(OperatorAction::SwitchOver { release: false });
        assert!(PeerChecks::default().before(Instant::ZERO, switchover(), None).is_some());
        let (mut checks, mut now) = (enabled(), Instant::ZERO);
        assert!(
            checks
                .before(Instant::ZERO, command(OperatorAction::ForceSwitchOver { release: false }), None)
                .is_some()
        );
        assert!(checks.before(Instant::ZERO, switchover(), None).is_none());
        assert!(matches!(next(&mut checks, &mut now), CheckResult::Ask(1, SwitchoverQuery::Before { .. })));
        assert_eq!(next(&mut checks, &mut now), CheckResult::Execute(switchover()));
        assert!(!checks.is_busy());
    }

    #[test]
    fn a_maintenance_ends_unless_the_control_process_refuses() {
        let (leave, back) = (OperatorAction::LeaveMaintenance, OperatorAction::Return);
        for (action, answer, expected) in [
            (leave, SwitchoverAnswer::Unverified, CheckResult::Execute(command(leave))),
            (leave, SwitchoverAnswer::Refused(String::new()), CheckResult::Refuse(1, String::new())),
            (back, SwitchoverAnswer::Refused(String::new()), CheckResult::Refuse(1, String::new())),
        ] {
            let (mut checks, mut now) = (enabled(), Instant::ZERO);
            assert_eq!(checks.before(Instant::ZERO, command(action), None), None);
            assert!(matches!(
                next(&mut checks, &mut now),
                CheckResult::Ask(1, SwitchoverQuery::Rejoin { .. })
            ));
            checks.record(1, answer);
            assert_eq!(next(&mut checks, &mut now), expected);
        }
    }

    #[test]
    fn the_end_of_a_maintenance_waits_thirty_seconds_for_the_checks() {
        let leave = || command(OperatorAction::LeaveMaintenance);
        for (recovery, end, expected) in
            [(10, 10, CheckResult::Execute(leave())), (40, 30, CheckResult::Refuse(1, String::new()))]
        {
            let (mut checks, mut now) = (enabled(), Instant::ZERO);
            assert_eq!(checks.before(Instant::ZERO, leave(), None), None);
            let last = loop {
                match next(&mut checks, &mut now) {
                    CheckResult::Ask(id, _) if now.since(Instant::ZERO).as_secs() < recovery => {
                        checks.record(id, SwitchoverAnswer::Unhealthy(String::new()))
                    }
                    CheckResult::Ask(id, _) => checks.record(id, SwitchoverAnswer::Unverified),
                    step => break step,
                }
            };
            assert_eq!((last, now.since(Instant::ZERO).as_secs()), (expected, end));
        }
    }

    #[test]
    fn the_end_of_a_maintenance_waits_for_a_whole_advert_interval() {
        let interval = AdvertInterval::V3(Centiseconds::new(1000).unwrap());
        let instance = VrrpInstance::with_defaults("web", Vrid::new(51).unwrap(), interval);
        let mut model = Model { instances: vec![instance.into()], ..Model::default() };
        model.global.nodes.push(([192, 0, 2, 2], 9165).into());
        let mut checks = PeerChecks::default();
        checks.configure(&model);

        assert_eq!(checks.before(Instant::ZERO, command(OperatorAction::LeaveMaintenance), None), None);
        let mut now = Instant::ZERO;
        assert!(matches!(next(&mut checks, &mut now), CheckResult::Ask(..)));
        assert_eq!(checks.step(now + interval.duration() + POLL_TIMEOUT), None);
    }

    #[test]
    fn a_switchover_to_a_named_node_is_never_executed_unverified() {
        let begin = |checks: &mut PeerChecks| {
            checks.before(
                Instant::ZERO,
                command(OperatorAction::SwitchOver { release: false }),
                Some("lb2".to_owned()),
            )
        };
        assert_eq!(begin(&mut PeerChecks::default()), Some(CheckResult::Refuse(1, NEEDS_NODES.to_owned())));
        let (mut checks, mut now) = (enabled(), Instant::ZERO);
        assert_eq!(begin(&mut checks), None);
        assert!(matches!(next(&mut checks, &mut now), CheckResult::Ask(..)));
        assert_eq!(next(&mut checks, &mut now), CheckResult::Refuse(1, NOT_POLLED.to_owned()));
    }

    #[test]
    fn an_incomplete_takeover_fails_soon_unless_a_node_is_working_on_it() {
        let reason = || "the reason".to_owned();
        for (progress, limit) in
            [(Progress::Stuck(reason()), STUCK_TIMEOUT), (Progress::Waiting(reason()), TAKEOVER_TIMEOUT)]
        {
            let mut checks = enabled();
            let moved = TargetOutcome::Moved(None, Duration::ZERO, Failback::SwitchoverBack);
            assert_eq!(
                checks.after(Instant::ZERO, 1, OperatorReply::Ended(vec![("web".into(), moved)])),
                None
            );
            let began = checks.deadline().unwrap();
            let mut now = began;
            let last = loop {
                match next(&mut checks, &mut now) {
                    CheckResult::Ask(id, _) => checks.record(id, answer(progress.clone())),
                    step => break step,
                }
            };
            assert!(has_failed_for_the_reason(&last), "{last:?}");
            assert_eq!(now.since(began), limit);
        }
    }

    #[test]
    fn an_incomplete_takeover_fails_even_if_the_later_polls_are_lost() {
        let (mut checks, mut now) = (enabled(), Instant::ZERO);
        let moved = TargetOutcome::Moved(None, Duration::ZERO, Failback::SwitchoverBack);
        assert_eq!(checks.after(Instant::ZERO, 1, OperatorReply::Ended(vec![("web".into(), moved)])), None);
        let mut first = Some(Progress::Stuck("the reason".to_owned()));
        let last = loop {
            match next(&mut checks, &mut now) {
                CheckResult::Ask(id, _) => {
                    checks.record(id, answer(first.take().unwrap_or(Progress::Unknown)))
                }
                step => break step,
            }
        };
        assert!(has_failed_for_the_reason(&last), "{last:?}");
    }
}
