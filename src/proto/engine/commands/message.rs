//! Operator commands and their replies, as the supervisor and the VRRP process exchange them.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::{Instant, Priority};

use crate::takeover::coordinator::FailedService;
use crate::takeover::fence::ConfirmationResult;
use crate::takeover::services::{Failure, ServiceState};
use crate::vrrp::{AdminState, AdvertStatus, Conflict, State};

/// An operator command for instances, sync groups or services.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatorCommand {
    /// The ID that matches the reply to this command; 0 if no reply is awaited.
    pub id: u32,
    /// Names of instances and sync groups. An empty list means all instances.
    pub names: Vec<String>,
    pub action: OperatorAction,
    /// The command's author, reason and time limit.
    pub info: Arc<CommandInfo>,
}

impl OperatorCommand {
    /// Returns the administrative state `state` with this command's author, reason and time limit.
    pub(super) fn with(&self, state: AdminState) -> AdminOverride {
        let covers_node = self.names.is_empty()
            && matches!(
                self.action,
                OperatorAction::EnterMaintenance { .. }
                    | OperatorAction::VerifiedMove { maintenance: true, .. }
            );
        AdminOverride { state, info: self.info.clone(), covers_node, ..AdminOverride::default() }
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
    /// When the command's effect expires, in seconds since the Unix epoch. This is for display, and replaces `expires`
    /// after a reboot.
    #[serde(default)]
    pub until: Option<u64>,
    /// Whether the command's effect ends at the next boot.
    #[serde(default)]
    pub until_boot: bool,
    /// When the command's effect expires on the monotonic clock, which setting the system time does not move.
    #[serde(default)]
    pub expires: Option<Instant>,
    /// Whether `client_probe ... failover` has caused the command. `reason` then has the probe's error.
    #[serde(default, rename = "automatic")]
    pub is_automatic: bool,
    /// Whether this node's own test was failing at that time, so that the test can also show the repair.
    #[serde(default)]
    pub own_test_failed: bool,
    /// Whether the command is `maintenance pause`.
    #[serde(default, rename = "pause")]
    pub is_pause: bool,
}

impl CommandInfo {
    /// Returns a copy with an updated time limit, or `None` if no update is needed. `expires` is derived from `until`
    /// if it is missing. Otherwise `until` is derived from `expires`.
    pub(in crate::engine) fn synchronized(&self, clock: Clock) -> Option<Arc<Self>> {
        let until = Duration::from_secs(self.until?);
        let expires = self.expires.map_or_else(
            || {
                // After a reboot, a host without a real-time clock may report a time before the command.
                let unix_time = clock.unix(clock.now).max(Duration::from_secs(self.at));
                clock.now + until.saturating_sub(unix_time)
            },
            |expires| expires - clock.suspended,
        );
        let actual = clock.unix(expires);
        let is_current = self.expires == Some(expires) && actual.abs_diff(until) < MAX_CLOCK_ERROR;
        let until = Some(actual.as_secs());
        (!is_current).then(|| Arc::new(Self { until, expires: Some(expires), ..self.clone() }))
    }
}

/// The largest difference between the two forms of a time limit that is not corrected. It covers their rounding.
const MAX_CLOCK_ERROR: Duration = Duration::from_secs(2);

/// A reading of the monotonic clock and the wall clock.
#[derive(Clone, Copy, Debug)]
pub(in crate::engine) struct Clock {
    pub(in crate::engine) now: Instant,
    /// The Unix time at [`Instant::ZERO`].
    pub(in crate::engine) unix_at_zero: Duration,
    /// The length of a suspend that has just ended. It counts toward time limits, but the monotonic clock omits it.
    pub(in crate::engine) suspended: Duration,
}

impl Clock {
    fn unix(self, at: Instant) -> Duration {
        self.unix_at_zero + at.since(Instant::ZERO)
    }
}

/// The operation of an operator command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperatorAction {
    /// Send gratuitous ARP or neighbour advertisements for the VIPs again.
    Announce,
    /// Move the VIPs to a peer and leave them there.
    SwitchOver {
        /// Remove the VIPs before a peer has become MASTER. A peer with `nopreempt` does not take over otherwise.
        release: bool,
    },
    /// Move the VIPs to a peer even if its checks seem to be failing, or a service fails to stop on this node
    /// (`switchover --force`).
    ForceSwitchOver {
        /// Remove the VIPs before a peer has become MASTER.
        release: bool,
    },
    /// Undo a switchover, so that the configured priorities decide again.
    Return,
    /// Enter maintenance mode: move the VIPs to a peer and stay out of the election.
    EnterMaintenance {
        /// Remove the VIPs before a peer has become MASTER.
        release: bool,
        /// Enter maintenance mode even if no peer takes over.
        force: bool,
    },
    /// Like [`Self::SwitchOver`], or [`Self::EnterMaintenance`] without `force`, after the next master has reported that
    /// it is healthy. Its priority is then not taken as a sign of failing checks.
    VerifiedMove {
        /// Remove the VIPs before a peer has become MASTER.
        release: bool,
        /// Enter maintenance mode.
        maintenance: bool,
    },
    /// Move the VIPs to a peer at once and make this node unserving, because clients get no answer from it.
    Failover,
    /// Make this node unserving, because it has failed another node's verification of a move.
    BeginUnserving,
    /// End that rank, because a test or a probe shows that this node serves clients.
    EndUnserving,
    /// Confirm manually that the named nodes are powered off, so that they need not be fenced.
    ConfirmFenced,
    /// Neither preempt nor give way, until the VIPs move for another reason.
    Pause,
    /// Leave maintenance mode and take part in the election again.
    LeaveMaintenance,
    /// Run a `vrrpd service` subcommand on the named service.
    Service(ServiceAction),
    /// Give every instance the role and the administrative state that it had before the command with the same ID. A
    /// former master takes its VIPs back at once, whatever the priorities, and even with `nopreempt`.
    Undo,
}

