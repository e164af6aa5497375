//! The queue of future events of a simulation.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;

use vrrpd_model::units::{IfIndex, Instant, MacAddr};
use vrrpd_proto::engine::{EtcdQuery, ScriptId};
use vrrpd_proto::takeover::services::CallId;

use super::Packet;
use super::bfd::BfdPacket;
use super::frame::Frame;
use super::host::Input;
use super::switch::Station;

/// A future event for one simulated host.
pub(super) enum Scheduled {
    /// An advert arrives on the given interface, in a frame from the given address.
    Packet(IfIndex, Option<MacAddr>, Rc<Packet>),
    Session(BfdPacket),
    /// An ARP or neighbor discovery message of another host arrives.
    Frame(Frame),
    /// A client's request for the MAC address of this VIP arrives.
    ClientRequest(IpAddr),
    /// The host's reply to that request reaches the client.
    ClientReply(IpAddr, Station),
    /// The host's announcement of this VIP reaches the client.
    ClientAnnouncement(IpAddr, Station),
    /// The client of this VIP may be due to resolve it again. The event concerns no host.
    Resolution(IpAddr),
    /// A notify script ends.
    NotifyScript,
    Input(Input),
    /// A query reaches the simulated etcd. The `u32` tells successive VRRP processes of the sending host apart, and the
    /// `Instant` is the send time on that host's clock.
    EtcdRequest(Box<EtcdQuery>, u32, Instant),
    /// An address of a simulated host is due to expire. It is removed unless its lifetime has been extended.
    Expiry(IpAddr, IfIndex),
    /// A simulated fence agent call ends. The `u32` tells successive VRRP processes of the calling host apart.
    Fence(u32, CallId),
    /// The resource agent call with this job number ends.
    Agent(u64),
    /// A check with probes has its next result. The `u32` tells successive VRRP processes of the host apart.
    Probe(u32, ScriptId),
    /// The host is powered on after a reboot by a fence agent.
    Power,
}

/// Future events, ordered by time. Events with equal times keep the order in which they were added.
#[derive(Default)]
pub(super) struct Queue {
    /// The future events, each with the index of its host. The key is the due time and a counter that breaks ties.
    events: BTreeMap<(Instant, u64), (usize, Scheduled)>,
    last_sequence: u64,
}

impl Queue {
    pub(super) fn push(&mut self, at: Instant, host: usize, event: Scheduled) {
        self.last_sequence += 1;
        self.events.insert((at, self.last_sequence), (host, event));
    }

    pub(super) fn next_time(&self) -> Option<Instant> {
        self.events.first_key_value().map(|((at, _), _)| *at)
    }

    /// Removes the earliest event, and returns it with its time and its host.
    pub(super) fn pop(&mut self) -> Option<(Instant, usize, Scheduled)> {
        self.events.pop_first().map(|((at, _), (host, event))| (at, host, event))
    }
}
