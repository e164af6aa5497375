//! Builds netlink address messages with exactly the attributes that keepalived sends.

use std::net::{Ipv4Addr, Ipv6Addr};

use netlink_packet_route::address::{
    AddressAttribute, AddressFlags, AddressMessage, AddressProtocol, AddressScope, CacheInfo,
};
use rtnetlink::AddressMessageBuilder;
use vrrpd_model::config::VirtualAddress;
use vrrpd_model::units::Family;
use vrrpd_proto::vrrp::InterfaceAddress;

/// keepalived's `IFA_PROTO` value, by which `ip addr` and other daemons recognize its addresses.
const KEEPALIVED: AddressProtocol = AddressProtocol::Other(18);

/// The message that adds an address with its options.
pub(super) fn to_add(placed: &InterfaceAddress) -> AddressMessage {
    let address = &placed.address;
    let mut message = message(placed);
    let attributes = &mut message.attributes;
    attributes.push(AddressAttribute::Local(address.prefix.address()));
    attributes.extend(address.peer.map(AddressAttribute::Address));
    attributes.extend(address.broadcast.map(AddressAttribute::Broadcast));
    attributes.extend(address.label.clone().map(AddressAttribute::Label));
    let flags = flags(address);
    if !flags.is_empty() {
        attributes.push(AddressAttribute::Flags(flags));
    }
    if address.preferred_lifetime != VirtualAddress::FOREVER {
        attributes.push(lifetimes(address.preferred_lifetime, VirtualAddress::FOREVER));
    }
    attributes.push(AddressAttribute::Protocol(KEEPALIVED));
    message
}

/// The message that adds an address which expires after `seconds`; `None` means never.
pub(super) fn to_add_with_lifetime(placed: &InterfaceAddress, seconds: Option<u32>) -> AddressMessage {
    let mut message = to_add(placed);
    message.attributes.retain(|attribute| !matches!(attribute, AddressAttribute::CacheInfo(_)));
    let valid = seconds.unwrap_or(VirtualAddress::FOREVER);
    let preferred = valid.min(placed.address.preferred_lifetime);
    message.attributes.push(lifetimes(preferred, valid));
    message
}

/// The message that removes an address, regardless of its current options.
pub(super) fn to_remove(placed: &InterfaceAddress) -> AddressMessage {
    let address = &placed.address;
    let mut message = message(placed);
    let local = address.prefix.address();
    message.attributes.push(AddressAttribute::Local(local));
    message.attributes.push(AddressAttribute::Address(address.peer.unwrap_or(local)));
    message
}

fn message(placed: &InterfaceAddress) -> AddressMessage {
    let prefix = placed.address.prefix;
    let index = placed.interface.get();
    let mut message = match prefix.family() {
        Family::V4 => AddressMessageBuilder::<Ipv4Addr>::new().index(index).build(),
        Family::V6 => AddressMessageBuilder::<Ipv6Addr>::new().index(index).build(),
    };

    // The builder's `address` does not fit: it adds a broadcast address that keepalived does not set, has no `peer`, and
    // omits `IFA_LOCAL` for the multicast addresses of `autojoin`.
    message.header.prefix_len = prefix.length();
    message.header.scope = AddressScope::from(placed.address.scope);
    message
}

fn flags(address: &VirtualAddress) -> AddressFlags {
    let options = address.flags;
    let without_detection = address.prefix.family() == Family::V6 && !options.detect_duplicates;
    let chosen = [
        (without_detection, AddressFlags::Nodad),
        (options.home, AddressFlags::Homeaddress),
        (options.mngtmpaddr, AddressFlags::Managetempaddr),
        (options.noprefixroute, AddressFlags::Noprefixroute),
        (options.autojoin, AddressFlags::Mcautojoin),
    ];
    chosen.into_iter().filter(|(on, _)| *on).fold(AddressFlags::empty(), |all, (_, flag)| all | flag)
}

