//! The inputs to an instance's election that come from the rest of the host.

use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::{IfIndex, IfName, Priority, Rank};

use super::{AdminState, Announcement, InterfaceAddress, Peer, Routing};

/// The external inputs to an instance's election: its interface, faults, priority and administrative state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InstanceConditions {
    /// The interface and source address for adverts; `None` if either is missing, which is also a fault.
    pub path: Option<Path>,
    /// The reasons for the instance to be in FAULT; empty if there are none.
    pub faults: Vec<Fault>,
    /// Whether the instance is a master that has a fault but keeps advertising until its services have
    /// stopped. The fault is not listed in `faults` until then.
    pub defers_fault: bool,
    /// Whether the instance must stay out of the election for now, because it could not run its services, or does not hear
    /// the new master after its automatic switchover.
    pub abstains: bool,
    /// The master that only polls show, for which the instance abstains after its automatic switchover.
    pub reported_master: Option<IpAddr>,
    /// Whether services run with the VIPs. A master that loses the election then advertises until they have stopped.
    pub has_services: bool,
    /// The other master for whose services this new master is waiting to stop.
    pub awaited_master: Option<AwaitedMaster>,
    /// Whether the instance's health is still unknown, for example before the first result of a tracked
    /// script.
    pub waiting: bool,
    /// The effective priority: the configured one plus the weights of all tracked objects.
    pub priority: Priority,
    /// Any rank but the best replaces the priority.
    pub rank: Rank,
    /// The administrative state that an operator has set.
    pub admin_state: AdminState,
    /// The interface over which a failing master can still send priority 0; `None` if there is none.
    pub release_path: Option<ReleasePath>,
}

impl InstanceConditions {
    /// Returns the source address of adverts, if there is one.
    pub(super) fn source(&self) -> Option<IpAddr> {
        self.path.as_ref().map(|path| path.source)
    }

    /// Returns the conditions of an instance that has not been started.
    pub(super) fn without_source(priority: Priority) -> Self {
        Self {
            path: None,
            faults: vec![Fault::NoSource],
            defers_fault: false,
            abstains: false,
            reported_master: None,
            has_services: false,
            awaited_master: None,
            waiting: false,
            priority,
            rank: Rank::Healthy,
            admin_state: AdminState::Ordinary,
            release_path: None,
        }
    }

    /// Returns the interface for adverts; `None` if it or the source address is missing, or if the routing
    /// table chooses.
    pub fn advert_interface(&self) -> Option<IfIndex> {
        self.path.as_ref().and_then(|path| path.interface)
    }

    /// Whether the instance may be MASTER: it is not in maintenance mode, and does not abstain.
    pub(super) fn may_be_master(&self) -> bool {
        self.admin_state != AdminState::Maintenance && !self.abstains
    }

    /// Whether the instance can still send and receive adverts, even if it has other faults.
    pub fn can_advertise(&self) -> bool {
        let is_link_up = |(path, release): (&Path, ReleasePath)| path.interface == release.interface;
        let prevents_adverts = |fault: &Fault| {
            matches!(
                fault,
                Fault::NoMulticast(_) | Fault::NoPeers | Fault::SocketFailed | Fault::AuthenticationUnusable
            )
        };
        self.path.as_ref().zip(self.release_path).is_some_and(is_link_up)
            && !self.faults.iter().any(prevents_adverts)
    }
}

/// A master that must stop its services before this node starts them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AwaitedMaster {
    pub peer: Peer,
    /// Whether the timeouts of the services have passed, which suggests that this node's adverts do not arrive.
    pub is_overdue: bool,
}

/// The interface on which a failing master sends its priority 0 advert. The advert keeps the usual source
/// address, so that peers recognize the sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReleasePath {
    /// The interface on which the priority 0 advert is sent; `None` lets the routing table choose.
    pub interface: Option<IfIndex>,
}

/// The interface and source address of an instance's adverts, and the resources that it holds as MASTER.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Path {
    /// The interface for adverts; `None` for unicast by the routing table.
    pub interface: Option<IfIndex>,
    /// The parent of the instance's VMAC, if it has one.
    pub vmac_parent: Option<IfIndex>,
    /// The source address of adverts, which also breaks ties between equal priorities.
    pub source: IpAddr,
    /// The VIPs whose interfaces exist.
    pub addresses: Arc<[InterfaceAddress]>,
    /// The routes whose interfaces exist, followed by the rules.
    pub routing: Arc<[Routing]>,
    /// The announcements for the VIPs on interfaces that have ARP, in the order of `addresses`.
    pub announcements: Arc<[Announcement]>,
    /// The VIPs that are watched for conflicts, and announced after one. VIPs with `no_track` are left out.
    pub monitored: Arc<[Announcement]>,
    /// The announcements for `garp_extra_if`, one address for each interface.
    pub extra_announcements: Arc<[Announcement]>,
    /// The gratuitous ARP or neighbour advertisement for the advert source address, which refreshes the
    /// unicast peers' caches after a fault. `None` if this host does not have that address.
    pub own_announcement: Option<Announcement>,
}

/// A reason for an instance to be in FAULT.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Fault {
    #[error("interface {0} does not exist")]
    InterfaceMissing(IfName),
    /// The interface is not up and running.
    #[error("interface {0} is down")]
    InterfaceDown(IfName),
    #[error("interface {0} does not support multicast")]
    NoMulticast(IfName),
    /// The instance has no source address for its adverts.
    #[error("no source address for adverts")]
    NoSource,
    /// `unicast_fault_no_peer` is set and no peer is configured.
    #[error("no unicast peer is configured")]
    NoPeers,
    /// The receive socket could not be opened. An instance that cannot receive adverts must not become
    /// MASTER.
    #[error("cannot receive adverts, because the socket could not be opened")]
    SocketFailed,
    /// A tracked script with weight 0 failed.
    #[error("script {0} failed")]
    Script(String),
    /// The value of this tracked file indicates a fault.
    #[error("tracked file {0} reports a failure")]
    File(String),
    /// A `vrrp_track_process` with weight 0 has too few or too many processes.
    #[error("tracked process {0} has too few or too many running processes")]
    Process(String),
    /// A tracked `bfd_instance` with weight 0 is down or, with `reverse`, up.
    #[error("BFD session {name} is {}", if *.up { "up" } else { "down" })]
    Bfd { name: String, up: bool },
    /// A VIP belongs to a virtual server that IPVS cannot provide. The field is the reason.
    #[error("IPVS cannot provide the virtual servers: {0}")]
    CannotBalance(Arc<str>),
    /// Another member of the named sync group is in FAULT.
    #[error("a member of sync group {0} is in FAULT")]
    SyncGroup(Arc<str>),
    /// The configured authentication cannot be used, for example because its key file is missing.
    #[error("the configured authentication is unusable")]
    AuthenticationUnusable,
    /// A tracked check with probes and weight 0 failed.
    #[error("check {0} failed")]
    Probes(String),
}
