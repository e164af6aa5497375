//! Detects routes and rules that another process has removed or replaced.

use std::collections::VecDeque;
use std::io;

use netlink_packet_core::{NLM_F_REPLACE, NetlinkPayload};
use netlink_packet_route::AddressFamily;
use socket2::SockFilter;
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::{ReceiveBuffer, Route};
use vrrpd_model::units::Family;
use vrrpd_proto::vrrp::Routing;

use super::installed::{Installed, WATCHED_PROTOCOLS};
use super::lookup;
use crate::kernel::bpf::{
    DROP, IF_ANY_BIT, IF_EQUAL, LOAD_BYTE, LOAD_HALF_WORD, LOAD_WORD, PASS, operation, pass_any_of, step,
};
use crate::kernel::netlink::{HEADER, Notification, Requests, Resync, Subscription, parse, raw_messages};
use crate::kernel::network_manager::NetworkManagers;
use crate::kernel::{route, rule};

/// The netlink multicast groups for IPv4 and IPv6 routes and rules. libc has no `RTMGRP_*` constant for IPv6
/// rules.
const GROUPS: u32 = libc::RTMGRP_IPV4_ROUTE.cast_unsigned()
    | libc::RTMGRP_IPV6_ROUTE.cast_unsigned()
    | 1 << (libc::RTNLGRP_IPV4_RULE - 1)
    | 1 << (libc::RTNLGRP_IPV6_RULE - 1);

/// Offset of the routing protocol in a netlink route message.
const PROTOCOL: u32 = HEADER as u32 + 5;
/// Offsets of the message type, the flags and the port of its originator in a netlink header.
pub(super) const MESSAGE_TYPE: u32 = 4;
const FLAGS: u32 = 6;
const PORT: u32 = 12;

/// A tracked route or rule that another process has removed.
#[derive(Debug)]
pub struct RemovedRouting {
    pub routing: Routing,
    /// Whether that process is known to be a network manager.
    pub by_manager: bool,
}

/// A subscription to route and rule notifications, open only while the configuration needs it.
pub(super) struct Watch {
    subscription: Option<Subscription>,
    /// The netlink port of our own requests, whose removals are ignored.
    own_port: u32,
    buffer_size: ReceiveBuffer,
    gone: VecDeque<RemovedRouting>,
    managers: NetworkManagers,
    resync: Resync,
}

impl Watch {
    pub(super) fn new(own_port: u32) -> Self {
        Self {
            subscription: None,
            own_port,
            buffer_size: ReceiveBuffer::default(),
            gone: VecDeque::new(),
            managers: NetworkManagers::default(),
            resync: Resync::of("routes and rules"),
        }
    }

    pub(super) fn switch(&mut self, on: bool) -> io::Result<()> {
        if !on {
            self.subscription = None;
        } else if self.subscription.is_none() {
            let subscription = Subscription::new(GROUPS)?;
            subscription.attach_filter(&changes_by_others(self.own_port))?;
            self.subscription = Some(subscription);
            self.set_receive_buffer(self.buffer_size);
        }
        Ok(())
    }

    /// Sets the receive buffer size of the netlink socket for route and rule notifications, now and whenever it is
    /// reopened.
    pub(super) fn set_receive_buffer(&mut self, wanted: ReceiveBuffer) {
        self.buffer_size = wanted;
        if let Some(subscription) = &self.subscription {
            subscription.set_receive_buffer(wanted);
        }
    }

    /// Waits until a route or rule notification may be readable, or a resync is due.
    pub(super) async fn readable(&self) -> io::Result<()> {
        let Some(subscription) = &self.subscription else { return std::future::pending().await };
        tokio::select! {
            readable = subscription.readable() => readable,
            () = self.resync.due() => Ok(()),
        }
    }

    /// Takes the next removed route or rule from the notifications that have already been read.
    pub(super) fn pop_removed(&mut self) -> Option<RemovedRouting> {
        self.gone.pop_front()
    }

