//! The addresses of all interfaces, indexed so that adding or removing thousands of VIPs does not take quadratic time.

use std::collections::BTreeMap;
use std::net::IpAddr;

use vrrpd_model::units::IfIndex;

/// An address on an interface, as the kernel reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LinkAddress {
    pub interface: IfIndex,
    pub address: IpAddr,
    pub prefix_len: u8,
    /// Whether `IFA_F_SECONDARY` is set.
    pub secondary: bool,
    /// Whether `IFA_F_TENTATIVE` or `IFA_F_DADFAILED` is set, so that the address cannot be used as a source.
    pub tentative: bool,
}

/// The addresses of all interfaces. As in the kernel, an entry is identified by interface, address and prefix length.
#[derive(Clone, Debug, Default)]
pub(super) struct AddressTable {
    /// The addresses by interface and sequence number, which keeps the order in which the kernel reported them.
    entries: BTreeMap<(IfIndex, u64), LinkAddress>,
    /// The sequence number of each entry, by address, interface index and prefix length.
    numbers: BTreeMap<(IpAddr, u32, u8), u64>,
    next_number: u64,
}

impl AddressTable {
    /// Adds an address after the others of its interface, or updates it in place.
    pub(super) fn insert(&mut self, address: LinkAddress) {
        self.next_number += 1;
        let number = *self.numbers.entry(key(&address)).or_insert(self.next_number);
        self.entries.insert((address.interface, number), address);
    }

    pub(super) fn remove(&mut self, address: &LinkAddress) {
        if let Some(number) = self.numbers.remove(&key(address)) {
            self.entries.remove(&(address.interface, number));
        }
    }

    /// Removes `address` from `interface`, whatever its prefix length.
    pub(super) fn remove_all_prefixes(&mut self, interface: IfIndex, address: IpAddr) {
        while let Some(entry) = self.find(interface, address) {
            self.remove(&entry);
        }
    }

    pub(super) fn remove_interface(&mut self, interface: IfIndex) {
        for address in self.on(interface).copied().collect::<Vec<_>>() {
            self.remove(&address);
        }
    }

    /// Returns the addresses of `interface` in the order in which they were added.
    pub(super) fn on(&self, interface: IfIndex) -> impl Iterator<Item = &LinkAddress> {
        self.entries.range((interface, 0)..=(interface, u64::MAX)).map(|(_, address)| address)
    }

    /// Returns the first interface that has `address`.
    pub(super) fn interface_of(&self, address: IpAddr) -> Option<IfIndex> {
        let ((_, index, _), _) = self.numbers.range((address, 0, 0)..=(address, u32::MAX, u8::MAX)).next()?;
        IfIndex::new(*index)
    }

    /// Returns the entry of `address` on `interface` that has the shortest prefix.
    pub(super) fn find(&self, interface: IfIndex, address: IpAddr) -> Option<LinkAddress> {
        let index = interface.get();
        let (_, number) = self.numbers.range((address, index, 0)..=(address, index, u8::MAX)).next()?;
        self.entries.get(&(interface, *number)).copied()
    }
}

fn key(address: &LinkAddress) -> (IpAddr, u32, u8) {
    (address.address, address.interface.get(), address.prefix_len)
}