/// The reply to an operator command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperatorReply {
    /// The command names an instance or sync group that does not exist. The fields are that name, and a
    /// similar name that exists.
    Unknown(String, Option<String>),
    /// An earlier command for the named instance or sync group is still in progress, so nothing was changed.
    Busy(Arc<str>),
    /// The outcome for each instance or sync group, by name.
    Ended(Vec<(Arc<str>, TargetOutcome)>),
    /// The result of [`OperatorAction::Service`].
    Service(ServiceReply),
}

/// The address and priority of the peer that is MASTER, if one is known.
pub type CurrentMaster = Option<(IpAddr, Priority)>;

/// The outcome of an operator command for one instance or sync group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TargetOutcome {
    Announced,
    /// The VIPs were not announced, because the last `announce` was less than a second ago.
    TooSoon,
    /// The command requires MASTER. The fields are the instance's actual state and the current master.
    NotMaster(State, AdvertStatus),
    /// A peer holds the VIP and has started its services. The fields are that peer, the length of the outage,
    /// and how to move the VIP back.
    Moved(CurrentMaster, Duration, Failback),
    /// A peer has advertised for longer than the timeouts of its services, but has not confirmed that they started.
    Unconfirmed {
        /// The source address of the peer's adverts.
        peer: IpAddr,
        priority: Priority,
        /// Whether the peer's continued adverts imply that its services started, because a failed start would have made
        /// it release the VIP by now. False with `on_fail retry`.
        is_conclusive: bool,
        /// The command that moves the VIP back to this node.
        failback: Failback,
    },
    /// The switchover was rolled back for the given reason. The `bool` is true if this node has the VIP and all
    /// services again.
    RolledBack(Abort, bool),
    /// `maintenance --force` is in effect although no peer completed the takeover.
    ForcedOut(Abort),
    /// The switchover continued after a service failed to stop, so the service may still run on this node.
    /// This warning precedes the switchover's final outcome.
    LeftRunning {
        /// The service that failed to stop; `None` if a reload has removed it from the configuration.
        error: Option<FailedService>,
        /// Whether the switchover may continue although a service failed to stop: with `--force`, or if the peer fences
        /// this node.
        is_accepted: bool,
    },
    /// This node became MASTER, but its services did not start.
    NotStarted(Option<FailedService>),
    /// A later command ended the wait for the peer's services.
    Cancelled,
    /// The instance is in maintenance mode and the given peer advertises, but the state of the peer's
    /// services is unknown.
    InMaintenanceUnverified(IpAddr),
    /// No peer took over within the given time, so this node is MASTER.
    NoPeerTookOver(Duration, MoveMethod),
    /// No advert from a new master was accepted, and this conflict shows that another node was MASTER already.
    SplitBrain(Conflict),
    /// A peer could not take over because etcd is unreachable, so nothing was changed.
    EtcdUnreachable,
    /// Nothing was changed, because etcd would not grant a peer the lease. The field is the reason.
    LeaseUnavailable(String),
    /// Nothing was changed, because a fence agent of this node may be about to cut the power of a peer.
    FenceAgentRunning,
    /// Nothing was changed, because the named service is unmanaged.
    Unmanaged(String),
    /// The instance is in maintenance mode. The field is the current master.
    InMaintenance(AdvertStatus),
    /// Automatic moves are paused on this node.
    Paused,
    /// The instance takes part in the election again. The fields are its priority, whether it preempts, and
    /// the current master.
    Rejoined(Priority, bool, AdvertStatus),
    /// The instance has left maintenance mode, but is in FAULT. The field is the current master.
    RejoinedInFault(AdvertStatus),
    /// `switchover --back` has ended the rank unserving of an instance that does not preempt. The fields are its
    /// priority and the current master.
    IsStandby(Priority, AdvertStatus),
    /// `switchover --back` cannot move the VIPs to an instance in FAULT. The field is the current master.
    StaysInFault(AdvertStatus),
    IsMaster,
    /// `switchover --back` left the instance in BACKUP: there was no switchover to undo, or the instance did not
    /// preempt the master in time. The fields are its priority and the current master.
    StaysBackup(Priority, AdvertStatus),
    /// The result of manually confirming that the named node has been fenced.
    Fenced(Arc<str>, ConfirmationResult),
    /// No `vrrp_takeover` block has fencing configured.
    NoFence,
    /// A reload removed the instance or sync group while the command was in progress.
    Removed,
    /// The command was undone, because the checks of the peer that took over are probably failing.
    PeerDegraded {
        peer: DegradedPeer,
        /// Whether this node has the VIPs and all services again.
        is_back: bool,
    },
    /// The command has failed, because the peer that took over lacks a VIP.
    PeerLacksVips {
        peer: IncompletePeer,
        /// Whether this node has the VIPs and all services again.
        is_back: bool,
    },
    /// `switchover --back` found no switchover to undo. The name is empty for `--all`.
    NothingToUndo {
        is_master: bool,
    },
    /// The adverts of the new master list other VIPs, which did not stop the command. This warning precedes the
    /// switchover's final outcome.
    OtherVips,
    /// [`OperatorAction::Undo`] has changed nothing, because a later command concerns one of the instances. The name is
    /// empty.
    Superseded,
    /// [`OperatorAction::Undo`] has restored the administrative state of an instance whose VIPs had not moved.
    Restored,
}

