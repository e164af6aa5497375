//! Which addresses stand for whom: two instances may have the same one, or an instance and `static_ipaddress`.

use std::collections::HashMap;
use std::net::IpAddr;

use vrrpd_model::config::Prefix;
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::vrrp::InterfaceAddress;

use super::super::holders::{Holder, Holders};

/// Addresses that were added for somebody.
#[derive(Debug, Default)]
pub(super) struct Held(HashMap<Key, Standing>);

/// The kernel takes an IPv4 address once with each prefix length, an IPv6 address once.
type Key = (IfIndex, IpAddr, Option<u8>);

#[derive(Debug)]
struct Standing {
    /// Prefix length of whoever came first: the others adopted it.
    length: u8,
    holders: Holders,
}

impl Held {
    /// It was added for `holder`, or adopted.
    pub(super) fn insert(&mut self, holder: Holder, placed: &InterfaceAddress) {
        let length = placed.address.prefix.length();
        let new = || Standing { length, holders: Holders::default() };
        self.0.entry(key(placed)).or_insert_with(new).holders.insert(holder);
    }

    /// `holder` gives it up: what has to be removed for that, if nobody else wants it.
    pub(super) fn release(&mut self, holder: Holder, placed: &InterfaceAddress) -> Option<InterfaceAddress> {
        let key = key(placed);
        let mut gone = placed.clone();
        if let Some(standing) = self.0.get_mut(&key) {
            standing.holders.remove(holder);
            if !standing.holders.is_empty() {
                return None;
            }
            let prefix = Prefix::new(placed.address.prefix.address(), standing.length);
            gone.address.prefix = prefix.unwrap_or(placed.address.prefix);
            self.0.remove(&key);
        }
        Some(gone)
    }

    /// Whether others than `holder` want it.
    pub(super) fn is_shared(&self, holder: Holder, placed: &InterfaceAddress) -> bool {
        self.0.get(&key(placed)).is_some_and(|standing| standing.holders.iter().any(|other| other != holder))
    }

    /// The interface is gone, and with it its addresses.
    pub(super) fn forget_interface(&mut self, gone: IfIndex) {
        self.0.retain(|(interface, ..), _| *interface != gone);
    }
}

fn key(placed: &InterfaceAddress) -> Key {
    let prefix = placed.address.prefix;
    let length = (prefix.family() == Family::V4).then_some(prefix.length());
    (placed.interface, prefix.address(), length)
}
