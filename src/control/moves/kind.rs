//! The kinds of move that are verified.

use crate::api::ControlCommand;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveKind {
    Switchover,
    MaintenanceOn,
    SwitchoverBack,
    MaintenanceOff,
    /// The automatic switchover of `client_probe ... failover`.
    Failover,
}

impl MoveKind {
    /// Returns `None` unless `command` asks for a verification, which `force` overrides.
    pub fn of(command: &ControlCommand) -> Option<Self> {
        match *command {
            ControlCommand::Switchover { verify: true, force: false, back, .. } => {
                Some(if back { Self::SwitchoverBack } else { Self::Switchover })
            }
            ControlCommand::Maintenance { verify: true, force: false, on, .. } => {
                Some(if on { Self::MaintenanceOn } else { Self::MaintenanceOff })
            }
            _ => None,
        }
    }

    /// Whether the VIPs move to another node, instead of back to this one.
    pub(super) fn moves_away(self) -> bool {
        matches!(self, Self::Switchover | Self::MaintenanceOn | Self::Failover)
    }
}