/// How a switchover tried to make a peer take over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveMethod {
    /// This node advertised the lowest priority and kept the VIPs.
    Yield,
    /// This node sent priority 0 and removed the VIPs.
    Release,
    /// This node sent priority 0 and kept the VIPs (`fast_handover`).
    Offer,
}

/// A peer whose priority suggests that its weighted checks are failing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DegradedPeer {
    pub address: IpAddr,
    pub priority: Priority,
    /// The priority that this node would have if all its weighted checks failed.
    pub floor: u8,
}

/// A peer that does not advertise all VIPs of this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IncompletePeer {
    pub address: IpAddr,
    pub priority: Priority,
    /// The VIPs that would be on no node.
    pub missing: Vec<IpAddr>,
}

/// Why a switchover or maintenance command was undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Abort {
    /// A service failed to stop on this node; `None` if a reload has removed it from the configuration.
    StopFailed(Option<FailedService>),
    /// The services were still stopping when all their timeouts had expired.
    StopTimedOut,
    /// No peer became MASTER in place of this node.
    NoPeer,
    /// The given peer took over, but released the VIP or stopped advertising before its services had started.
    PeerFailed(IpAddr),
    /// The given peer advertises, but has not announced the VIP within the timeouts of its services.
    PeerStalled(IpAddr),
}

