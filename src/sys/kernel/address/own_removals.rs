//! Which notices of removed addresses are the echo of our own orders, and who caused the last one that is not.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::rc::Rc;

use vrrpd_model::config::Prefix;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::LinkAddress;

/// What tells addresses apart: interface, address, prefix length.
pub(in super::super) type AddressKey = (IfIndex, IpAddr, u8);

pub(in super::super) fn key_of(address: &LinkAddress) -> AddressKey {
    (address.interface, address.address, address.prefix_len)
}

/// Counts removals that the kernel has yet to tell of. Clones share the count.
#[derive(Clone, Debug, Default)]
pub struct OwnRemovals(Rc<RefCell<Pending>>);

#[derive(Debug, Default)]
struct Pending {
    removed: HashMap<AddressKey, u32>,
    /// Added, and the kernel has yet to say so: if it never does they may be gone without a word.
    added: HashSet<AddressKey>,
    other: Option<u32>,
}

impl OwnRemovals {
    /// One removal was carried out; the kernel tells of it exactly once.
    pub(super) fn note(&self, interface: IfIndex, prefix: Prefix) {
        let (mut pending, key) = (self.0.borrow_mut(), (interface, prefix.address(), prefix.length()));
        *pending.removed.entry(key).or_default() += 1;
        pending.added.remove(&key);
    }

    /// An address was added.
    pub(super) fn note_added(&self, interface: IfIndex, prefix: Prefix) {
        self.0.borrow_mut().added.insert((interface, prefix.address(), prefix.length()));
    }

    /// The kernel has told of an address that came.
    pub(in super::super) fn told(&self, added: &LinkAddress) {
        self.0.borrow_mut().added.remove(&key_of(added));
    }

    /// Addresses that were added of which the kernel has not told.
    pub(in super::super) fn take_untold(&self) -> HashSet<AddressKey> {
        std::mem::take(&mut self.0.borrow_mut().added)
    }

    /// Whether the kernel's notice of this address being gone is the echo of a removal noted before; uses it up.
    pub(in super::super) fn take(&self, gone: &LinkAddress) -> bool {
        let mut pending = self.0.borrow_mut();
        let key = key_of(gone);
        let Some(count) = pending.removed.get_mut(&key) else { return false };
        *count -= 1;
        if *count == 0 {
            pending.removed.remove(&key);
        }
        true
    }

    /// Somebody else removed an address by a request from this netlink port; the kernel names none for IPv6.
    pub(in super::super) fn note_other(&self, port: u32) {
        self.0.borrow_mut().other = (port != 0).then_some(port);
    }

    /// The netlink port from which an address was removed last, but for our own.
    pub(super) fn other(&self) -> Option<u32> {
        self.0.borrow().other
    }

    /// The notices were lost, or all have been seen.
    pub(in super::super) fn forget(&self) {
        self.0.borrow_mut().removed.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_many_notices_are_ours_as_there_were_removals() {
        let own = OwnRemovals::default();
        let (interface, address) = (IfIndex::new(3).unwrap(), IpAddr::from([192, 0, 2, 1]));
        let prefix = Prefix::new(address, 24).unwrap();
        let gone = LinkAddress { interface, address, prefix_len: 24, secondary: false, tentative: false };
        assert!(!own.take(&gone));
        own.clone().note(interface, prefix);
        own.note(interface, prefix);
        assert!(!own.take(&LinkAddress { prefix_len: 32, ..gone }));
        assert_eq!([own.take(&gone), own.take(&gone), own.take(&gone)], [true, true, false]);
        own.note(interface, prefix);
        own.forget();
        assert!(!own.take(&gone));
    }
}
