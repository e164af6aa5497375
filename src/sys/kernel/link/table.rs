//! The cache of interfaces and addresses, used to report only real changes.

use std::collections::{HashMap, HashSet, VecDeque};

use netlink_packet_core::NetlinkPayload;
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::{Link, LinkAddress};

use crate::kernel::address::{AddressKey, OwnRemovals, key_of};
use crate::kernel::netlink::{address_of, link_of};

/// A cache of all network interfaces and their addresses, as the kernel last reported them.
#[derive(Default)]
pub(super) struct Table {
    links: HashMap<IfIndex, Link>,
    addresses: HashMap<AddressKey, AddressState>,
}

/// The fields of a [`LinkAddress`] that are not in its key.
#[derive(Clone, Copy, Default, PartialEq)]
struct AddressState {
    secondary: bool,
    tentative: bool,
}

impl Table {
    /// Applies one netlink message and queues the resulting changes, if any.
    pub(super) fn apply(
        &mut self,
        message: NetlinkPayload<RouteNetlinkMessage>,
        own: &OwnRemovals,
        changes: &mut VecDeque<LinkChange>,
    ) {
        let NetlinkPayload::InnerMessage(message) = message else { return };
        match message {
            RouteNetlinkMessage::NewLink(message) => {
                changes.extend(link_of(&message).and_then(|link| self.put_link(link)));
            }
            RouteNetlinkMessage::DelLink(message) => {
                if let Some(link) = link_of(&message) {
                    self.drop_link(link.index, own, changes);
                }
            }
            RouteNetlinkMessage::NewAddress(message) => {
                if let Some(address) = address_of(&message) {
                    own.confirm_addition(&address);
                    changes.extend(self.put_address(address));
                }
            }
            RouteNetlinkMessage::DelAddress(message) => {
                if let Some(gone) = address_of(&message) {
                    changes.extend(self.drop_address(&gone, own));
                }
            }
            _ => {}
        }
    }

    pub(super) fn addresses(&self) -> impl Iterator<Item = LinkAddress> {
        self.addresses.iter().map(|(&(interface, address, prefix_len), state)| {
            let AddressState { secondary, tentative } = *state;
            LinkAddress { interface, address, prefix_len, secondary, tentative }
        })
    }

    /// Replaces the cached interfaces and addresses by a netlink dump. Adds the differences to `changes`, removals
    /// first.
    pub(super) fn replace(
        &mut self,
        links: Vec<Link>,
        addresses: Vec<LinkAddress>,
        own: &OwnRemovals,
        changes: &mut VecDeque<LinkChange>,
    ) {
        let present: HashSet<AddressKey> = addresses.iter().map(key_of).collect();
        // An address that we added and another process removed must be reported as gone, even if both
        // notifications were lost.
        for key in own.take_unconfirmed().into_iter().filter(|key| !present.contains(key)) {
            self.addresses.entry(key).or_default();
        }
        let gone: Vec<LinkAddress> =
            self.addresses().filter(|address| !present.contains(&key_of(address))).collect();
        for address in gone {
            changes.extend(self.drop_address(&address, own));
        }
        let present: HashSet<IfIndex> = links.iter().map(|link| link.index).collect();
        let gone: Vec<IfIndex> =
            self.links.keys().filter(|index| !present.contains(index)).copied().collect();
        for index in gone {
            self.drop_link(index, own, changes);
        }
        changes.extend(links.into_iter().filter_map(|link| self.put_link(link)));
        changes.extend(addresses.into_iter().filter_map(|address| self.put_address(address)));
    }

    fn put_link(&mut self, link: Link) -> Option<LinkChange> {
        let before = self.links.insert(link.index, link.clone());
        (before.as_ref() != Some(&link)).then_some(LinkChange::Link(link))
    }