/// The command that lets this node hold the VIP again after a move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Failback {
    /// `maintenance off` on this node.
    MaintenanceOff,
    /// `maintenance off`, or the end of `--for` at this time in seconds since the Unix epoch.
    MaintenanceOffOrAt(u64),
    /// `maintenance off`, or the next reboot.
    MaintenanceOffOrBoot,
    /// `switchover --back` on this node, which then preempts the peer.
    SwitchoverBack,
    /// `switchover` on the peer, because this node cannot preempt it, or preempting would run the services on
    /// both nodes.
    SwitchoverOnPeer,
}

/// The administrative state of an instance, with the command that set it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminOverride {
    #[serde(rename = "duty")]
    pub state: AdminState,
    /// The author, reason and time limit of the command.
    #[serde(rename = "remark")]
    pub info: Arc<CommandInfo>,
    /// With [`AdminState::Hold`], the new master's priority at the move. The hold ends when the master advertises
    /// less.
    #[serde(default)]
    pub master_priority: Option<Priority>,
    /// Whether new instances inherit this maintenance. `--all` sets it, and it is saved only while all are in maintenance.
    #[serde(default)]
    pub covers_node: bool,
    /// Whether the instance was MASTER when its pause began. Any other master then shows that the VIPs have moved.
    #[serde(default)]
    pub began_as_master: bool,
}

impl AdminOverride {
    /// Whether the node has the rank unserving. That is stored as an automatic hold, which 2.0.0 can read.
    pub fn is_unserving(&self) -> bool {
        self.state == AdminState::Hold && self.info.is_automatic
    }

    /// Whether automatic moves are paused. That too is stored as a hold.
    pub fn is_pause(&self) -> bool {
        self.state == AdminState::Hold && self.info.is_pause
    }

    /// Returns a copy of this operator override with its state replaced by `state`.
    pub(super) fn with(&self, state: AdminState) -> Self {
        Self { state, ..self.clone() }
    }
}

/// The unmanaged services by name, each with the details of its `unmanage` command.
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
    pub const ALL: [Self; 4] = [Self::Cleanup, Self::Restart, Self::Unmanage, Self::Manage];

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
pub struct ServiceReply {
    pub service: String,
    pub action: ServiceAction,
    pub outcome: ServiceOutcome,
}

/// How a command for a service ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceOutcome {
    /// There is no such service. The field is a similar name that exists.
    Unknown(Option<String>),
    /// `cleanup` has cleared the service's failures.
    CleanedUp {
        /// The state of the service after it was probed again.
        state: ServiceState,
        /// The name of a service that is still failed after the cleanup, and so keeps this node's priority reduced.
        also_failed: Option<String>,
    },
    /// `restart` succeeded, and the listed services are running again.
    Restarted(Vec<String>),
    /// `unmanage` has suspended the monitoring of the service.
    Unmanaged {
        /// Whether the services should currently run on this node.
        is_active: bool,
    },
    /// `manage` has resumed the monitoring of the service.
    Managed,
    /// The service is not active on this node, so nothing was done.
    NotActive,
    /// The restart was rejected, because the named service is unmanaged.
    BlockedByUnmanaged(String),
    /// The restart was rejected, because the named service failed to stop earlier.
    BlockedByFailedStop(String),
    /// An agent call for the named service failed while the command was in progress.
    Failed(String, Failure),
    /// The service restart was interrupted because this node began to release its VIPs.
    Interrupted,
    /// A reload removed the service while the command was in progress.
    Removed,
    /// The command had no result within the given time.
    TimedOut(Duration),
    /// `cleanup` has named a `vrrp_takeover` block, and cleared the failures of the services that a reload removed.
    RemovedForgotten,
}
