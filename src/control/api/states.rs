//! The states of instances, checks, services and servers in the API.

use vrrpd_model::units::Rank;
use vrrpd_proto::balancer::ServerState;
use vrrpd_proto::takeover::services::ServiceState;
use vrrpd_proto::vrrp::State;
use vrrpd_proto::{bfd, track};

use super::open_enum::open_enum;

open_enum! {
    /// The VRRP state of an instance.
    InstanceState {
        /// The instance has not started yet.
        Init = "init",
        /// The instance is BACKUP.
        Backup = "backup",
        /// The instance is MASTER.
        Master = "master",
        /// The instance cannot take part in the election.
        Fault = "fault",
    }
}

impl From<State> for InstanceState {
    fn from(state: State) -> Self {
        match state {
            State::Init => Self::Init,
            State::Backup => Self::Backup,
            State::Master => Self::Master,
            State::Fault => Self::Fault,
        }
    }
}

open_enum! {
    /// The state of an instance's `client_probe` on one node.
    ClientProbeState {
        /// The probe does not run, for example because the node holds the VIP.
        Paused = "paused",
        /// The probe has no result yet, or its failures do not count yet.
        Pending = "pending",
        /// The last run has succeeded.
        Passing = "passing",
        /// At least `fall` runs in a row have failed.
        Failing = "failing",
    }
}

open_enum! {
    /// The result of the request of a `client_probe` that a node sends to its own address.
    OwnTestState {
        /// A current result is needed, and no run has ended since.
        Pending = "pending",
        /// The test fails and has never passed, as when the service listens only on the VIP.
        Unknown = "unknown",
        /// The last run has succeeded.
        Passing = "passing",
        /// The last run has failed, and an earlier one has succeeded.
        Failing = "failing",
    }
}

open_enum! {
    /// How well a node serves the clients of an instance.
    ReportedRank {
        /// The configured priority applies.
        Healthy = "healthy",
        /// The instance's `probe` passes, but has failed in the last 30 s.
        Recovering = "recovering",
        /// The instance's `probe` times out.
        Slow = "slow",
        /// The node has given way because of a client probe, or has failed the verification of a move.
        Unserving = "unserving",
        /// The instance's `probe` is refused, or gets a wrong response.
        Dead = "dead",
    }
}

impl From<Rank> for ReportedRank {
    fn from(rank: Rank) -> Self {
        match rank {
            Rank::Healthy => Self::Healthy,
            Rank::Recovering => Self::Recovering,
            Rank::Slow => Self::Slow,
            Rank::Unserving => Self::Unserving,
            Rank::Dead => Self::Dead,
        }
    }
}

open_enum! {
    /// The part that a node plays in `drain_connections`.
    DrainRole {
        /// The node was MASTER, and still serves its connections.
        Draining = "draining",
        /// The node is MASTER, and forwards the segments of its predecessor's connections.
        Forwarding = "forwarding",
    }
}

impl From<&track::ClientProbeState> for ClientProbeState {
    fn from(state: &track::ClientProbeState) -> Self {
        match state {
            track::ClientProbeState::Paused(_) => Self::Paused,
            track::ClientProbeState::Pending(_) => Self::Pending,
            track::ClientProbeState::Passing => Self::Passing,
            track::ClientProbeState::Failing(_) | track::ClientProbeState::Inherited(_) => Self::Failing,
        }
    }
}

open_enum! {
    /// What the client probes of all nodes show about the VIPs of an instance.
    #[derive(Default)]
    Verification {
        /// No node is known to run a client probe.
        #[default]
        Unverified = "unverified",
        /// A client probe runs, but has no result that counts yet.
        Pending = "pending",
        /// A client probe has recently succeeded.
        Verified = "verified",
        /// A client probe keeps failing, and none succeeds.
        Failed = "failed",
    }
}

open_enum! {
    /// A state in the history of an instance, a real server or a virtual server's quorum.
    HistoryState {
        /// See [`InstanceState::Init`].
        Init = "init",
        /// See [`InstanceState::Backup`].
        Backup = "backup",
        /// See [`InstanceState::Master`].
        Master = "master",
        /// See [`InstanceState::Fault`].
        Fault = "fault",
        /// The instance was stopped.
        Stop = "stop",
        /// The real server is up, or the quorum is reached.
        Up = "up",
        /// The real server is down, or the quorum is lost.
        Down = "down",
        /// An operator has drained the real server.
        Drained = "drained",
    }
}

impl HistoryState {
    /// Whether this is the VRRP state `state`.
    pub(crate) fn is(&self, state: &InstanceState) -> bool {
        self.as_str() == state.as_str()
    }
}

impl From<State> for HistoryState {
    fn from(state: State) -> Self {
        match state {
            State::Init => Self::Init,
            State::Backup => Self::Backup,
            State::Master => Self::Master,
            State::Fault => Self::Fault,
        }
    }
}

