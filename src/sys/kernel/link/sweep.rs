//! Detects secondary addresses that the kernel removed together with their primary address, because
//! `promote_secondaries` is off.

use std::collections::{HashMap, VecDeque};

use netlink_packet_core::{NetlinkMessage, NetlinkPayload};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::Prefix;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::LinkAddress;

use super::Fact;
use crate::kernel::address::{AddressKey, key_of};
use crate::kernel::netlink::address_of;

/// The port and sequence number of a netlink request, which appear in every notification that it causes.
type Request = (u32, u32);

type Subnet = (IfIndex, Option<Prefix>);

/// Recently removed IPv4 addresses. The kernel notifies the removal of a primary address after those of its
/// secondaries.
#[derive(Debug, Default)]
//=> RecentRemovals
pub(super) struct Removed {
    by: HashMap<LinkAddress, Request>,
    /// The requests that removed a primary address, by subnet; `None` if the notification was lost.
    //=> primaries
    firsts: HashMap<Subnet, Vec<Option<Request>>>,
}

impl Removed {
    //=> record
    pub(super) fn note(&mut self, message: &NetlinkMessage<RouteNetlinkMessage>) {
        if let NetlinkPayload::InnerMessage(RouteNetlinkMessage::DelAddress(gone)) = &message.payload
            && let Some(gone) = address_of(gone).filter(|gone| gone.address.is_ipv4())
        {
            let request = (message.header.port_number, message.header.sequence_number);
            self.by.insert(gone, request);
            self.note_first(&gone, Some(request));
        }
    }

    //=> record_primary
    fn note_first(&mut self, gone: &LinkAddress, request: Option<Request>) {
        if !gone.secondary {
            self.firsts.entry(subnet(gone)).or_default().push(request);
        }
    }

    pub(super) fn forget(&mut self) {
        self.by.clear();
        self.firsts.clear();
    }

    /// Turns removals that were a side effect into `AddressSwept` and moves them last, when all other
    /// removals are known. An address that has been re-added since is dropped, or it would be considered
    /// missing from then on.
    //=> classify
    pub(super) fn sort_out(&mut self, changes: &mut VecDeque<Fact>) {
        for change in &*changes {
            if let Fact::AddressGone(gone) = change
                && !self.by.contains_key(gone)
            {
                self.note_first(gone, None);
            }
        }
        let mut added: HashMap<AddressKey, usize> = HashMap::new();
        for (index, change) in changes.iter().enumerate() {
            if let Fact::Address(one) = change {
                added.insert(key_of(one), index);
            }
        }
        let (mut others, mut swept) = (VecDeque::with_capacity(changes.len()), Vec::new());
        for (index, change) in changes.drain(..).enumerate() {
            match change {
                Fact::AddressGone(gone) if self.is_swept(&gone) => {
                    let is_back = added.get(&key_of(&gone)).is_some_and(|back| *back > index);
                    swept.extend((!is_back).then_some(Fact::AddressSwept(gone)));
                }
                change => others.push_back(change),
            }
        }
        others.extend(swept);
        *changes = others;
    }

    fn is_swept(&self, gone: &LinkAddress) -> bool {
        let firsts = self.firsts.get(&subnet(gone)).filter(|_| gone.secondary);
        let request = self.by.get(gone);
        firsts.is_some_and(|firsts| firsts.iter().any(|by| by.is_none() || by.as_ref() == request))
    }
}

fn subnet(address: &LinkAddress) -> Subnet {
    let prefix = Prefix::new(address.address, address.prefix_len);
    (address.interface, prefix.map(Prefix::subnet))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    //=> swept_address_is_reported_last_unless_it_was_added_again
    fn what_went_along_is_told_last_unless_it_is_back() {
        let address = |last: u8, secondary| LinkAddress {
            interface: IfIndex::new(2).unwrap(),
            address: [192, 0, 2, last].into(),
            prefix_len: 24,
            secondary,
            tentative: false,
        };
        let (first, back, away) = (address(1, false), address(2, true), address(3, true));
        let gone = [back, away, first].map(Fact::AddressGone);
        let new = [address(4, false), address(2, true)].map(Fact::Address);
        let mut changes: VecDeque<Fact> = gone.into_iter().chain(new.clone()).collect();
        Removed::default().sort_out(&mut changes);
        let [new_first, again] = new;
        assert_eq!(changes, [Fact::AddressGone(first), new_first, again, Fact::AddressSwept(away)]);
    }
}