    /// Removes an interface and its remaining addresses from the cache, and adds these removals to `changes`.
    fn drop_link(&mut self, index: IfIndex, own: &OwnRemovals, changes: &mut VecDeque<LinkChange>) {
        let left: Vec<LinkAddress> = self.addresses().filter(|address| address.interface == index).collect();
        for address in left {
            changes.extend(self.drop_address(&address, own));
        }
        changes.extend(self.links.remove(&index).map(|_| LinkChange::LinkGone(index)));
    }

    fn put_address(&mut self, address: LinkAddress) -> Option<LinkChange> {
        let state = AddressState { secondary: address.secondary, tentative: address.tentative };
        let before = self.addresses.insert(key_of(&address), state);
        (before != Some(state)).then_some(LinkChange::Address(address))
    }

    fn drop_address(&mut self, gone: &LinkAddress, own: &OwnRemovals) -> Option<LinkChange> {
        let ours = own.take(gone);
        let found = self.addresses.remove(&key_of(gone)).is_some();
        // The kernel sends the notification for a new IPv6 address from its DAD work queue. If another
        // process removes one of our addresses before that runs, only the removal is reported.
        (!ours && (found || own.confirm_addition(gone))).then_some(LinkChange::AddressGone(*gone))
    }
}

/// A change of an interface or an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkChange {
    /// An interface was discovered or has changed.
    Link(Link),
    LinkGone(IfIndex),
    /// An address was discovered or has changed.
    Address(LinkAddress),
    /// An address was removed, and not by [`crate::kernel::Addresses`].
    AddressGone(LinkAddress),
    /// The kernel removed a secondary address together with the primary address of its subnet.
    AddressSwept(LinkAddress),
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::Prefix;
    use vrrpd_model::units::IfName;

    use super::*;

    fn link(index: u32, up: bool) -> Link {
        Link { up, ..Link::plain(IfIndex::new(index).unwrap(), IfName::new(&format!("eth{index}")).unwrap()) }
    }

    fn address(index: u32, last: u8) -> LinkAddress {
        LinkAddress {
            interface: IfIndex::new(index).unwrap(),
            address: [192, 0, 2, last].into(),
            prefix_len: 24,
            secondary: false,
            tentative: false,
        }
    }

    #[test]
    fn dump_reports_only_differences() {
        let (mut table, own, mut changes) = (Table::default(), OwnRemovals::default(), VecDeque::new());
        let before = vec![link(1, true), link(2, true), link(3, true)];
        let addresses = vec![address(1, 1), address(2, 2), address(3, 3), address(1, 4)];
        table.replace(before.clone(), addresses.clone(), &own, &mut changes);
        assert_eq!(changes.len(), 7);
        assert_eq!(changes.front(), Some(&LinkChange::Link(link(1, true))));

        changes.clear();
        table.replace(before, addresses, &own, &mut changes);
        assert_eq!(changes, []);

        table.replace(
            vec![link(1, false), link(2, true)],
            vec![address(2, 2), address(1, 1)],
            &own,
            &mut changes,
        );
        let gone: HashSet<_> = changes.drain(..2).map(|change| format!("{change:?}")).collect();
        let want = [address(3, 3), address(1, 4)].map(|a| format!("{:?}", LinkChange::AddressGone(a)));
        assert_eq!(gone, HashSet::from(want));
        assert_eq!(
            changes,
            [LinkChange::LinkGone(IfIndex::new(3).unwrap()), LinkChange::Link(link(1, false))]
        );
    }

    #[test]
    fn removal_is_reported_even_if_our_addition_was_never_notified() {
        let (mut table, own, added) = (Table::default(), OwnRemovals::default(), address(1, 1));
        assert_eq!(table.drop_address(&added, &own), None, "an address that was never seen or added");
        own.record_addition(added.interface, Prefix::new(added.address, added.prefix_len).unwrap());
        assert_eq!(table.drop_address(&added, &own), Some(LinkChange::AddressGone(added)));
        assert_eq!(table.drop_address(&added, &own), None, "a removal is reported once");
    }
}
