//! Decides whether a move that no client probe has verified may be undone, and describes the result.

use vrrpd_model::text::quote;
use vrrpd_proto::vrrp::AdminState;

use super::command::MoveCommand;
use super::watched_unit::{Status, WatchedUnit};
use crate::api::Outcome;
use crate::nodes::{Evidence, Role, UnitObservation, probe_remedy};

/// A command after which some VIP is not verified, although a probe runs.
#[derive(Debug)]
pub struct FailedMove {
    command: MoveCommand,
    /// The message for the move itself.
    move_text: String,
    /// All units that the command has moved, including those that are served.
    units: Vec<WatchedUnit>,
}

impl FailedMove {
    pub(super) fn new(command: MoveCommand, move_text: String, units: Vec<WatchedUnit>) -> Self {
        Self { command, move_text, units }
    }

    /// Describes the first failure, for the log.
    pub fn summary(&self) -> String {
        self.failures().into_iter().next().unwrap_or_default()
    }

    /// Returns why the state before the command is not known to be good, or cannot be restored. One obstacle keeps all
    /// units where they are.
    pub fn obstacle(&self) -> Option<String> {
        self.units.iter().find_map(|unit| self.obstacle_for(unit))
    }

    fn obstacle_for(&self, unit: &WatchedUnit) -> Option<String> {
        let (name, before, latest) = (unit.name(), unit.before(), unit.latest());
        let holder = latest.holder.as_deref().unwrap_or("the new master");
        if self.command.moves_away() && !before.role.is_master() {
            return Some(format!("an earlier command has moved {name}"));
        }
        if !matches!(unit.status(), Status::Passed | Status::Unanswered) {
            return Some(format!("{name} is not where the command has moved it"));
        }
        if unit.acts_on_master() {
            return Some(format!("a notify script, FIFO or service acts when {name} becomes MASTER"));
        }
        if let Some(instance) = unverified_before(unit) {
            return Some(format!("no client probe was known to succeed for {instance} before the command"));
        }

        if !self.command.moves_away() {
            let previous = before.holder.as_deref().unwrap_or("the previous master");
            let takes_over = latest.successor.is_some() && latest.successor == before.holder;
            (!takes_over)
                .then(|| format!("{previous} is not known to be healthy and next in the election of {name}"))
        } else if latest.role != Role::Backup || !latest.is_healthy {
            Some(format!("a check or another tracked object of {name} is failing on this node"))
        } else if latest.outranks_holder == Some(false) {
            Some(format!("this node does not have a higher priority for {name} than {holder}"))
        } else {
            None
        }
    }

    /// Returns the outcome of a command that stays in effect because of `obstacle`.
    pub fn kept(&self, obstacle: &str) -> Outcome {
        let mut lines = vec![self.move_text.clone()];
        lines.extend(self.failures());
        let steps: Vec<String> = self.units.iter().filter_map(|unit| self.manual_undo(unit)).collect();
        if !steps.is_empty() {
            lines.push(format!("The move was not undone, because {obstacle}."));
        }
        lines.extend(steps);
        lines.extend(self.remedy());
        Outcome::Failed(lines.join("\n"))
    }

    /// Returns the outcome after an attempt to undo the command. `observed` is the state after that attempt, if it is
    /// known, and `error` is the message of an attempt that has failed.
    pub fn undone(&self, observed: Option<&[UnitObservation]>, error: Option<&str>) -> Outcome {
        let mut lines = self.failures();
        match error {
            None => lines.push("The command was undone.".to_owned()),
            Some(error) => {
                lines.push(format!("The command could not be undone. {}.", error.trim_end_matches('.')))
            }
        }
        for unit in &self.units {
            let current = observed.and_then(|units| units.iter().find(|one| one.name == unit.name()));
            lines.push(match current {
                Some(current) => format!("{}: {}", unit.name(), describe_state(current)),
                None if error.is_none() => format!("{}: {}", unit.name(), describe_state(unit.before())),
                None => format!("{}: before the attempt, {}", unit.name(), describe_state(unit.latest())),
            });
        }
        lines.extend(self.remedy());
        Outcome::Failed(lines.join("\n"))
    }

