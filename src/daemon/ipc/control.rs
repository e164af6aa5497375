//! Messages between the supervisor and the control process.

use std::io;

use serde::{Deserialize, Serialize};
use vrrpd_control::{
    BfdProblem, BusCommand, DaemonStatus, Description, History, InstanceTransition, StatusBatch,
};
use vrrpd_proto::balancer::{ServerTransition, StatusCursor, StatusPage};
use vrrpd_proto::vrrp::Rejection;

/// The initial state of a control process.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) struct Start {
    /// The first socket passed to the process is the local control socket. All others are TCP listeners.
    pub(in crate::daemon) is_local: bool,
    /// The public description of the running configuration.
    pub(in crate::daemon) description: Description,
    /// The recent state changes.
    pub(in crate::daemon) history: History,
    /// The status of the daemon itself.
    pub(in crate::daemon) daemon: DaemonStatus,
    /// The current problems of all BFD sessions.
    pub(in crate::daemon) bfd_problems: Vec<BfdProblem>,
}

/// A service that only root may connect to, so the supervisor opens the connection for the control process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::daemon) enum Peer {
    /// The SNMP master agent (AgentX).
    MasterAgent,
    /// The D-Bus message bus.
    MessageBus,
}

/// The text of the I/O error with which the supervisor failed to connect to a [`Peer`].
#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
#[error("{0}")]
pub(in crate::daemon) struct ConnectError(String);

impl From<io::Error> for ConnectError {
    fn from(error: io::Error) -> Self {
        Self(error.to_string())
    }
}

/// A message from the supervisor to the control process.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) enum ToControl {
    /// The first message.
    Start(Start),
    /// A reload has applied this configuration.
    Configuration(Description),
    /// The status of the daemon has changed.
    Daemon(DaemonStatus),
    /// The status of a slice of instances, in response to [`FromControl::Instances`].
    Instances(StatusBatch),
    /// State changes of VRRP instances.
    Changes(Vec<InstanceTransition>),
    /// Rejected VRRP packets, for SNMP traps.
    Rejections(Vec<Rejection>),
    /// The status of a range of virtual servers, in response to [`FromControl::Servers`].
    Servers(StatusPage),
    /// Real servers and quorums that went up or down.
    Turns(Vec<ServerTransition>),
    /// The current problems of all BFD sessions.
    BfdProblems(Vec<BfdProblem>),
    /// The result of [`FromControl::Connect`]. On success, the socket has been sent on the process's
    /// standard output.
    Connection(Peer, Result<(), ConnectError>),
    /// The shutdown has removed the virtual servers, which had this status.
    ServersRemoved(StatusPage),
    /// A command has ended, so the cached status is out of date.
    Invalidate,
    /// The daemon is shutting down. This is the last message.
    End,
}

/// A message from the control process to the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) enum FromControl {
    /// Requests the status of a slice of instances, starting at this index in file order.
    Instances(usize),
    /// Requests the status of the virtual servers, starting at this position.
    Servers(StatusCursor),
    /// Requests a connection to this service, at startup or after the last one was lost.
    Connect(Peer),
    /// A command received over D-Bus.
    Order(BusCommand),
}
