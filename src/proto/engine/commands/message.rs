//! Operator commands and their replies, as the supervisor and the VRRP process exchange them.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Priority;

use crate::takeover::coordinator::FailedService;
use crate::takeover::fence::ConfirmationResult;
use crate::takeover::services::{Failure, ServiceState};
use crate::vrrp::{AdminState, State};

/// An operator command for instances, sync groups or services.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatorCommand {
    /// Matches the reply to this command; 0 if no reply is awaited.
    pub number: u32,
    /// Names of instances and sync groups. An empty list means all instances.
    pub names: Vec<String>,
    /// The operation to perform.
    pub task: OperatorAction,
    /// The command's author, reason and time limit.
    pub remark: Arc<CommandInfo>,
}

impl OperatorCommand {
    /// Returns the administrative state `duty` with this command's author, reason and time limit.
    pub(super) fn with(&self, duty: AdminState) -> AdminOverride {
        AdminOverride { duty, remark: self.remark.clone() }
    }
}

/// The author, time, reason and time limit of an operator command. Stored as JSON in the maintenance file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandInfo {
    /// When the command was given, in seconds since the Unix epoch.
    pub at: u64,
    /// The user that gave the command.
    pub by: String,
    /// The free text of `--reason`.
    #[serde(default)]
    pub reason: String,
    /// When the command's effect expires, in seconds since the Unix epoch.
    #[serde(default)]
    pub until: Option<u64>,
    /// The command's effect ends at the next boot.
    #[serde(default)]
    pub until_boot: bool,
}

/// The operation of an operator command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperatorAction {
    /// Announce the VIPs again.
    Announce,
    /// Move the VIPs to a peer and leave them there.
    SwitchOver {
        /// Remove the VIPs before a peer has become MASTER. A peer with `nopreempt` does not take over otherwise.
        release: bool,
    },
    /// Like [`Self::SwitchOver`], even if a service fails to stop.
    ForceSwitchOver {
        /// Remove the VIPs before a peer has become MASTER.
        release: bool,
    },
    /// Undo a switchover, so that the configured priorities decide again.
    Return,
    /// Move the VIPs to a peer and stay out of the election.
    EnterMaintenance {
        /// Remove the VIPs before a peer has become MASTER.
        release: bool,
        /// Enter maintenance mode even if no peer takes over.
        force: bool,
    },
    /// Confirm manually that the named nodes are powered off, so that they need not be fenced.
    ConfirmFenced,
    /// Take part in the election again.
    LeaveMaintenance,
    /// Act on the one service that the command names.
    Service(ServiceAction),
}

/// The reply to an operator command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperatorReply {
    /// No instance or sync group has this name. The second field is a similar name that exists.
    Unknown(String, Option<String>),
    /// An earlier command for this instance or sync group is still in progress, so nothing was changed.
    Busy(Arc<str>),
    /// The outcome for each instance or sync group, by name.
    Ended(Vec<(Arc<str>, TargetOutcome)>),
    /// The result of [`OperatorAction::Service`].
    Service(ServiceAnswer),
}

/// The address and priority of the peer that is MASTER, if one is known.
pub type CurrentMaster = Option<(IpAddr, Priority)>;

/// The outcome of an operator command for one instance or sync group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TargetOutcome {
    /// The VIPs were announced.
    Announced,
    /// The VIPs were not announced, because the last `announce` was less than a second ago.
    TooSoon,
    /// The instance is not MASTER but in this state, and this peer is MASTER.
    NotMaster(State, CurrentMaster),
    /// This peer holds the VIP and has started its services, after an outage of this length.
    HandedOver(CurrentMaster, Duration, WayBack),
    /// A peer has advertised for longer than the timeouts of its services, but has not confirmed that they started.
    Unconfirmed {
        /// The source address of the peer's adverts.
        peer: IpAddr,
        /// A failed start would have made the peer release the VIP by now. `on_fail retry` prevents that.
        is_conclusive: bool,
        /// How to move the VIP back.
        way_back: WayBack,
    },
    /// The command was undone for this reason; the flag is set if the VIP and all services are up here again.
    Undone(Abort, bool),
    /// `maintenance --force` is in effect although no peer completed the takeover.
    ForcedOut(Abort),
    /// Precedes the outcome of a move that went on after a failed stop: the service may still run here.
    LeftRunning {
        /// The service that failed to stop; `None` stands for one that a reload has removed.
        error: Option<FailedService>,
        /// `--force` was given, or the peer fences this node.
        is_accepted: bool,
    },
    /// This node became MASTER, but its services did not start.
    NotStarted(Option<FailedService>),
    /// A later command ended the wait for the peer's services.
    Cancelled,
    /// The instance is in maintenance and this peer advertises; the state of the peer's services is unknown.
    InMaintenanceUnverified(IpAddr),
    /// No peer took over within this time, so this node is MASTER. The flag is set if it had released the VIPs meanwhile.
    NoPeerTookOver(Duration, bool),
    /// A peer could not take over because etcd is unreachable, so nothing was changed.
    NoStore,
    /// etcd would not grant a peer the lease, for this reason, so nothing was changed.
    NoGrant(String),
    /// Nothing was changed, because this service is unmanaged.
    Unmanaged(String),
    /// The instance is in maintenance, and this peer is MASTER.
    InMaintenance(CurrentMaster),
    /// The instance takes part in the election again: its priority, whether it preempts, and the current master.
    Rejoined(Priority, bool, CurrentMaster),
    /// The instance is MASTER.
    IsMaster,
    /// The instance, with this priority, stays BACKUP: it was not on hold, or it did not preempt this master in time.
    StaysBackup(Priority, CurrentMaster),
    /// The result of the manual fence confirmation for this node.
    Fenced(Arc<str>, ConfirmationResult),
    /// No takeover has fencing configured.
    NoFence,
    /// A reload removed the target while the command was in progress.
    Gone,
}