    fn failures(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for unit in &self.units {
            let (name, state) = (unit.name(), describe_state(unit.latest()));
            match unit.status() {
                Status::Unanswered => lines.extend(unanswered_instances(unit)),
                Status::NotMoved => lines.push(format!(
                    "{name}: this node has not taken over, and {state}; `vrrpd why {}` shows the cause",
                    argument(name)
                )),
                Status::Lost => {
                    lines.push(format!("{name} has moved again before a client probe succeeded: {state}"))
                }
                Status::Open | Status::Stays | Status::Passed => {}
            }
        }
        lines
    }

    /// Returns the commands that move `unit` back, unless it is no longer where this command has moved it.
    fn manual_undo(&self, unit: &WatchedUnit) -> Option<String> {
        if !matches!(unit.status(), Status::Passed | Status::Unanswered) {
            return None;
        }
        let (name, latest) = (argument(unit.name()), unit.latest());
        let preempts = latest.preempts && latest.outranks_holder != Some(false);
        let on_holder =
            format!("`vrrpd switchover {name}` on {}", latest.holder.as_deref().unwrap_or("the new master"));
        let steps = match self.command {
            MoveCommand::Switchover if preempts => format!("`vrrpd switchover --back {name}` on this node"),
            MoveCommand::Switchover => on_holder,
            MoveCommand::MaintenanceOn if preempts => format!("`vrrpd maintenance off {name}` on this node"),
            MoveCommand::MaintenanceOn => {
                format!("`vrrpd maintenance off {name}` on this node, and then {on_holder}")
            }
            _ if unit.before().admin == AdminState::Hold => format!("`vrrpd switchover {name}` on this node"),
            _ => format!("`vrrpd maintenance on {name}` on this node"),
        };
        Some(format!("To undo the move of {}, run {steps}.", unit.name()))
    }

    /// Returns the remedy for the first probe that has failed.
    fn remedy(&self) -> Option<String> {
        for unit in &self.units {
            for (_, evidence) in unit.evidence() {
                if let (Evidence::Unanswered { observer, kind, .. }, Some(holder)) =
                    (evidence, &unit.latest().holder)
                {
                    return Some(probe_remedy(*kind, holder, observer));
                }
            }
        }
        None
    }
}

/// Returns an instance that a node probes, and that was not verified before the command.
fn unverified_before(unit: &WatchedUnit) -> Option<&str> {
    let is_probed = |evidence: &Evidence| !matches!(evidence, Evidence::NoObserver { .. });
    for (before, (name, evidence)) in unit.before().instances.iter().zip(unit.evidence()) {
        if !before.is_verified && (is_probed(&before.evidence) || is_probed(evidence)) {
            return Some(name);
        }
    }
    None
}

fn unanswered_instances(unit: &WatchedUnit) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, evidence) in unit.evidence() {
        lines.push(match (evidence, &unit.latest().holder) {
            (Evidence::Answered { .. } | Evidence::NoObserver { .. }, _) => continue,
            (_, None) => format!("{name}: the new master has stopped advertising"),
            (Evidence::Unanswered { observer, error, .. }, Some(holder)) => {
                format!("{name}: {holder} took over, but the client probe from {observer} fails: {error}")
            }
            (Evidence::Pending, Some(holder)) => {
                format!("{name}: {holder} took over, but no client probe has succeeded since")
            }
        });
    }
    lines
}

/// Returns a clause that names the master, and this node's maintenance or hold.
fn describe_state(unit: &UnitObservation) -> String {
    let master = match &unit.holder {
        Some(holder) if unit.role.is_master() => format!("this node ({holder}) is MASTER"),
        Some(holder) => format!("{holder} is MASTER"),
        None => "no node is known to be MASTER".to_owned(),
    };
    match unit.admin {
        AdminState::Maintenance => format!("{master}, and this node is in maintenance"),
        AdminState::Hold => format!("{master}, and this node does not preempt after its switchover"),
        AdminState::Ordinary | AdminState::Yielding => master,
    }
}

fn argument(name: &str) -> String {
    quote(name).as_deref().unwrap_or("NAME").to_owned()
}