impl From<ServerState> for HistoryState {
    fn from(state: ServerState) -> Self {
        match state {
            ServerState::Up => Self::Up,
            ServerState::Down => Self::Down,
            ServerState::Drained => Self::Drained,
        }
    }
}

open_enum! {
    /// The state of a `vrrp_script`.
    CheckState {
        /// The check passes.
        Passing = "passing",
        /// The check fails.
        Failing = "failing",
        /// The check has no result yet.
        Pending = "pending",
        /// The check cannot run.
        Disabled = "disabled",
        /// No instance tracks the check.
        Unused = "unused",
    }
}

open_enum! {
    /// The state of a BFD session, as defined in RFC 5880.
    BfdState {
        /// The session is established.
        Up = "up",
        /// This node receives the neighbor's packets, but the neighbor has not confirmed the session.
        Init = "init",
        /// The session is down or has just been created.
        Down = "down",
        /// The session is held down administratively.
        AdminDown = "admin_down",
    }
}

impl From<bfd::State> for BfdState {
    fn from(state: bfd::State) -> Self {
        match state {
            bfd::State::AdminDown => Self::AdminDown,
            bfd::State::Down => Self::Down,
            bfd::State::Init => Self::Init,
            bfd::State::Up => Self::Up,
        }
    }
}

open_enum! {
    /// The state of a `vrrp_service`. Each variant stands for the [`ServiceState`] of the same name.
    #[allow(missing_docs, reason = "`ServiceState` describes the variants")]
    ReportedServiceState {
        Unknown = "unknown",
        Stopped = "stopped",
        Starting = "starting",
        Running = "running",
        Stopping = "stopping",
        Failed = "failed",
        Retrying = "retrying",
        StopFailed = "stop_failed",
    }
}

impl From<ServiceState> for ReportedServiceState {
    fn from(state: ServiceState) -> Self {
        match state {
            ServiceState::Unknown => Self::Unknown,
            ServiceState::Stopped => Self::Stopped,
            ServiceState::Starting => Self::Starting,
            ServiceState::Running => Self::Running,
            ServiceState::Stopping => Self::Stopping,
            ServiceState::Failed => Self::Failed,
            ServiceState::Retrying => Self::Retrying,
            ServiceState::StopFailed => Self::StopFailed,
        }
    }
}

open_enum! {
    /// The state of a virtual server.
    VirtualServerState {
        /// The virtual server has quorum and is in the IPVS table.
        Up = "up",
        /// The virtual server lacks quorum, or is not in the IPVS table.
        Down = "down",
    }
}

open_enum! {
    /// The state of a real server.
    RealServerState {
        /// The real server passes its health checks.
        Up = "up",
        /// The real server fails a health check.
        Down = "down",
        /// The real server is down, but stays in the IPVS table with weight 0.
        Inhibited = "inhibited",
        /// An operator has drained the real server.
        Drained = "drained",
        /// No health check has decided the state.
        Unchecked = "unchecked",
        /// The real server is unexpectedly absent from the IPVS table.
        Missing = "missing",
    }
}

open_enum! {
    /// The latest result of a real server's health check.
    CheckOutcome {
        /// The check has passed.
        Passed = "passed",
        /// The check has failed.
        Failed = "failed",
        /// A local error has prevented the check.
        Unknown = "unknown",
        /// The check has no result yet.
        Waiting = "waiting",
    }
}

open_enum! {
    /// What the client probes have shown about a move.
    MoveState {
        /// The daemon is still waiting for an answer, or for the end of the drain.
        Verifying = "verifying",
        /// A client probe has received an answer from the new master.
        Verified = "verified",
        /// No node could probe the new master, or the verification was skipped.
        Unverified = "unverified",
        /// The VIP is not known to be served, and the move was not undone.
        Failed = "failed",
        /// The move has failed, and was undone.
        Undone = "undone",
    }
}

impl MoveState {
    pub fn is_failure(&self) -> bool {
        matches!(self, Self::Failed | Self::Undone)
    }
}

open_enum! {
    /// The kind of an outage.
    OutageKind {
        /// Any other outage.
        Outage = "outage",
        /// The master has recovered within 3 s.
        Hiccup = "hiccup",
    }
}

open_enum! {
    /// What shows the duration of an outage.
    OutageEvidence {
        /// Measured by a `client_probe`, to within its interval.
        ClientProbe = "client_probe",
        /// Estimated from the runs of a check on the master.
        Check = "check",
        /// Estimated from the time without adverts.
        Adverts = "adverts",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_of_a_later_version_is_kept_as_it_was_received() {
        for (json, state) in
            [("\"admin_down\"", BfdState::AdminDown), ("\"later\"", BfdState::Other("later".to_owned()))]
        {
            assert_eq!(serde_json::from_str::<BfdState>(json).unwrap(), state);
            assert_eq!(serde_json::to_string(&state).unwrap(), json);
        }
    }
}
