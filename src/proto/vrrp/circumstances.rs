//! What the rest of the host means for one instance at a moment.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::{IfIndex, IfName, Priority};

use super::{Announcement, Duty, InterfaceAddress, Routing};

/// Everything outside an instance that its election depends on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Circumstances {
    /// How adverts leave; `None` while there is no interface or no source address, which is then a fault as well.
    pub path: Option<Path>,
    /// What keeps the instance in FAULT; empty when nothing does.
    pub faults: Vec<Fault>,
    /// A MASTER has a fault, but keeps advertising until its services have stopped. `faults` is empty meanwhile.
    pub defers_fault: bool,
    /// The instance must not become MASTER at the moment, because it could not run its services.
    pub abstains: bool,
    /// Something that may turn out to be a fault is not known yet, as the first result of a tracked script.
    pub waiting: bool,
    /// Effective priority: the configured one with every weight added.
    pub priority: Priority,
    /// What an operator has ordered.
    pub duty: Duty,
    /// How a master that has to go can still say so, whether or not it could go on; `None` when nothing leaves.
    pub way_out: Option<WayOut>,
}

impl Circumstances {
    /// Whether the instance may be MASTER.
    pub(super) fn may_serve(&self) -> bool {
        self.duty != Duty::Maintenance && !self.abstains
    }

    /// Whether adverts can still be exchanged, whatever else has failed.
    pub fn can_advertise(&self) -> bool {
        let is_link_up = |(path, way): (&Path, WayOut)| path.interface == way.interface;
        let prevents_adverts = |fault: &Fault| {
            matches!(
                fault,
                Fault::NoMulticast(_) | Fault::NoPeers | Fault::Deaf | Fault::AuthenticationUnusable
            )
        };
        self.path.as_ref().zip(self.way_out).is_some_and(is_link_up)
            && !self.faults.iter().any(prevents_adverts)
    }
}

/// A way for a last advert, from the address that the peers know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WayOut {
    /// The interface to leave by; `None` lets the routing table choose.
    pub interface: Option<IfIndex>,
}

/// Where an instance sends from and what it holds there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Path {
    /// Interface of the instance; `None` for unicast by the routing table.
    pub interface: Option<IfIndex>,
    /// Source address of adverts; the tie-break compares with it.
    pub source: IpAddr,
    /// The virtual addresses on the interfaces that exist now.
    pub addresses: Arc<[InterfaceAddress]>,
    /// The routes whose interfaces exist now, then the rules.
    pub routing: Arc<[Routing]>,
    /// Those addresses that can be announced, in the same order.
    pub announcements: Arc<[Announcement]>,
    /// The announcements that answer another host's claim: those of addresses without `no_track`.
    pub defended: Arc<[Announcement]>,
    /// What `garp_extra_if` announces, one address for each interface.
    pub extra_announcements: Arc<[Announcement]>,
    /// Announces the source address to unicast peers after a fault; `None` if this host does not have that address.
    pub own_announcement: Option<Announcement>,
}

/// A reason to be in FAULT.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    /// The interface does not exist.
    InterfaceMissing(IfName),
    /// The interface is not up and running.
    InterfaceDown(IfName),
    /// The interface cannot multicast.
    NoMulticast(IfName),
    /// There is no address to send from.
    NoSource,
    /// `unicast_fault_no_peer` and no peer.
    NoPeers,
    /// The receive socket could not be opened: who cannot hear must not claim.
    Deaf,
    /// A tracked script with weight 0 failed.
    Script(String),
    /// The number in a tracked file says so.
    File(String),
    /// Too few or too many tracked processes with weight 0 run.
    Process(String),
    /// A tracked `bfd_instance` with weight 0 is down or, with `reverse`, up.
    Bfd {
        /// Which one.
        name: String,
        /// Whether it is up.
        up: bool,
    },
    /// It holds an address that the kernel is to balance and cannot, for this reason.
    CannotBalance(Arc<str>),
    /// Another member of the sync group of this name is in FAULT.
    SyncGroup(Arc<str>),
    /// The configured authentication cannot be used, for example because its key file is missing.
    AuthenticationUnusable,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InterfaceMissing(name) => write!(f, "interface {name} does not exist"),
            Self::InterfaceDown(name) => write!(f, "interface {name} is down"),
            Self::NoMulticast(name) => write!(f, "interface {name} cannot multicast"),
            Self::NoSource => f.write_str("no source address"),
            Self::NoPeers => f.write_str("no unicast peer"),
            Self::AuthenticationUnusable => f.write_str("the configured authentication is unusable"),
            Self::Deaf => f.write_str("cannot receive"),
            Self::Script(name) => write!(f, "script {name} failed"),
            Self::File(name) => write!(f, "tracked file {name}"),
            Self::Process(name) => write!(f, "process {name} has no quorum"),
            Self::Bfd { name, up } => write!(f, "BFD session {name} is {}", if *up { "up" } else { "down" }),
            Self::CannotBalance(reason) => write!(f, "virtual servers cannot be served: {reason}"),
            Self::SyncGroup(name) => write!(f, "a member of sync group {name} is in FAULT"),
        }
    }
}