    /// Reads notifications without blocking, until one reports the removal of a tracked route or rule.
    pub(super) fn read(&mut self, requests: &mut Requests, installed: &mut Installed) {
        while self.gone.is_empty() {
            let Some(subscription) = &mut self.subscription else { return };
            match subscription.receive() {
                Ok(Notification::Datagram(datagram)) => {
                    for message in raw_messages(datagram).filter_map(parse) {
                        let port = message.header.port_number;
                        let NetlinkPayload::InnerMessage(payload) = message.payload else { continue };
                        if let RouteNetlinkMessage::NewRoute(replacement) = &payload {
                            installed.mark_replaced(replacement, |placed, table| {
                                !lookup::exists(requests, placed, table)
                            });
                        } else if !(port == 0 && is_side_effect(&payload)) {
                            for routing in installed.take(&payload).into_iter().filter(Routing::is_tracked) {
                                let by_manager = self.managers.have_removed(Some(port), None);
                                self.gone.push_back(RemovedRouting { routing, by_manager });
                            }
                        }
                    }
                }
                Ok(Notification::Lost) => {
                    self.resync.lost();
                    self.resync_if_due(requests, installed);
                }
                Ok(Notification::Nothing) => {
                    if !self.resync_if_due(requests, installed) {
                        return;
                    }
                }
                Err(error) => {
                    self.resync.done(Err(error));
                    return;
                }
            }
        }
    }

    /// Compares the installed routes and rules with a kernel dump if a resync is due. Returns whether one was
    /// due.
    fn resync_if_due(&mut self, requests: &mut Requests, installed: &mut Installed) -> bool {
        let is_due = self.resync.is_due();
        if is_due {
            let discarded = self.subscription.as_mut().map_or(Ok(()), Subscription::discard);
            let gone = discarded.and_then(|()| read_again(requests, installed));
            let unattributed = |routing| RemovedRouting { routing, by_manager: false };
            let tracked = gone.map(|gone| gone.into_iter().filter(Routing::is_tracked).map(unattributed));
            self.resync.done(tracked.map(|tracked| self.gone.extend(tracked)));
        }
        is_due
    }
}

/// Whether a route deletion may be the kernel's reaction to an address or interface change. Such a route is restored
/// instead of being reported as removed. A notification from netlink port 0 is not enough to tell, because `route del`
/// uses an ioctl and also appears as port 0.
fn is_side_effect(payload: &RouteNetlinkMessage) -> bool {
    let RouteNetlinkMessage::DelRoute(payload) = payload else { return false };
    payload.header.address_family == AddressFamily::Inet6 || route::source(payload).is_some()
}

/// Dumps all routes and rules, and returns the installed ones that are missing.
fn read_again(requests: &mut Requests, installed: &mut Installed) -> io::Result<Vec<Routing>> {
    if installed.all().next().is_none() {
        return Ok(Vec::new());
    }
    // Finish all dumps first, so that a failed one leaves no partial marks.
    let mut found = Vec::new();
    for family in [Family::V4, Family::V6] {
        // Only routes with keepalived's protocol are tracked.
        let routes = RouteNetlinkMessage::GetRoute(route::request(family, Route::KEEPALIVED));
        let rules = RouteNetlinkMessage::GetRule(rule::request(family));
        for request in [routes, rules] {
            found.push(requests.dump(&request)?);
        }
    }
    for entry in found.iter().flatten() {
        installed.mark_seen(entry);
    }
    Ok(installed.take_unseen())
}

/// Returns a socket filter for the notifications that another process has removed a rule, or has removed or replaced a
/// route with one of [`WATCHED_PROTOCOLS`].
fn changes_by_others(own_port: u32) -> Vec<SockFilter> {
    // BPF loads in network byte order, and netlink uses the host's.
    let mut filter = vec![
        step(LOAD_WORD, PORT),
        operation(IF_EQUAL, 0, 1, own_port.to_be()),
        DROP,
        step(LOAD_HALF_WORD, MESSAGE_TYPE),
        operation(IF_EQUAL, 0, 1, libc::RTM_DELRULE.to_be().into()),
        PASS,
        operation(IF_EQUAL, 4, 0, libc::RTM_DELROUTE.to_be().into()),
        operation(IF_EQUAL, 0, 2, libc::RTM_NEWROUTE.to_be().into()),
        step(LOAD_HALF_WORD, FLAGS),
        operation(IF_ANY_BIT, 1, 0, NLM_F_REPLACE.to_be().into()),
        DROP,
        step(LOAD_BYTE, PROTOCOL),
    ];
    filter.extend(pass_any_of(WATCHED_PROTOCOLS.map(u32::from).into(), WATCHED_PROTOCOLS.len()));
    filter.push(DROP);
    filter
}
