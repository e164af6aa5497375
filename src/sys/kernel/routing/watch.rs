//! Notices of routes and rules that somebody else removed.

use std::collections::VecDeque;
use std::io;

use rtnetlink::packet_core::NetlinkPayload;
use rtnetlink::packet_route::AddressFamily;
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::{ReceiveBuffer, Route};
use vrrpd_proto::vrrp::Routing;

use super::super::netlink::{HEADER, Notice, Requests, Rereading, Subscription, parse, raw_messages};
use super::super::{route, rule};
use super::FAMILIES;
use super::installed::Installed;

/// Routes and rules of both families; the last one's bit has no name in libc.
const GROUPS: u32 = libc::RTMGRP_IPV4_ROUTE.cast_unsigned()
    | libc::RTMGRP_IPV6_ROUTE.cast_unsigned()
    | 1 << (libc::RTNLGRP_IPV4_RULE - 1)
    | 1 << (libc::RTNLGRP_IPV6_RULE - 1);

/// Where in a message its type, its sender and, of a route, the routing protocol stand.
const KIND: usize = 4;
const PORT: usize = 12;
const PROTOCOL: usize = HEADER + 5;

/// The subscription, while anybody cares.
pub(super) struct Watch {
    subscription: Option<Subscription>,
    /// Where our own requests come from; what they remove is no news.
    own_port: u32,
    room: ReceiveBuffer,
    gone: VecDeque<Routing>,
    rereading: Rereading,
}

impl Watch {
    pub(super) fn new(own_port: u32) -> Self {
        Self {
            subscription: None,
            own_port,
            room: ReceiveBuffer::default(),
            gone: VecDeque::new(),
            rereading: Rereading::of("routes and rules"),
        }
    }

    pub(super) fn switch(&mut self, on: bool) -> io::Result<()> {
        match (on, &self.subscription) {
            (true, None) => {
                self.subscription = Some(Subscription::new(GROUPS)?);
                self.set_receive_buffer(self.room);
            }
            (false, Some(_)) => self.subscription = None,
            (true, Some(_)) | (false, None) => {}
        }
        Ok(())
    }

    /// Room for notices, now and whenever there are some to come.
    pub(super) fn set_receive_buffer(&mut self, wanted: ReceiveBuffer) {
        self.room = wanted;
        self.subscription.iter().for_each(|subscription| subscription.set_receive_buffer(wanted));
    }

    /// Waits until there may be something to read.
    pub(super) async fn readable(&self) -> io::Result<()> {
        let Some(subscription) = &self.subscription else { return std::future::pending().await };
        tokio::select! {
            readable = subscription.readable() => readable,
            () = self.rereading.due() => Ok(()),
        }
    }

    /// The next that has been read of.
    pub(super) fn known(&mut self) -> Option<Routing> {
        self.gone.pop_front()
    }

    /// The next that the kernel has told of.
    pub(super) fn next(&mut self, requests: &mut Requests, installed: &mut Installed) -> Option<Routing> {
        while self.gone.is_empty() {
            match self.subscription.as_mut()?.receive() {
                Ok(Notice::Datagram(datagram)) => {
                    let news = raw_messages(datagram).filter(|message| may_concern(message, self.own_port));
                    for message in news.filter_map(parse) {
                        let by_the_kernel = message.header.port_number == 0;
                        if let NetlinkPayload::InnerMessage(told) = message.payload
                            && !(by_the_kernel && went_along(&told))
                        {
                            self.gone.extend(installed.take(&told).into_iter().filter(Routing::is_tracked));
                        }
                    }
                }
                Ok(Notice::Lost) => {
                    self.rereading.lost();
                    self.read_again(requests, installed);
                }
                Ok(Notice::Nothing) => {
                    if !self.read_again(requests, installed) {
                        return None;
                    }
                }
                Err(error) => {
                    self.rereading.done(Err(error));
                    return None;
                }
            }
        }
        self.gone.pop_front()
    }

    /// Reads everything again if it is time for that; answers whether it was.
    fn read_again(&mut self, requests: &mut Requests, installed: &mut Installed) -> bool {
        let is_due = self.rereading.is_due();
        if is_due {
            let discarded = self.subscription.as_mut().map_or(Ok(()), Subscription::discard);
            let gone = discarded.and_then(|()| read_again(requests, installed));
            let tracked = gone.map(|gone| gone.into_iter().filter(Routing::is_tracked));
            self.rereading.done(tracked.map(|tracked| self.gone.extend(tracked)));
        }
        is_due
    }
}

/// Whether the kernel dropped a route because of an address or interface, which is looked after there (`upkeep`). An ioctl
/// names no port either (`route del`).
fn went_along(told: &RouteNetlinkMessage) -> bool {
    let RouteNetlinkMessage::DelRoute(told) = told else { return false };
    told.header.address_family == AddressFamily::Inet6 || route::source(told).is_some()
}

/// Reads all tables; what is not in them any more is gone.
fn read_again(requests: &mut Requests, installed: &mut Installed) -> io::Result<Vec<Routing>> {
    if installed.all().next().is_none() {
        return Ok(Vec::new());
    }
    // First everything: a table that cannot be read tells nothing of the others either.
    let mut found = Vec::new();
    for family in FAMILIES {
        // Of others none is tracked.
        let routes = RouteNetlinkMessage::GetRoute(route::request(family, Route::KEEPALIVED));
        let rules = RouteNetlinkMessage::GetRule(rule::request(family));
        for request in [routes, rules] {
            found.push(requests.dump(&request)?);
        }
    }
    found.iter().flatten().for_each(|entry| installed.see(entry));
    Ok(installed.take_unseen())
}

/// Whether a message may be about something of ours, by a look at its first bytes: routing daemons change thousands of
/// routes, of other protocols.
fn may_concern(message: &[u8], own_port: u32) -> bool {
    let kind = message.get(KIND..KIND + 2).and_then(|bytes| Some(u16::from_ne_bytes(bytes.try_into().ok()?)));
    let port = message.get(PORT..PORT + 4).and_then(|bytes| Some(u32::from_ne_bytes(bytes.try_into().ok()?)));
    if port == Some(own_port) {
        return false;
    }
    match kind {
        Some(libc::RTM_DELROUTE) => message.get(PROTOCOL) == Some(&Route::KEEPALIVED),
        Some(libc::RTM_DELRULE) => true,
        _ => false,
    }
}
