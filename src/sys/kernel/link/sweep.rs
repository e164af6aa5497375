//! Addresses that the kernel removes with the first one of their subnet, where `promote_secondaries` is off: nobody wanted
//! them to go.

use std::collections::{HashMap, VecDeque};

use rtnetlink::packet_core::{NetlinkMessage, NetlinkPayload};
use vrrpd_host::netlink::RouteNetlinkMessage;
use vrrpd_model::config::Prefix;
use vrrpd_model::units::IfIndex;
use vrrpd_proto::track::LinkAddress;

use super::super::address::{AddressKey, key_of};
use super::super::netlink::address_of;
use super::Fact;

/// Who asked for a change: port and sequence number of the request, which stand in every notice of what came of it.
type Request = (u32, u32);

type Subnet = (IfIndex, Option<Prefix>);

/// Addresses that were removed lately, by whomever; the kernel tells of the first one of a subnet last.
#[derive(Debug, Default)]
pub(super) struct Removed {
    by: HashMap<LinkAddress, Request>,
    /// Removals of first addresses; where notices were lost, nobody knows by which request.
    firsts: HashMap<Subnet, Vec<Option<Request>>>,
}

impl Removed {
    pub(super) fn note(&mut self, message: &NetlinkMessage<RouteNetlinkMessage>) {
        if let NetlinkPayload::InnerMessage(RouteNetlinkMessage::DelAddress(gone)) = &message.payload
            && let Some(gone) = address_of(gone).filter(|gone| gone.address.is_ipv4())
        {
            let request = (message.header.port_number, message.header.sequence_number);
            self.by.insert(gone, request);
            self.note_first(&gone, Some(request));
        }
    }

    fn note_first(&mut self, gone: &LinkAddress, request: Option<Request>) {
        if !gone.secondary {
            self.firsts.entry(subnet(gone)).or_default().push(request);
        }
    }

    pub(super) fn forget(&mut self) {
        self.by.clear();
        self.firsts.clear();
    }

    /// Tells what went along from what was removed, and puts it last: by then it is known what else is gone. One that
    /// somebody has put back meanwhile never went: told last, it would be taken for gone from then on.
    pub(super) fn sort_out(&mut self, facts: &mut VecDeque<Fact>) {
        for fact in &*facts {
            if let Fact::AddressGone(gone) = fact
                && !self.by.contains_key(gone)
            {
                self.note_first(gone, None);
            }
        }
        let mut came: HashMap<AddressKey, usize> = HashMap::new();
        for (place, fact) in facts.iter().enumerate() {
            if let Fact::Address(one) = fact {
                came.insert(key_of(one), place);
            }
        }
        let (mut others, mut along) = (VecDeque::with_capacity(facts.len()), Vec::new());
        for (place, fact) in facts.drain(..).enumerate() {
            match fact {
                Fact::AddressGone(gone) if self.is_swept(&gone) => {
                    let is_back = came.get(&key_of(&gone)).is_some_and(|back| *back > place);
                    along.extend((!is_back).then_some(Fact::AddressSwept(gone)));
                }
                fact => others.push_back(fact),
            }
        }
        others.extend(along);
        *facts = others;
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
        let mut facts: VecDeque<Fact> = gone.into_iter().chain(new.clone()).collect();
        Removed::default().sort_out(&mut facts);
        let [new_first, again] = new;
        assert_eq!(facts, [Fact::AddressGone(first), new_first, again, Fact::AddressSwept(away)]);
    }
}
