//! Interfaces and addresses as the kernel reports them.

use std::net::IpAddr;

use rustc_hash::FxHashMap;
use vrrpd_model::units::{Family, IfIndex, IfName, MacAddr};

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

/// Every interface and address of this network namespace.
#[derive(Clone, Debug, Default)]
pub struct Interfaces {
    links: FxHashMap<IfIndex, Entry>,
    by_name: FxHashMap<IfName, IfIndex>,
}

#[derive(Clone, Debug)]
struct Entry {
    link: Link,
    /// The interface's addresses, in the order in which the kernel reported them.
    addresses: Vec<LinkAddress>,
}

impl Interfaces {
    /// Adds or updates an interface. Returns the affected names, which include the old name after a rename.
    pub fn insert(&mut self, link: Link) -> Vec<IfName> {
        let mut affected = vec![link.name.clone()];
        let new = || Entry { link: link.clone(), addresses: Vec::new() };
        let entry = self.links.entry(link.index).or_insert_with(new);
        let old_name = std::mem::replace(&mut entry.link, link.clone()).name;
        if old_name != link.name {
            // Another interface may have taken the old name already.
            if self.by_name.get(&old_name) == Some(&link.index) {
                self.by_name.remove(&old_name);
            }
            affected.push(old_name);
        }
        self.by_name.insert(link.name, link.index);
        affected
    }

    /// Removes an interface and returns its name, if it was known.
    pub fn remove(&mut self, index: IfIndex) -> Option<IfName> {
        let entry = self.links.remove(&index)?;
        // A new interface may have taken the name already.
        if self.by_name.get(&entry.link.name) == Some(&index) {
            self.by_name.remove(&entry.link.name);
        }
        Some(entry.link.name)
    }

    /// Adds or updates an address. Returns the name of its interface, if that is known.
    pub fn insert_address(&mut self, address: LinkAddress) -> Option<IfName> {
        let entry = self.links.get_mut(&address.interface)?;
        match entry.addresses.iter_mut().find(|other| is_same(other, &address)) {
            Some(other) => *other = address,
            None => entry.addresses.push(address),
        }
        Some(entry.link.name.clone())
    }

    /// Removes an address. Returns the name of its interface, if that is known.
    pub fn remove_address(&mut self, address: &LinkAddress) -> Option<IfName> {
        let entry = self.links.get_mut(&address.interface)?;
        entry.addresses.retain(|other| !is_same(other, address));
        Some(entry.link.name.clone())
    }

    /// Drops addresses from the interface cache before vrrpd deletes them. The cache would otherwise keep them, because
    /// the kernel's notifications of vrrpd's own deletions are filtered out.
    pub fn forget(&mut self, addresses: impl IntoIterator<Item = (IfIndex, IpAddr)>) {
        for (interface, address) in addresses {
            if let Some(entry) = self.links.get_mut(&interface) {
                entry.addresses.retain(|other| other.address != address);
            }
        }
    }

    /// Returns all interfaces, sorted by index.
    pub fn all(&self) -> Vec<&Link> {
        let mut links: Vec<&Link> = self.links.values().map(|entry| &entry.link).collect();
        links.sort_unstable_by_key(|link| link.index);
        links
    }

    pub fn by_index(&self, index: IfIndex) -> Option<&Link> {
        self.links.get(&index).map(|entry| &entry.link)
    }

    pub fn by_name(&self, name: &IfName) -> Option<&Link> {
        self.by_name.get(name).and_then(|index| self.links.get(index)).map(|entry| &entry.link)
    }

    /// Whether the interface has `address`, with any prefix length.
    pub fn has_address(&self, index: IfIndex, address: IpAddr) -> bool {
        let entry = self.links.get(&index);
        entry.is_some_and(|entry| entry.addresses.iter().any(|other| other.address == address))
    }

    /// Whether an interface of this host has the MAC address `mac`.
    pub fn has_mac(&self, mac: MacAddr) -> bool {
        self.links.values().any(|entry| entry.link.mac == Some(mac))
    }

    /// Returns an interface that has `address`, if any.
    pub fn holding(&self, address: IpAddr) -> Option<&Link> {
        let holds = |entry: &&Entry| entry.addresses.iter().any(|other| other.address == address);
        self.links.values().find(holds).map(|entry| &entry.link)
    }

    /// Selects the source address for adverts: the interface's first usable address that is not `excluded`.
    /// IPv6 requires a link-local address (RFC 9568 §5.1.1.1, §5.1.2.1), and IPv4 prefers a primary address.
    pub fn source(
        &self,
        index: IfIndex,
        family: Family,
        excluded: impl Fn(IpAddr) -> bool,
    ) -> Option<IpAddr> {
        let entry = self.links.get(&index)?;
        let usable = |address: &&LinkAddress| {
            !address.tentative
                && !excluded(address.address)
                && match address.address {
                    IpAddr::V4(_) => family == Family::V4,
                    IpAddr::V6(address) => family == Family::V6 && address.is_unicast_link_local(),
                }
        };
        let mut candidates = entry.addresses.iter().filter(usable);
        let first = candidates.next()?;
        let primary = std::iter::once(first).chain(candidates).find(|address| !address.secondary);
        Some(primary.unwrap_or(first).address)
    }
}

/// Whether two addresses are the same to the kernel, which compares interface, address and prefix length.
fn is_same(one: &LinkAddress, other: &LinkAddress) -> bool {
    (one.interface, one.address, one.prefix_len) == (other.interface, other.address, other.prefix_len)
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
