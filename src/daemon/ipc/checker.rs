//! What the supervisor and the process that balances say to each other.

use serde::{Deserialize, Serialize};
use vrrpd_model::config::Command;
use vrrpd_proto::balancer::{Part, Place, ServerOrder, Turn};
use vrrpd_proto::engine::Unserved;
use vrrpd_sys::kernel::Timeouts;
use vrrpd_sys::notify::Alert;

use crate::daemon::ipc::vrrp::WorkerConfig;
use crate::daemon::process::packed::Packed;
use crate::dump::Dump;

/// What such a process begins with.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) struct Start {
    /// Balance by this.
    pub(in crate::daemon) config: Packed<WorkerConfig>,
    /// It has no predecessor, whose table would be its own: `lvs_flush` applies.
    pub(in crate::daemon) is_first: bool,
    /// No predecessor has sent [`Report::QuorumReported`], so this process reports every quorum.
    pub(in crate::daemon) quorum_pending: bool,
    /// The process of a daemon whose supervisor was killed: it may still be emptying the table.
    pub(in crate::daemon) orphan: Option<i32>,
    /// As [`Order::IsMaster`].
    pub(in crate::daemon) is_master: bool,
    /// What its predecessors may have left.
    pub(in crate::daemon) traces: Traces,
    /// What people have ordered for real servers.
    pub(in crate::daemon) orders: Vec<ServerOrder>,
    /// The commands of every earlier [`Report::Proven`].
    pub(in crate::daemon) proven: Vec<Command>,
}

/// What was done to the kernel beside its table, for a successor who has to put it back or does not want it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::daemon) struct Traces {
    /// The timeouts of connections before they were changed.
    pub(in crate::daemon) timeouts: Option<Timeouts>,
    /// `lvs_sync_daemon` was there.
    pub(in crate::daemon) synchronised: bool,
    /// The last table of `nftables_ipvs`.
    pub(in crate::daemon) marks: Option<String>,
}

/// From the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) enum Order {
    /// The first message.
    Run(Start),
    /// Balance by this from now on.
    Reload(Packed<WorkerConfig>),
    /// The instance that `lvs_sync_daemon` names is master now, or is not.
    IsMaster(bool),
    /// These orders of people count from now on.
    Obey(Vec<ServerOrder>),
    /// Tell how this real server of this virtual server is now, for an order with this number.
    Tell(u32, String, String),
    /// Tell how virtual servers are from this place on.
    Look(Place),
    /// Write a dump.
    Dump(Dump),
    /// Give everything up and end.
    Stop,
    /// The configuration needs no checker process: remove what a predecessor left, as a reload would, then stop.
    RemoveAll,
    /// End; the kernel goes on balancing (`-I`).
    Leave,
}

/// From the process that balances.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::daemon) enum Report {
    /// It balances by the last configuration, but for what the kernel refuses.
    Runs(Option<Unserved>),
    /// The kernel refuses something else than before, or nothing more.
    Refused(Option<Unserved>),
    /// It cannot, for this reason.
    CannotBalance(String),
    /// How some virtual servers are.
    Servers(Part),
    /// The status of all virtual servers just before they are removed. Sent only when SNMP traps need it.
    LastStatus(Part),
    /// How a real server is, as [`Order::Tell`] asked.
    Told(u32, Option<String>),
    /// Real servers and quorums that have turned.
    Turns(Vec<Turn>),
    /// Send this mail.
    Mail(Alert),
    /// It is about to change the timeouts of connections, which are these.
    Timeouts(Timeouts),
    /// These `MISC_CHECK` commands, which keepalived would have disabled, have succeeded and now take effect.
    Proven(Vec<Command>),
    /// The initial quorum of every virtual server has been reported.
    QuorumReported,
}
