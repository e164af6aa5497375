//! The events that the engine handles.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::{Model, OwnInterface, TrackProcess};
use vrrpd_model::text::Redacted;
use vrrpd_model::units::IfIndex;

use super::{Listen, OperatorCommand, Resume, ScriptId};
use crate::bfd;
use crate::drain::DrainEvent;
use crate::packet::{Datagram, NeighborMessage};
use crate::takeover::lease;
use crate::takeover::services::{CallId, CallResult};
use crate::track::{Link, LinkAddress, Outcome, RunResult};
use crate::vrrp::Routing;

/// An input to the engine. The time at which it happened is passed with it.
#[derive(Debug)]
pub enum Event<'a> {
    /// Create the given VMAC and ipvlan interfaces now, so that they exist at the following [`Event::Start`]
    /// or [`Event::Reload`].
    Prepare(&'a [OwnInterface]),
    /// Start all instances, and resume the work of the previous VRRP process if there was one. All existing links and
    /// addresses must have been reported before this event.
    Start(&'a Resume),
    /// The time at which the VRRP engine asked to be woken has passed.
    Due,
    /// A VRRP packet was received. All queued packets must be passed before any [`Event::Due`].
    Packet(Listen, Datagram<'a>),
    /// A packet that matches [`super::EngineView::taps`] entered the host on the given interface. It may or may not
    /// have been delivered as an [`Event::Packet`] too.
    Tapped(IfIndex, Datagram<'a>),
    /// An interface was discovered or has changed.
    Link(Link),
    /// An interface was deleted, and with it its addresses.
    LinkGone(IfIndex),
    /// An interface address was discovered or has changed.
    Address(LinkAddress),
    /// Another program or the kernel deleted an interface address.
    AddressGone(LinkAddress),
    /// A network manager deleted an interface address.
    ManagerRemovedAddress(LinkAddress),
    /// The kernel deleted a secondary address together with the primary address of its subnet.
    SecondaryGone(LinkAddress),
    /// Another host on the given interface sent ARP or a neighbour advertisement for an address in
    /// [`super::EngineView::watched`].
    Claimed(IfIndex, NeighborMessage),
    /// Another program or the kernel deleted a tracked route or rule that the engine had added.
    RoutingGone(Box<Routing>),
    /// A network manager deleted a tracked route or rule that the engine had added.
    ManagerRemovedRouting(Box<Routing>),
    /// A `vrrp_script` has been spawned; its timeout counts from now.
    ScriptStarted(ScriptId),
    /// A `vrrp_script` could not be started, because the host is out of PIDs, memory or file descriptors.
    ScriptPostponed(ScriptId),
    /// A run of a `vrrp_script` has ended. The last field is the output, as in [`crate::track::RunResult`].
    ScriptEnded(ScriptId, Outcome, Option<Redacted>),
    /// Results of the checks in [`super::EngineView::probed_checks`], oldest first.
    Probed(Vec<(ScriptId, RunResult)>),
    /// The checker process should now be running all probes. A check without results fails as "not run".
    ProbesExpected,
    /// The checker process has been stopped on purpose. No check fails for lack of results until
    /// [`Event::ProbesExpected`].
    ProbesSuspended,
    /// A call of a service agent or fence agent has ended.
    AgentFinished(CallId, CallResult),
    /// An etcd request has been answered or has failed.
    EtcdResponse(lease::QueryReply),
    /// The value of a tracked file.
    File {
        /// The `file` of the `vrrp_track_file` block.
        path: String,
        /// The number in the tracked file; 0 if the file does not exist.
        value: i32,
    },
    /// The process count for a `vrrp_track_process` block. For a new block, this event must precede the
    /// reload that adds it.
    Processes { of: Arc<TrackProcess>, count: u32 },
    /// The state of a `bfd_instance`. A session that has never been reported counts as down.
    Bfd(bfd::SessionUpdate),
    /// A receive socket was opened.
    Listening(Listen),
    /// A receive socket could not be opened, or has failed.
    ListenFailed(Listen),
    /// The VRRP process woke up later than scheduled, by the given time. All packets that arrived meanwhile must be
    /// passed to the engine before this event.
    WokeLate(Duration),
    /// The machine was suspended for the given time, during which the monotonic clock stood still.
    /// [`Event::Clock`] follows.
    Suspended(Duration),
    /// The wall clock was set. The value is the Unix time that corresponds to zero on the monotonic clock.
    Clock(Duration),
    /// Reports which virtual servers IPVS provides. An instance must not hold the VIP of one that is missing.
    Ipvs(IpvsStatus),
    /// A result or a request that concerns `drain_connections`.
    Drain(DrainEvent),
    /// Reload: switch to the given configuration.
    Reload(Box<Model>),
    /// An operator command. [`super::Engine::take_replies`] returns the reply.
    Command(OperatorCommand),
    /// A poll shows that the node which advertises from `master` is MASTER for the named instance.
    ReportedMaster { instance: &'a str, master: IpAddr },
    /// Reset the counters of all instances.
    ClearCounters,
    /// Shut down: stop the services, release the VIPs and return the leases.
    Stop,
}

/// Whether IPVS provides the configured virtual servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IpvsStatus {
    /// The IPVS table is being filled for the first time.
    NotYet,
    /// IPVS provides all configured virtual servers, as far as is known.
    All,
    /// IPVS has rejected some or all of the virtual servers.
    Except(FailedVirtualServers),
}

impl From<Option<FailedVirtualServers>> for IpvsStatus {
    fn from(unserved: Option<FailedVirtualServers>) -> Self {
        unserved.map_or(Self::All, Self::Except)
    }
}

/// The virtual servers that IPVS does not provide.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedVirtualServers {
    /// The IPVS error message, for the log.
    pub reason: Arc<str>,
    /// The addresses of the failed virtual servers. `None` means that every address may be affected, for example
    /// because a failed virtual server matches by firewall mark.
    pub addresses: Option<Vec<IpAddr>>,
}
