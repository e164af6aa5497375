//! What the supervisor and the process that answers say to each other.

use serde::{Deserialize, Serialize};
use vrrpd_control::{BfdProblem, BusOrder, Changed, Daemon, Description, History, Slice};
use vrrpd_proto::balancer::{Part, Place, Turn};
use vrrpd_proto::vrrp::Rejection;

/// What the process that answers begins with.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) struct Start {
    /// The first of its sockets is that of this host; the others are of its network.
    pub(in crate::daemon) is_local: bool,
    /// This configuration runs.
    pub(in crate::daemon) description: Description,
    /// What happened before.
    pub(in crate::daemon) history: History,
    /// How the daemon fares.
    pub(in crate::daemon) daemon: Daemon,
    /// The current problems of all BFD sessions.
    pub(in crate::daemon) bfd_problems: Vec<BfdProblem>,
}

/// A program that is served over a connection which only root can make. For another one: a variant here, its place in
/// `supervisor/connections.rs`, and what is done with [`News::Connection`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::daemon) enum Peer {
    /// The master agent of SNMP, by AgentX.
    MasterAgent,
    /// D-Bus.
    MessageBus,
}

/// From the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) enum News {
    /// The first message.
    Start(Start),
    /// This configuration runs from now on.
    Configuration(Description),
    /// How the daemon fares from now on.
    Daemon(Daemon),
    /// What [`Question`] asked.
    Instances(Slice),
    /// States that changed.
    Changes(Vec<Changed>),
    /// Packets that were dropped, for managers.
    Rejections(Vec<Rejection>),
    /// How virtual servers are, as [`Question`] asked.
    Servers(Part),
    /// Real servers and quorums that have turned.
    Turns(Vec<Turn>),
    /// The current problems of all BFD sessions.
    BfdProblems(Vec<BfdProblem>),
    /// What came of [`Question::Connect`]: a socket that can be taken out of the standard output, or why there is none.
    Connection(Peer, Result<(), String>),
    /// The shutdown has removed the virtual servers, which had this status.
    ServersRemoved(Part),
    /// A command has ended, so the cached status is out of date.
    Invalidate,
    /// The daemon ends: the last thing to tell.
    End,
}

/// From the process that answers.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) enum Question {
    /// How are the instances from this place on, in file order?
    Instances(usize),
    /// How are the virtual servers?
    Servers(Place),
    /// Wanted is a connection to this program, at the start or because one was lost.
    Connect(Peer),
    /// Somebody on D-Bus has ordered this.
    Order(BusOrder),
}
