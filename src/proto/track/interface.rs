//! Interfaces and addresses as the kernel reports them.

use std::net::IpAddr;

use rustc_hash::FxHashMap;
use vrrpd_model::units::{Family, IfIndex, IfName, MacAddr};

use super::address_table::{AddressTable, LinkAddress};

/// A network interface as the kernel reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// The interface index. An interface that is deleted and created again gets a new index.
    pub index: IfIndex,
    /// The interface name, which can change.
    pub name: IfName,
    /// Whether both `IFF_UP` and `IFF_RUNNING` are set.
    pub up: bool,
    pub loopback: bool,
    pub multicast: bool,
    /// Whether `IFF_NOARP` is set. Addresses on such an interface are never announced.
    pub noarp: bool,
    /// The link-layer address, if it is an Ethernet address.
    pub mac: Option<MacAddr>,
    pub mtu: u32,
    /// For a macvlan or ipvlan interface, its parent and mode.
    pub stacking: Option<Stacking>,
    /// The VRF device that the interface belongs to.
    pub vrf: Option<IfIndex>,
}

impl Link {
    /// Returns a multicast-capable interface that is up, with an MTU of 1500 and no Ethernet address.
    pub fn plain(index: IfIndex, name: IfName) -> Self {
        Self {
            index,
            name,
            up: true,
            loopback: false,
            multicast: true,
            noarp: false,
            mac: None,
            mtu: 1500,
            stacking: None,
            vrf: None,
        }
    }
}

/// How a macvlan or ipvlan interface is attached to its parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stacking {
    /// The parent interface; `None` if it is in another network namespace.
    pub parent: Option<IfIndex>,
    pub kind: StackingKind,
}

/// The kinds of stacked interfaces that vrrpd distinguishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StackingKind {
    /// A macvlan in private mode.
    PrivateMacvlan,
    /// A macvlan in any mode other than private.
    OtherMacvlan,
    /// An ipvlan in L2 mode.
    IpvlanL2,
    /// An ipvlan in any mode other than L2.
    OtherIpvlan,
}

/// Every interface and address of this network namespace.
#[derive(Clone, Debug, Default)]
pub struct Interfaces {
    links: FxHashMap<IfIndex, Link>,
    by_name: FxHashMap<IfName, IfIndex>,
    addresses: AddressTable,
}

impl Interfaces {
    /// Adds or updates an interface. Returns the affected names, which include the old name after a rename.
    pub fn insert(&mut self, link: Link) -> Vec<IfName> {
        let mut affected = vec![link.name.clone()];
        if let Some(old) = self.links.insert(link.index, link.clone()).filter(|old| old.name != link.name) {
            // Another interface may have taken the old name already.
            if self.by_name.get(&old.name) == Some(&link.index) {
                self.by_name.remove(&old.name);
            }
            affected.push(old.name);
        }
        self.by_name.insert(link.name, link.index);
        affected
    }

    /// Removes an interface and returns its name, if it was known.
    pub fn remove(&mut self, index: IfIndex) -> Option<IfName> {
        let link = self.links.remove(&index)?;
        self.addresses.remove_interface(index);
        // A new interface may have taken the name already.
        if self.by_name.get(&link.name) == Some(&index) {
            self.by_name.remove(&link.name);
        }
        Some(link.name)
    }

    /// Adds or updates an address. Returns the name of its interface, if that is known.
    pub fn insert_address(&mut self, address: LinkAddress) -> Option<IfName> {
        let link = self.links.get(&address.interface)?;
        self.addresses.insert(address);
        Some(link.name.clone())
    }

    /// Removes an address. Returns the name of its interface, if that is known.
    pub fn remove_address(&mut self, address: &LinkAddress) -> Option<IfName> {
        self.addresses.remove(address);
        self.links.get(&address.interface).map(|link| link.name.clone())
    }

    /// Drops addresses from the interface cache before vrrpd deletes them. The cache would otherwise keep them, because
    /// the kernel's notifications of vrrpd's own deletions are filtered out.
    pub fn forget(&mut self, addresses: impl IntoIterator<Item = (IfIndex, IpAddr)>) {
        for (interface, address) in addresses {
            self.addresses.remove_all_prefixes(interface, address);
        }
    }

    /// Returns all interfaces, sorted by index.
    pub fn all(&self) -> Vec<&Link> {
        let mut links: Vec<&Link> = self.links.values().collect();
        links.sort_unstable_by_key(|link| link.index);
        links
    }

    pub fn by_index(&self, index: IfIndex) -> Option<&Link> {
        self.links.get(&index)
    }

    pub fn by_name(&self, name: &IfName) -> Option<&Link> {
        self.by_name.get(name).and_then(|index| self.links.get(index))
    }

    /// Whether the interface has `address`, with any prefix length.
    pub fn has_address(&self, index: IfIndex, address: IpAddr) -> bool {
        self.addresses.find(index, address).is_some()
    }

    /// Iterates over the addresses of an interface, each with its prefix length.
    pub fn addresses_on(&self, index: IfIndex) -> impl Iterator<Item = (IpAddr, u8)> {
        self.addresses.on(index).map(|found| (found.address, found.prefix_len))
    }

