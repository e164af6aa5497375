//! The MAC addresses of the other masters, which a backup learns before it needs them for a takeover.
//!
//! An advert usually shows the address. One from a VMAC does not, and one with a lower TTL may have come through a
//! router. The backup then asks with [`SignalKind::AddressRequest`]. Neither needs ARP or neighbor discovery.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::OwnInterface;
use vrrpd_model::units::{IfIndex, Instant, MacAddr};

use super::endpoint::Endpoint;
use super::signal::{Cookie, OutgoingSignal, Signal, SignalKind};
use crate::packet::Datagram;

/// The least time between two requests to one master. One that runs keepalived never answers.
const REQUEST_INTERVAL: Duration = Duration::from_millis(500);

/// The sender of a captured advert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AdvertSender {
    interface: IfIndex,
    address: IpAddr,
    mac: MacAddr,
    is_on_link: bool,
}

impl AdvertSender {
    /// How many senders are remembered. Forged adverts must not exhaust the memory.
    pub const LIMIT: usize = 16_384;

    /// Returns `None` if `mac` is a virtual router's, which says nothing about the node.
    pub fn new(interface: IfIndex, mac: MacAddr, advert: &Datagram<'_>) -> Option<Self> {
        let is_virtual = mac.0.starts_with(&OwnInterface::VIRTUAL_MAC_PREFIX);
        let sender = Self { interface, address: advert.source, mac, is_on_link: advert.is_from_the_link() };
        (!is_virtual).then_some(sender)
    }

    pub fn interface(self) -> IfIndex {
        self.interface
    }

    pub fn address(self) -> IpAddr {
        self.address
    }

    pub fn mac(self) -> MacAddr {
        self.mac
    }
}

/// An advert that is valid for an instance.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeardAdvert {
    pub(crate) source: IpAddr,
    /// Whether the instance has not been hearing this master. Its hardware may have been replaced meanwhile.
    pub(crate) is_new: bool,
    /// The virtual MAC address of the virtual router.
    pub(crate) virtual_mac: MacAddr,
    /// Whether this node advertises from that address, so that the master probably does.
    pub(crate) uses_vmac: bool,
}

#[derive(Debug, Default)]
pub(super) struct MacTable {
    by_address: BTreeMap<(IfIndex, IpAddr), Master>,
}

#[derive(Debug, Default)]
struct Master {
    /// The frames in which its adverts arrive.
    sender: Option<AdvertSender>,
    /// The sender of its last [`SignalKind::AddressReply`].
    replied_from: Option<MacAddr>,
    /// Whether that reply is from its present time as MASTER.
    is_reply_current: bool,
    /// The cookie of the request that is unanswered.
    cookie: Option<Cookie>,
    next_request_at: Option<Instant>,
}

impl Master {
    fn advertised_mac(&self) -> Option<MacAddr> {
        self.sender.filter(|sender| sender.is_on_link).map(|sender| sender.mac)
    }

    fn is_known(&self) -> bool {
        self.advertised_mac().is_some() || self.is_reply_current
    }
}

impl MacTable {
    pub(super) fn mac(&self, interface: IfIndex, address: IpAddr) -> Option<MacAddr> {
        let master = self.by_address.get(&(interface, address))?;
        master.advertised_mac().or(master.replied_from)
    }

    /// Whether nothing is left to ask this master.
    pub(super) fn is_known(&self, interface: IfIndex, address: IpAddr) -> bool {
        self.by_address.get(&(interface, address)).is_some_and(Master::is_known)
    }

    pub(super) fn record_sender(&mut self, sender: AdvertSender) {
        self.entry(sender.interface, sender.address).sender = Some(sender);
    }

    /// Returns the request that the advert's sender is due.
    pub(super) fn record_advert(
        &mut self,
        now: Instant,
        own: Endpoint,
        advert: HeardAdvert,
    ) -> Option<OutgoingSignal> {
        let master = self.entry(own.interface(), advert.source);
        master.is_reply_current &= !advert.is_new;
        if advert.is_new && advert.uses_vmac {
            // Only its last advert as MASTER has shown the address, which may have changed since.
            master.replied_from = master.advertised_mac().or(master.replied_from);
            master.sender = None;
        }
        if master.is_known() || master.next_request_at.is_some_and(|at| now < at) {
            return None;
        }

        let is_first = master.next_request_at.replace(now).is_none();
        let to = match master.sender {
            Some(sender) => sender.mac,
            // The captured copy of the advert is about to be read.
            None if is_first && !advert.uses_vmac => return None,
            None => advert.virtual_mac,
        };
        master.next_request_at = Some(now + REQUEST_INTERVAL);
        let cookie = *master.cookie.insert(own.cookie(now));
        Some(own.signal(to, cookie, SignalKind::AddressRequest))
    }

    /// Only the first reply to a request counts, so that another host cannot repeat it as its own.
    pub(super) fn record_reply(&mut self, interface: IfIndex, reply: Signal) {
        if let Some(master) = self.by_address.get_mut(&(interface, reply.source))
            && master.cookie.take_if(|cookie| *cookie == reply.cookie).is_some()
        {
            master.replied_from = Some(reply.sender);
            master.is_reply_current = true;
        }
    }

    fn entry(&mut self, interface: IfIndex, address: IpAddr) -> &mut Master {
        if self.by_address.len() > AdvertSender::LIMIT {
            self.by_address.clear();
        }
        self.by_address.entry((interface, address)).or_default()
    }
}
