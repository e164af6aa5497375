//! Distinguishes netlink notifications of vrrpd's own address removals from removals by other processes.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::rc::Rc;

use vrrpd_model::config::Prefix;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::LinkAddress;
use vrrpd_proto::vrrp::InterfaceAddress;

/// Identifies an address by interface, IP address and prefix length.
pub(crate) type AddressKey = (IfIndex, IpAddr, u8);

pub(crate) fn key_of(address: &LinkAddress) -> AddressKey {
    (address.interface, address.address, address.prefix_len)
}

pub(super) fn configured_key(placed: &InterfaceAddress) -> AddressKey {
    (placed.interface, placed.address.prefix.address(), placed.address.prefix.length())
}

/// The address changes of this process whose netlink notification has not arrived yet. Clones share the
/// state.
#[derive(Clone, Debug, Default)]
pub struct OwnRemovals(Rc<RefCell<Pending>>);

#[derive(Debug, Default)]
struct Pending {
    removed: HashMap<AddressKey, u32>,
    /// Added addresses whose netlink notification has not arrived. If notifications are lost, the removal of
    /// such an address would otherwise go unnoticed.
    added: HashSet<AddressKey>,
    foreign_port: Option<u32>,
}

impl OwnRemovals {
    /// Records that this process has removed an address, for which the kernel sends exactly one notification.
    pub(super) fn record_removal(&self, interface: IfIndex, prefix: Prefix) {
        let (mut pending, key) = (self.0.borrow_mut(), (interface, prefix.address(), prefix.length()));
        *pending.removed.entry(key).or_default() += 1;
        pending.added.remove(&key);
    }

    /// Records that this process has added an address.
    pub(crate) fn record_addition(&self, interface: IfIndex, prefix: Prefix) {
        self.0.borrow_mut().added.insert((interface, prefix.address(), prefix.length()));
    }

    /// Records the kernel's notification of a new address. Returns whether this process was waiting for it.
    pub(crate) fn confirm_addition(&self, address: &LinkAddress) -> bool {
        let added = &mut self.0.borrow_mut().added;
        let was_waiting = added.remove(&key_of(address));
        if added.is_empty() {
            added.shrink_to_fit();
        }
        was_waiting
    }

    /// Takes the addresses that this process has added and whose netlink notification has not arrived.
    pub(crate) fn take_unconfirmed(&self) -> HashSet<AddressKey> {
        std::mem::take(&mut self.0.borrow_mut().added)
    }

    /// Whether a removal notification matches a removal by this process. A match consumes the record.
    pub(crate) fn take(&self, gone: &LinkAddress) -> bool {
        let mut pending = self.0.borrow_mut();
        let key = key_of(gone);
        let Some(count) = pending.removed.get_mut(&key) else { return false };
        *count -= 1;
        if *count == 0 {
            pending.removed.remove(&key);
        }
        true
    }

    /// Records the netlink port of another process that removed an address. For IPv6 the kernel reports port
    /// 0.
    pub(crate) fn record_foreign_removal(&self, port: u32) {
        self.0.borrow_mut().foreign_port = (port != 0).then_some(port);
    }

    /// The netlink port of the last other process that removed an address.
    pub(super) fn foreign_port(&self) -> Option<u32> {
        self.0.borrow().foreign_port
    }

    /// Forgets this process's recorded address removals, after their netlink notifications were lost or
    /// discarded.
    pub(crate) fn forget(&self) {
        self.0.borrow_mut().removed.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_removal_matches_one_notification() {
        let own = OwnRemovals::default();
        let (interface, address) = (IfIndex::new(3).unwrap(), IpAddr::from([192, 0, 2, 1]));
        let prefix = Prefix::new(address, 24).unwrap();
        let gone = LinkAddress { interface, address, prefix_len: 24, secondary: false, tentative: false };
        assert!(!own.take(&gone));
        own.clone().record_removal(interface, prefix);
        own.record_removal(interface, prefix);
        assert!(!own.take(&LinkAddress { prefix_len: 32, ..gone }));
        assert_eq!([own.take(&gone), own.take(&gone), own.take(&gone)], [true, true, false]);
        own.record_removal(interface, prefix);
        own.forget();
        assert!(!own.take(&gone));
    }
}
