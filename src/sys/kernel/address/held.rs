//! Reference counting for addresses. Two instances, or an instance and `static_ipaddress`, may configure the
//! same address.

use std::collections::BTreeMap;
use std::net::IpAddr;

use vrrpd_model::config::Prefix;
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::vrrp::InterfaceAddress;

use crate::kernel::owners::OwnerId;

/// The addresses that vrrpd has added, with one entry for each instance or `static_ipaddress` block that uses them.
///
/// The value is the prefix length with which the address was first added; later owners adopt the existing address.
#[derive(Debug, Default)]
pub(super) struct HeldAddresses(BTreeMap<(Key, OwnerId), u8>);

/// Identifies an address as the kernel does: the prefix length is part of the identity for IPv4 only.
type Key = (IfIndex, IpAddr, Option<u8>);

impl HeldAddresses {
    /// Records that `owner` has added or adopted the address.
    pub(super) fn insert(&mut self, owner: OwnerId, placed: &InterfaceAddress) {
        let key = key(placed);
        let length = self.prefix_length(key).unwrap_or(placed.address.prefix.length());
        self.0.insert((key, owner), length);
    }

    /// Drops the reference of `owner` to an address. Returns the address to remove from the kernel if that
    /// was the last reference.
    pub(super) fn release(&mut self, owner: OwnerId, placed: &InterfaceAddress) -> Option<InterfaceAddress> {
        let key = key(placed);
        let length = self.0.remove(&(key, owner));
        if self.prefix_length(key).is_some() {
            return None;
        }
        let mut gone = placed.clone();
        let prefix = length.and_then(|length| Prefix::new(placed.address.prefix.address(), length));
        gone.address.prefix = prefix.unwrap_or(placed.address.prefix);
        Some(gone)
    }

    pub(super) fn forget_interface(&mut self, gone: IfIndex) {
        self.0.retain(|((interface, ..), _), _| *interface != gone);
    }

    /// Returns the prefix length of an address, or `None` if the address has no owner.
    fn prefix_length(&self, key: Key) -> Option<u8> {
        let ((found, _), length) = self.0.range((key, None)..).next()?;
        (*found == key).then_some(*length)
    }
}

fn key(placed: &InterfaceAddress) -> Key {
    let prefix = placed.address.prefix;
    let length = (prefix.family() == Family::V4).then_some(prefix.length());
    (placed.interface, prefix.address(), length)
}
