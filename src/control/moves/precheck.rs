//! Decides from the other nodes' reports whether a command may run.
//!
//! `switchover` and `maintenance on` are checked with `nodes`. `maintenance off` and `switchover --back` are checked
//! even without, against what this node has observed itself. If the control process does not answer, a command
//! continues as it would without `nodes`, except that `switchover --to` is refused.

use std::time::Duration;

use tracing::info;
use vrrpd_model::text::visible;
use vrrpd_proto::engine::{OperatorAction, OperatorCommand};
use vrrpd_proto::track::RECOVERY_TIME;

use crate::api::{Outcome, RefusalReason};
use crate::nodes::{SwitchoverAnswer, SwitchoverQuery};

/// How long `maintenance off` waits for this node's health checks, as after a reboot, or for a recovering node to be
/// healthy.
const HEALTH_TIMEOUT: Duration = RECOVERY_TIME.saturating_add(Duration::from_secs(2));
/// How long it waits for this node's own test, as after a restart of the service.
const OWN_TEST_TIMEOUT: Duration = Duration::from_secs(10);

const NEEDS_NODES: &str = "--to needs a `nodes` line in `global_defs`. Nothing was changed.";
const NOT_POLLED: &str =
    "The other nodes could not be polled, which --to needs; check `vrrpd nodes`. Nothing was changed.";

/// What follows for a command that has not been executed yet.
#[derive(Debug)]
pub(super) enum Precheck {
    Ask(OperatorCommand),
    Execute(OperatorCommand),
    Refuse(Outcome),
}

impl Precheck {
    /// Returns the first step for a command without `--force`. `has_target` is set if it has `--to`.
    pub(super) fn begin(command: OperatorCommand, has_target: bool, has_nodes: bool) -> Self {
        if has_target && !has_nodes {
            Self::refuse(NEEDS_NODES.to_owned())
        } else if is_rejoin(command.action) || (has_nodes && verified(command.action).is_some()) {
            Self::Ask(command)
        } else {
            Self::Execute(command)
        }
    }

    /// Returns the step after an answer or its timeout. The command was received the time `waited` ago.
    pub(super) fn after(
        command: OperatorCommand,
        answer: Option<SwitchoverAnswer>,
        has_target: bool,
        waited: Duration,
    ) -> Self {
        match answer {
            Some(SwitchoverAnswer::Unhealthy(_)) if waited < HEALTH_TIMEOUT => Self::Ask(command),
            Some(SwitchoverAnswer::FailsOwnTest(_)) if waited < OWN_TEST_TIMEOUT => Self::Ask(command),
            Some(
                SwitchoverAnswer::Refused(message)
                | SwitchoverAnswer::Unhealthy(message)
                | SwitchoverAnswer::FailsOwnTest(message),
            ) => Self::refuse(message),
            Some(SwitchoverAnswer::Verified) => {
                let action = verified(command.action).unwrap_or(command.action);
                Self::Execute(OperatorCommand { action, ..command })
            }
            Some(SwitchoverAnswer::UnknownNode(message)) => {
                Self::Refuse(Outcome::refused(RefusalReason::UnknownName, message))
            }
            _ if has_target => Self::refuse(NOT_POLLED.to_owned()),
            _ => Self::Execute(command),
        }
    }

    fn refuse(message: String) -> Self {
        info!("Command refused: {}", visible(message.lines().next().unwrap_or_default()));
        Self::Refuse(Outcome::Failed(message))
    }
}

/// Returns the query for a command. `to` is the value of `--to`.
pub(super) fn query(
    OperatorCommand { names, action, .. }: &OperatorCommand,
    to: Option<String>,
) -> SwitchoverQuery {
    if is_rejoin(*action) {
        let needs_health = *action == OperatorAction::LeaveMaintenance;
        return SwitchoverQuery::Rejoin { names: names.clone(), needs_health };
    }
    let release = matches!(verified(*action), Some(OperatorAction::VerifiedMove { release: true, .. }));
    SwitchoverQuery::Before { names: names.clone(), to, release }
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
