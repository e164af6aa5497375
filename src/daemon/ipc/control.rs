//! Messages between the supervisor and the control process.

use std::io;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use vrrpd_control::moves::MoveStatus;
use vrrpd_control::nodes::{GroupObservation, ReloadQuery, SwitchoverAnswer, SwitchoverQuery};
use vrrpd_control::{
    BusCommand, DaemonStatus, Description, History, InstanceRecord, InstanceTransition, OutageLog, PollRound,
    RaisedAlert, ServerHistory, StatusBatch,
};
use vrrpd_model::units::Instant;
use vrrpd_plan::ClusterFacts;
use vrrpd_proto::balancer::{ServerTransition, StatusCursor, StatusPage};
use vrrpd_proto::bfd::SessionStatus;
use vrrpd_proto::health::Problem;
use vrrpd_proto::tickle::{ConnectionList, VipClients};
use vrrpd_proto::vrrp::RejectedAdvert;

use crate::daemon::process::packed::Packed;

/// The initial state of a control process.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Start {
    /// Whether the first socket passed to the control process is the Unix control socket. All others are TCP
    /// listeners.
    pub(crate) is_local: bool,
    /// A description of the running configuration that contains no secrets.
    pub(crate) description: Description,
    /// The recent state changes of VRRP instances.
    pub(crate) history: History,
    pub(crate) server_history: ServerHistory,
    pub(crate) outages: OutageLog,
    /// The daemon's own status: its reloads and the number of VRRP process restarts.
    pub(crate) daemon: DaemonStatus,
    /// The current status of all BFD sessions.
    pub(crate) bfd_sessions: Vec<SessionStatus>,
}

/// A system service that only root may connect to, so the supervisor opens the connection for the control process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Peer {
    /// The SNMP master agent (AgentX).
    MasterAgent,
    /// The D-Bus message bus.
    MessageBus,
}

/// The text of the I/O error with which the supervisor failed to connect to a [`Peer`].
#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
#[error("{0}")]
pub(crate) struct ConnectError(String);

impl From<io::Error> for ConnectError {
    fn from(error: io::Error) -> Self {
        Self(error.to_string())
    }
}

/// A message from the supervisor to the control process.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ToControl {
    /// The first message to a new control process, with its initial state.
    Start(Box<Start>),
    /// A description of the configuration that a reload has just applied.
    Configuration(Box<Description>),
    /// The status of the daemon has changed.
    Daemon(DaemonStatus),
    /// The status of a batch of VRRP instances, in response to [`FromControl::Instances`].
    Instances(Packed<StatusBatch>),
    /// State changes of VRRP instances.
    Changes(Vec<InstanceTransition>),
    /// This node's new and updated records of outages.
    Outages(Vec<InstanceRecord>),
    /// Rejected VRRP packets, for SNMP traps.
    Rejections(Vec<RejectedAdvert>),
    /// The status of a range of virtual servers, in response to [`FromControl::Servers`].
    Servers(StatusPage),
    /// All health problems of the node, in response to [`FromControl::Problems`].
    Problems { requested_at: Instant, problems: Vec<Problem> },
    /// The raised alerts about other nodes. With `nodes`, they precede each [`Self::Problems`].
    NodeAlerts(Vec<RaisedAlert>),
    /// Up and down transitions of real servers, and of the quorums of virtual servers.
    ServerChanges(Vec<ServerTransition>),
    /// The current status of all BFD sessions.
    BfdSessions(Vec<SessionStatus>),
    /// The result of a request to connect to SNMP or D-Bus ([`FromControl::Connect`]). On success, the connected socket
    /// has been sent through the Unix socket that is the control process's standard output.
    Connection(Peer, Result<(), ConnectError>),
    /// The last status of the virtual servers before the shutdown removed them.
    ServersRemoved(StatusPage),
    /// Requests a poll of the other nodes for the operator command with this ID.
    SwitchoverQuery(u32, SwitchoverQuery),
    /// Asks for a poll of the other nodes, for the plan of a reload. The number identifies the response.
    ReloadQuery(u32, ReloadQuery),
    /// Asks where these instances and sync groups are, and what their client probes show. The number identifies the
    /// response.
    ObserveVips(u32, Vec<String>),
    /// The moves that the supervisor is verifying or has verified.
    Moves(Vec<MoveStatus>),
    /// This node's connections, for the other nodes.
    Connections(ConnectionList),
    /// An operator command has completed, so the control process's cached status is out of date.
    Invalidate,
    /// The daemon is shutting down. This is the last message.
    End,
}

/// A message from the control process to the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum FromControl {
    /// Requests the status of a batch of VRRP instances, starting at this index in configuration order.
    Instances(usize),
    /// Requests a page of virtual server status, starting at this cursor.
    Servers(StatusCursor),
    /// Requests the health problems. The response repeats the time of the request, because it may reach the next control
    /// process.
    Problems(Instant),
    /// Requests a connection to the SNMP master agent or D-Bus, at startup or after the connection was lost.
    Connect(Peer),
    /// A command received over D-Bus.
    BusCommand(BusCommand),
    /// What a periodic poll of the other nodes has shown.
    NodesPolled(PollRound),
    /// Other nodes' records of outages, for the history.
    Outages(Vec<InstanceRecord>),
    /// The response to [`ToControl::SwitchoverQuery`].
    SwitchoverAnswer(u32, SwitchoverAnswer),
    /// The response to [`ToControl::ReloadQuery`].
    ReloadAnswer(u32, ClusterFacts),
    /// The response to [`ToControl::ObserveVips`]; `None` if the VRRP process does not respond.
    VipsObserved(u32, Option<Vec<GroupObservation>>),
    /// See [`super::vrrp::ToVrrp::SilentNode`].
    SilentNode(SocketAddr, Vec<VipClients>),
}
