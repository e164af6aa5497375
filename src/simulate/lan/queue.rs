//! The queue of future events of a simulation.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::net::IpAddr;
use std::rc::Rc;

use vrrpd_model::units::{IfIndex, Instant};
use vrrpd_proto::engine::EtcdQuery;
use vrrpd_proto::takeover::services::CallId;

use super::Packet;
use super::bfd::BfdPacket;
use super::host::Input;

/// An event that will happen to a host.
pub(super) enum Scheduled {
    /// An advert arrives on this interface.
    Packet(IfIndex, Rc<Packet>),
    Session(BfdPacket),
    Input(Input),
    /// A request reaches etcd. Holds the generation of the VRRP process that sent it, and the send time on that
    /// host's clock.
    StoreRequest(Box<EtcdQuery>, u32, Instant),
    /// An address may have reached the end of its lifetime, in which case the kernel removes it.
    Expiry(IpAddr, IfIndex),
    /// A fence agent call ends. Holds the generation of the calling VRRP process and the call ID.
    Fence(u32, CallId),
    /// The resource agent call with this job number ends.
    Agent(u64),
    /// The host is powered on after a reboot by a fence agent.
    Power,
}

/// Future events, ordered by time. Events with equal times keep the order in which they were added.
#[derive(Default)]
pub(super) struct Queue {
    heap: BinaryHeap<Reverse<Pending>>,
    last_order: u64,
}

impl Queue {
    pub(super) fn push(&mut self, at: Instant, host: usize, what: Scheduled) {
        self.last_order += 1;
        self.heap.push(Reverse(Pending { at, order: self.last_order, host, what }));
    }

    pub(super) fn next_time(&self) -> Option<Instant> {
        self.heap.peek().map(|Reverse(pending)| pending.at)
    }

    /// Removes the earliest event, and returns it with its time and its host.
    pub(super) fn pop(&mut self) -> Option<(Instant, usize, Scheduled)> {
        self.heap.pop().map(|Reverse(Pending { at, host, what, .. })| (at, host, what))
    }
}

struct Pending {
    at: Instant,
    order: u64,
    host: usize,
    what: Scheduled,
}

impl PartialEq for Pending {
    fn eq(&self, other: &Self) -> bool {
        (self.at, self.order) == (other.at, other.order)
    }
}

impl PartialOrd for Pending {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Pending {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.order).cmp(&(other.at, other.order))
    }
}

impl Eq for Pending {}