    pub fn has_ipv6_address(&self, index: IfIndex) -> bool {
        self.addresses.on(index).any(|found| found.address.is_ipv6())
    }

    /// Returns the prefix length with which the interface has `address`, if it has it.
    pub fn prefix_len(&self, index: IfIndex, address: IpAddr) -> Option<u8> {
        self.addresses.find(index, address).map(|found| found.prefix_len)
    }

    /// Whether `address` is a primary IPv4 address of an interface that also has secondary ones.
    pub fn may_have_secondaries(&self, index: IfIndex, address: IpAddr) -> bool {
        address.is_ipv4()
            && self.addresses.find(index, address).is_some_and(|found| !found.secondary)
            && self.addresses.on(index).any(|other| other.secondary && other.address.is_ipv4())
    }

    /// Whether an interface of this host has the MAC address `mac`.
    pub fn has_mac(&self, mac: MacAddr) -> bool {
        self.links.values().any(|link| link.mac == Some(mac))
    }

    /// Returns an interface that has `address`, if any.
    pub fn holding(&self, address: IpAddr) -> Option<&Link> {
        self.links.get(&self.addresses.interface_of(address)?)
    }

    /// Selects the source address for adverts: the interface's first usable address that is not `excluded`.
    /// IPv6 requires a link-local address (RFC 9568 §5.1.1.1, §5.1.2.1), and IPv4 prefers a primary address.
    pub fn source(
        &self,
        index: IfIndex,
        family: Family,
        excluded: impl Fn(IpAddr) -> bool,
    ) -> Option<IpAddr> {
        let usable = |address: &&LinkAddress| {
            !address.tentative
                && !excluded(address.address)
                && match address.address {
                    IpAddr::V4(_) => family == Family::V4,
                    IpAddr::V6(address) => family == Family::V6 && address.is_unicast_link_local(),
                }
        };
        let mut candidates = self.addresses.on(index).filter(usable);
        let first = candidates.next()?;
        let primary = std::iter::once(first).chain(candidates).find(|address| !address.secondary);
        Some(primary.unwrap_or(first).address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link(index: u32, name: &str) -> Link {
        Link::plain(IfIndex::new(index).unwrap(), IfName::new(name).unwrap())
    }

    fn address(index: u32, address: &str, prefix_len: u8) -> LinkAddress {
        LinkAddress {
            interface: IfIndex::new(index).unwrap(),
            address: address.parse().unwrap(),
            prefix_len,
            secondary: false,
            tentative: false,
        }
    }

    #[test]
    fn a_name_outlives_the_interface_that_had_it() {
        let eth0 = IfName::new("eth0").unwrap();
        let mut interfaces = Interfaces::default();
        interfaces.insert(link(2, "eth0"));
        interfaces.insert(link(7, "eth0"));
        assert_eq!(interfaces.remove(IfIndex::new(2).unwrap()), Some(eth0.clone()));
        assert_eq!(interfaces.by_name(&eth0).map(|link| link.index.get()), Some(7));
    }

    #[test]
    fn a_renamed_interface_is_gone_under_its_old_name() {
        let mut interfaces = Interfaces::default();
        interfaces.insert(link(2, "eth0"));
        let affected = interfaces.insert(link(2, "lan0"));
        assert_eq!(affected.iter().map(IfName::as_str).collect::<Vec<_>>(), ["lan0", "eth0"]);
        assert!(interfaces.by_name(&IfName::new("eth0").unwrap()).is_none());
    }

    #[test]
    fn a_late_rename_notification_does_not_hide_the_new_owner_of_the_name() {
        let mut interfaces = Interfaces::default();
        interfaces.insert(link(2, "eth0"));
        interfaces.insert(link(7, "eth0"));
        interfaces.insert(link(2, "lan0"));
        let eth0 = IfName::new("eth0").unwrap();
        assert_eq!(interfaces.by_name(&eth0).map(|link| link.index.get()), Some(7));
    }

    #[test]
    fn the_source_is_the_first_address_that_can_be_one() {
        let index = IfIndex::new(2).unwrap();
        let mut interfaces = Interfaces::default();
        interfaces.insert(link(2, "eth0"));
        let none = |_| false;
        assert_eq!(interfaces.source(index, Family::V4, none), None);
        interfaces.insert_address(LinkAddress { secondary: true, ..address(2, "10.0.0.9", 24) });
        interfaces.insert_address(address(2, "10.0.0.1", 24));
        interfaces.insert_address(address(2, "2001:db8::1", 64));
        let tentative = LinkAddress { tentative: true, ..address(2, "fe80::1", 64) };
        interfaces.insert_address(tentative);
        assert_eq!(interfaces.source(index, Family::V4, none), Some("10.0.0.1".parse().unwrap()));
        assert_eq!(interfaces.source(index, Family::V6, none), None);
        interfaces.insert_address(LinkAddress { tentative: false, ..tentative });
        assert_eq!(interfaces.source(index, Family::V6, none), Some("fe80::1".parse().unwrap()));
        let virtual_address: IpAddr = "10.0.0.1".parse().unwrap();
        let source = interfaces.source(index, Family::V4, |address| address == virtual_address);
        assert_eq!(source, Some("10.0.0.9".parse().unwrap()));
    }
}