/// Why a switchover or maintenance command was undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Abort {
    /// A service failed to stop here. `None` stands for a service that a reload has removed.
    StopFailed(Option<FailedService>),
    /// The services were still stopping when all their timeouts had expired.
    StopTimedOut,
    /// No peer took over.
    NoPeer,
    /// This peer took over, but released the VIP or stopped advertising before its services had started.
    PeerFailed(IpAddr),
    /// This peer advertises, but has not announced the VIP within the timeouts of its services.
    PeerStalled(IpAddr),
}

/// The command that lets this node hold the VIP again after a handover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WayBack {
    /// `maintenance off` on this node.
    MaintenanceOff,
    /// `switchover --back` on this node, which then preempts the peer.
    SwitchoverBack,
    /// `switchover` on the peer, because this node cannot preempt it, or not without running services on both nodes.
    SwitchoverOnPeer,
}

/// The administrative state of an instance, with the command that set it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminOverride {
    /// The administrative state.
    pub duty: AdminState,
    /// The author, reason and time limit of the command.
    pub remark: Arc<CommandInfo>,
}

/// The unmanaged services by name, each with the command that made it so.
pub type Unmanaged = BTreeMap<String, Arc<CommandInfo>>;

/// The subcommands of `vrrpd service NAME`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServiceAction {
    /// Clear the failures and backoff of the service, and probe it again.
    Cleanup,
    /// Stop and start the service and the services that depend on it, without counting a failure.
    Restart,
    /// Suspend monitoring and recovery of the service.
    Unmanage,
    /// Resume monitoring and recovery of the service.
    Manage,
}

impl ServiceAction {
    /// Every action.
    pub const ALL: [Self; 4] = [Self::Cleanup, Self::Restart, Self::Unmanage, Self::Manage];

    /// Returns the subcommand name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Cleanup => "cleanup",
            Self::Restart => "restart",
            Self::Unmanage => "unmanage",
            Self::Manage => "manage",
        }
    }
}

impl fmt::Display for ServiceAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The result of a command for one service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceAnswer {
    /// The service that the command named.
    pub service: String,
    /// The subcommand that was run.
    pub action: ServiceAction,
    /// How the command ended.
    pub outcome: ServiceOutcome,
}

/// How a command for a service ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceOutcome {
    /// There is no such service; this similar name exists.
    Unknown(Option<String>),
    /// The failures are cleared.
    CleanedUp {
        /// The state after the probe.
        state: ServiceState,
        /// Another failed service that keeps the node's priority low.
        also_failed: Option<String>,
    },
    /// These services are running again.
    Restarted(Vec<String>),
    /// Monitoring is suspended.
    Unmanaged {
        /// Whether the services are to run on this node.
        is_active: bool,
    },
    /// Monitoring has resumed.
    Managed,
    /// The service is not active on this node, so nothing was done.
    NotActive,
    /// This unmanaged service prevents the restart.
    BlockedByUnmanaged(String),
    /// The failed stop of this service prevents the restart.
    BlockedByFailedStop(String),
    /// An agent call for this service failed while the command was in progress.
    Failed(String, Failure),
    /// The node began to release its VIPs during the restart.
    Interrupted,
    /// A reload removed the service while the command was in progress.
    Removed,
    /// There was no result within this time.
    TimedOut(Duration),
}