/// The netlink attribute with the `preferred_lft` and `valid_lft` of an address, in seconds.
fn lifetimes(preferred: u32, valid: u32) -> AddressAttribute {
    let mut info = CacheInfo::default();
    info.ifa_preferred = preferred;
    info.ifa_valid = valid;
    AddressAttribute::CacheInfo(info)
}

#[cfg(test)]
mod tests {
    use AddressAttribute::{Address, Broadcast, Flags, Label, Local, Protocol};
    use vrrpd_model::config::{AddressFlags as Options, Prefix};
    use vrrpd_model::units::IfIndex;

    use super::*;

    fn placed(ip: &str, length: u8, change: impl FnOnce(&mut VirtualAddress)) -> InterfaceAddress {
        let mut address = VirtualAddress::plain(Prefix::new(ip.parse().unwrap(), length).unwrap());
        change(&mut address);
        InterfaceAddress { interface: IfIndex::new(2).unwrap(), address }
    }

    fn deprecated() -> AddressAttribute {
        let mut lifetime = CacheInfo::default();
        lifetime.ifa_valid = u32::MAX;
        AddressAttribute::CacheInfo(lifetime)
    }

    #[test]
    fn an_added_address_carries_the_attributes_that_keepalived_was_seen_to_send() {
        let ip = |text: &str| text.parse().unwrap();
        let ours = Protocol(AddressProtocol::Other(18));
        let cases = [
            (placed("10.0.0.100", 24, |_| {}), vec![Local(ip("10.0.0.100")), ours.clone()]),
            (
                placed("10.0.0.102", 24, |address| {
                    address.broadcast = Some([10, 0, 0, 255].into());
                    address.label = Some("hv0:lab".to_owned());
                }),
                vec![
                    Local(ip("10.0.0.102")),
                    Broadcast([10, 0, 0, 255].into()),
                    Label("hv0:lab".to_owned()),
                    ours.clone(),
                ],
            ),
            (
                placed("10.0.0.105", 24, |address| address.preferred_lifetime = 0),
                vec![Local(ip("10.0.0.105")), deprecated(), ours.clone()],
            ),
            (placed("10.0.0.106", 32, |_| {}), vec![Local(ip("10.0.0.106")), ours.clone()]),
            (
                placed("2001:db8::2", 128, |_| {}),
                vec![Local(ip("2001:db8::2")), Flags(AddressFlags::Nodad), deprecated(), ours.clone()],
            ),
            (
                placed("2001:db8::3", 64, |address| {
                    address.flags = Options { detect_duplicates: true, ..Options::default() };
                }),
                vec![Local(ip("2001:db8::3")), ours.clone()],
            ),
            (
                placed("2001:db8:3::9", 128, |address| address.peer = Some(ip("2001:db8:3::99"))),
                vec![
                    Local(ip("2001:db8:3::9")),
                    Address(ip("2001:db8:3::99")),
                    Flags(AddressFlags::Nodad),
                    deprecated(),
                    ours.clone(),
                ],
            ),
        ];
        for (placed, want) in cases {
            assert_eq!(to_add(&placed).attributes, want, "{placed:?}");
        }
    }

    #[test]
    fn lifetime_is_set_and_can_be_reset_to_forever() {
        for (ip, length, seconds, want) in [
            ("10.0.0.100", 24, Some(4), (4, 4)),
            ("10.0.0.100", 24, None, (u32::MAX, u32::MAX)),
            ("2001:db8::2", 128, Some(4), (0, 4)),
            ("2001:db8::2", 64, Some(4), (4, 4)),
        ] {
            let message = to_add_with_lifetime(&placed(ip, length, |_| {}), seconds);
            let lifetimes = message.attributes.iter().filter_map(|attribute| match attribute {
                AddressAttribute::CacheInfo(times) => Some((times.ifa_preferred, times.ifa_valid)),
                _ => None,
            });
            assert_eq!(lifetimes.collect::<Vec<_>>(), [want], "{ip}/{length} {seconds:?}");
        }
    }
}
