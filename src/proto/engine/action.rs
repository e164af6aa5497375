//! The actions that the engine returns.

use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;

use vrrpd_model::config::{OwnInterface, VrrpScript};
use vrrpd_model::units::{Family, IfIndex, Instant};

use crate::drain::{CountTarget, DrainAction, DrainProgress};
use crate::takeover::coordinator::EtcdQuery;
use crate::takeover::{fence, services as takeover};
use crate::track::{SavedCheck, ScriptAction};
use crate::vrrp::{self, Announcement, HeldResources, InstanceId};

/// Identifies a `vrrp_script` check. An ID is not reused after a reload has removed its check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ScriptId(pub u32);

/// An operation for the caller of the engine to perform. Its result, if any, comes back as an
/// [`super::Event`].
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Open a socket for receiving adverts.
    Listen(Listen),
    /// Close an advert socket that no instance uses any more.
    Unlisten(Listen),
    /// Set the receive buffer size (`SO_RCVBUF`) of an advert socket, in bytes.
    ReceiveBuffer(Listen, u32),
    /// Log which program may be responsible for the repeated removal of VIPs from the given interface.
    ReportRemover(IfIndex),
    /// Create a VMAC or ipvlan interface, or correct an existing one.
    CreateInterface(InterfaceRequest),
    /// Delete a VMAC or ipvlan interface that is no longer needed.
    RemoveInterface(Arc<OwnInterface>),
    /// An action that the state machine of a VRRP instance or sync group has requested.
    Vrrp(InstanceId, vrrp::Action),
    /// An action of `drain_connections` for a VRRP instance.
    Drain(InstanceId, DrainAction),
    /// Count the connections of the draining instances, after the queued actions. The result comes back as
    /// [`super::Event::Drain`].
    CountConnections(Vec<CountTarget>),
    /// Store the progress of an instance's drain for the next VRRP process. `None` if the drain has ended.
    SaveDrain(InstanceId, Option<DrainProgress>),
    /// Run the client probe of an instance that has begun to hear a master, or another master than before.
    MasterChanged(InstanceId),
    /// Add the given static addresses, then the routes and rules. An entry that already exists is adopted.
    AddStatics(HeldResources),
    /// Remove the given static rules and routes, then the addresses. A missing entry is not an error.
    RemoveStatics(HeldResources),
    /// Start or abort a call of a service agent. The result comes back as [`super::Event::AgentFinished`].
    Service(takeover::ServiceCommand),
    /// Start or abort a call of a fence agent. The result comes back as [`super::Event::AgentFinished`].
    Fence(fence::FenceCommand),
    /// Send a request to etcd; the response comes back as [`super::Event::EtcdResponse`]. A request that
    /// releases a lease must wait until all earlier actions are complete.
    QueryEtcd(EtcdQuery),
    /// Limit the kernel lifetime of an instance's VIPs, so that they disappear shortly before the given time
    /// even if the daemon hangs or dies. `None` removes the limit. Only VIPs that are added after the
    /// instance's first `Expire` action are affected.
    Expire(InstanceId, Option<Instant>),
    /// Announce a VIP by a gratuitous ARP reply, or a neighbor advertisement without the Override flag, which no host
    /// answers. To a peer in a switchover it means that all services have started. Skipped if the kernel lacks the VIP.
    AnnounceByReply(Announcement),
    /// Rebuild the socket filter that selects other hosts' ARP packets and neighbour advertisements. The set
    /// of watched VIPs ([`super::EngineView::watched`]) has changed although no address was added or removed.
    RefreshClaimFilter,
    /// Read the next ARP packets and neighbour advertisements without the usual pause, because they can end the overlap
    /// of a `fast_handover`.
    ReadClaims,
    /// Start or terminate a `vrrp_script`.
    Script(ScriptId, Arc<VrrpScript>, ScriptAction),
    /// Save the new state of a check with probes, for [`super::Resume::checks`].
    SaveCheck(ScriptId, SavedCheck),
}

/// Identifies a receive socket. All instances with an equal value share one socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Listen {
    pub family: Family,
    /// Whether the socket receives IPsec AH (IP protocol 51) instead of plain VRRP (112).
    pub uses_ah: bool,
    /// The interface to receive on; `None` for any (unicast without `interface`).
    pub interface: Option<IfIndex>,
    pub to: ListenTo,
}

/// The destination addresses that a receive socket accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ListenTo {
    /// A multicast group, joined on the interface.
    Group(IpAddr),
    /// Any unicast address of this host, because peers may send to an address other than its advert source
    /// address.
    Unicast,
}

/// A VMAC or ipvlan interface to create, or to correct if it exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InterfaceRequest {
    pub interface: Arc<OwnInterface>,
    pub parent: IfIndex,
    /// The VRF of the parent interface, which the new VMAC or ipvlan must join too.
    pub vrf: Option<IfIndex>,
    /// The parent interface's IPv6 link-local address, if it is to be copied to the new VMAC or ipvlan.
    pub link_local: Option<Ipv6Addr>,
}
