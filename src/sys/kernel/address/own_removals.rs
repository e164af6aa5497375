//! Distinguishes netlink notifications of vrrpd's own address removals from removals by other processes.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::rc::Rc;

use vrrpd_model::config::Prefix;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::LinkAddress;

/// Identifies an address by interface, IP address and prefix length.
pub(crate) type AddressKey = (IfIndex, IpAddr, u8);

pub(crate) fn key_of(address: &LinkAddress) -> AddressKey {
    (address.interface, address.address, address.prefix_len)
}

/// The address changes of this process whose netlink notification has not arrived yet. Clones share the
/// state.
#[derive(Clone, Debug, Default)]
pub struct OwnRemovals(Rc<RefCell<Pending>>);

#[derive(Debug, Default)]
struct Pending {
    removed: HashMap<AddressKey, u32>,
    /// Addresses added but not yet notified. If notifications are lost, they may disappear without any trace.
    added: HashSet<AddressKey>,
    //=> foreign_port
    other: Option<u32>,
}

impl OwnRemovals {
    /// Records a removal, for which the kernel sends exactly one notification.
    //=> record_removal
    pub(super) fn note(&self, interface: IfIndex, prefix: Prefix) {
        let (mut pending, key) = (self.0.borrow_mut(), (interface, prefix.address(), prefix.length()));
        *pending.removed.entry(key).or_default() += 1;
        pending.added.remove(&key);
    }

    /// Records that this process has added an address.
    //=> record_addition
    pub(crate) fn note_added(&self, interface: IfIndex, prefix: Prefix) {
        self.0.borrow_mut().added.insert((interface, prefix.address(), prefix.length()));
    }

    /// Records that the kernel has notified this address. Returns whether its addition was still unconfirmed.
    //=> confirm_addition
    pub(crate) fn told(&self, address: &LinkAddress) -> bool {
        self.0.borrow_mut().added.remove(&key_of(address))
    }

    /// Takes the added addresses whose notification has not arrived.
    //=> take_unconfirmed
    pub(crate) fn take_untold(&self) -> HashSet<AddressKey> {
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
    //=> record_foreign_removal
    pub(crate) fn note_other(&self, port: u32) {
        self.0.borrow_mut().other = (port != 0).then_some(port);
    }

    /// The netlink port of the last other process that removed an address.
    //=> foreign_port
    pub(super) fn other(&self) -> Option<u32> {
        self.0.borrow().other
    }

    /// Forgets the pending removals, after their notifications were lost or discarded.
    pub(crate) fn forget(&self) {
        self.0.borrow_mut().removed.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    //=> each_removal_matches_one_notification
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
