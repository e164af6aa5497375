//! The actions of one VRRP instance. The engine forwards them with the instance's ID.

use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_model::config::NotifyScripts;
use vrrpd_model::text::Redacted;
use vrrpd_model::units::{IfIndex, MacAddr, Priority, WirePriority};

use super::{
    AddressProbe, Conflict, InterfaceAddress, NodeAlert, Reason, RejectedAdvert, Routing, State,
    TakeoverAlert,
};
use crate::packet::{Advert, Authentication, ChecksumForm};

/// An action of one instance. Actions must be performed in order.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Send an advert to one destination.
    Send(Transmission),
    /// Drop packets to and from the given addresses, except ARP and neighbour discovery.
    BlockPackets(Arc<[InterfaceAddress]>),
    /// Stop dropping packets to these addresses. An address that is not blocked is not an error.
    UnblockPackets(Arc<[InterfaceAddress]>),
    /// Drop the packets with which the kernel refuses a connection to these addresses, because nothing listens. The
    /// client then tries again, and reaches the successor of a `fast_handover`.
    DropRefusals(Arc<[InterfaceAddress]>),
    /// Undo the instance's [`Self::DropRefusals`].
    StopDroppingRefusals,
    /// Add the given addresses to their interfaces. An address that already exists is adopted.
    AddAddresses(Arc<[InterfaceAddress]>),
    /// Remove the given addresses. A missing address is not an error.
    RemoveAddresses(Arc<[InterfaceAddress]>),
    /// Add the given routes and rules in order. An entry that already exists is adopted.
    AddRouting(Arc<[Routing]>),
    /// Remove the given routes and rules in reverse order. A missing entry is not an error.
    RemoveRouting(Arc<[Routing]>),
    /// Announce addresses by gratuitous ARP or unsolicited neighbour advertisement.
    Announce {
        /// The addresses to announce by gratuitous ARP or neighbour advertisement, in order.
        addresses: Arc<[Announcement]>,
        /// How many times each address is announced; at least 1.
        repeat: u32,
    },
    /// Ask the link whether another host has a VIP. Replies come back as claims.
    Probe(AddressProbe),
    /// Run the notify scripts and write to the notify FIFOs. A state change also goes into the history.
    Notify(Notice),
    /// Like [`Self::Notify`], without an entry in the history: a master begins or abandons a `fast_handover`.
    NotifyScripts(Notice),
    /// Add a state change to the history. Its scripts have run at the beginning of a `fast_handover`.
    RecordTransition(Notice),
    /// Save an instance's replay-protection state for a restarted VRRP process. The fields are the instance's
    /// name and its VRRP state.
    SaveReplayState(Arc<str>, State),
    /// Report a dropped packet to SNMP managers.
    Reject(RejectedAdvert),
}

impl Action {
    /// Whether this action sends an advert with priority 0.
    pub fn is_release(&self) -> bool {
        matches!(self, Self::Send(sent) if sent.advert.priority == WirePriority::Release)
    }

    /// Returns the event that this action passes to the notify scripts and FIFOs.
    pub fn script_notice(&self) -> Option<&Notice> {
        match self {
            Self::Notify(notice) | Self::NotifyScripts(notice) => Some(notice),
            _ => None,
        }
    }

    /// Returns the state that an instance has entered, if this action adds it to the history.
    pub fn transition(&self) -> Option<(State, &Notice)> {
        let (Self::Notify(notice) | Self::RecordTransition(notice)) = self else { return None };
        match (notice.kind, notice.subject) {
            (NoticeKind::Entered(state), Subject::Instance(_)) => Some((state, notice)),
            _ => None,
        }
    }
}

/// An advert with its addressing and authentication.
#[derive(Clone, Debug, PartialEq)]
pub struct Transmission {
    pub advert: Advert,
    /// The password, authentication header or HMAC trailer to send.
    pub authentication: Authentication,
    /// What an IPv4 VRRPv3 checksum covers.
    pub checksum: ChecksumForm,
    /// The advert's source address, which need not be configured on this host.
    pub source: IpAddr,
    /// The advert's destination: the multicast group or a unicast peer.
    pub destination: IpAddr,
    /// The outgoing interface; `None` lets the routing table choose (unicast without `interface`).
    pub interface: Option<IfIndex>,
    /// The advert's TTL or hop limit. `None`, which is used for IPv6 unicast, selects the system's default.
    pub hop_limit: Option<u8>,
    /// The IPv4 identification field. It counts adverts from 1 and skips 0; the copies for several peers
    /// share it.
    pub id: u16,
}

/// One address to announce by gratuitous ARP or neighbour advertisement on one link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Announcement {
    pub interface: IfIndex,
    pub mac: MacAddr,
    /// The IP address that the gratuitous ARP or neighbour advertisement maps to `mac`.
    pub address: IpAddr,
}

/// An event for the notify scripts, FIFOs and alert mails.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Notice {
    /// Name of the instance or sync group.
    pub name: Arc<str>,
    pub kind: NoticeKind,
    /// Whether the event concerns an instance or a sync group.
    pub subject: Subject,
    /// The notify scripts that are configured for the instance or group.
    pub scripts: Arc<NotifyScripts>,
    /// The reason for the last state change.
    pub reason: Reason,
    /// The root cause of an instance's state change, such as a failed check with its output. The engine adds it.
    pub cause: Option<Redacted>,
}

/// Whether a notification ([`Notice`]) is about a VRRP instance or a sync group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Subject {
    /// The notification is about a VRRP instance, which has this effective priority.
    Instance(Priority),
    Group,
}

/// The event that a [`Notice`] reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NoticeKind {
    /// The instance entered this state. [`State::Init`] is never reported.
    Entered(State),
    /// The daemon is stopping (`notify_stop`).
    Stopped,
    /// A reload removed the instance (`notify_deleted`).
    Deleted,
    /// A master received an advert with a lower priority (`notify_master_rx_lower_pri`).
    LowerPriorityAdvert,
    /// The effective priority changed while the instance was in the given state (`notify_priority_changes`);
    /// for FIFOs only.
    PriorityChanged(State),
    /// A reload left the instance in the given state (`fifo_write_vrrp_states_on_reload`); for FIFOs only.
    Kept(State),
    /// A lasting conflict with another host has begun or ended (`notify_alert`).
    Conflict {
        /// The other host and the kind of conflict.
        what: Conflict,
        state: State,
        /// True when the conflict with the other host ends, false when it begins.
        is_over: bool,
    },
    /// A lasting lease, fencing or service failure in the instance's `vrrp_takeover` block has begun or ended
    /// (`notify_alert`).
    Alert {
        what: TakeoverAlert,
        state: State,
        /// True when the lease, fencing or service failure ends, false when it begins.
        is_over: bool,
    },
    /// An alert that results from polling the other nodes has begun or ended (`notify_alert`).
    NodeAlert {
        what: NodeAlert,
        /// The other node, unless `nodes` lists none.
        peer: Option<IpAddr>,
        state: State,
        is_over: bool,
    },
    /// The instance is draining, and its successor receives the new connections (`notify_drain`).
    Draining,
}
