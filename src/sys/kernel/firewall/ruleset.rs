//! Builds vrrpd's nftables tables, which match keepalived's in name and effect.
//!
//! Neighbour discovery is accepted, so that the virtual IPs can still be resolved (RFC 9568 §6.4.3). ARP does
//! not pass through these tables.

use std::collections::{BTreeMap, HashSet};
use std::net::{IpAddr, Ipv6Addr};

use vrrpd_model::config::FirewallTable;
use vrrpd_model::units::Family;

use super::entry::{Entry, Part};
use super::matchers::{ADVERTISEMENT, ICMPV6_TYPE, ending, icmpv6_type};
use super::{leaving, refusals, vmac};
use crate::kernel::nftables::{DataType, Expressions, Header, Hook, Member, Message, Meta, Table, Verdict};

/// Set names: virtual IPs, link-local virtual IPs, and the ICMPv6 types of neighbour discovery.
const ADDRESSES: &str = "vips";
const LINK_LOCAL: &str = "vips_link_local";
const DISCOVERY: &str = "neighbor-discovery";
/// Names of the nftables chains: input and output, then their variants for link-local addresses.
const IN: &str = "in";
const OUT: &str = "out";
const IN_LINK_LOCAL: &str = "in_link_local";
const OUT_LINK_LOCAL: &str = "out_link_local";

/// The ICMPv6 type of a neighbour solicitation (RFC 4861 §4.3).
const SOLICITATION: u8 = 135;

/// The IPv6 link-local range, fe80::/10.
const LINK_LOCAL_PREFIX: Ipv6Addr = Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0);
const LINK_LOCAL_MASK: Ipv6Addr = Ipv6Addr::new(0xffc0, 0, 0, 0, 0, 0, 0, 0);
/// The concatenated key type `ipv6_addr . iface_index`.
const IPV6_ADDRESS_AND_INTERFACE: DataType = DataType { bytes: 20, type_id: 8 << 6 | 20, native: false };

/// The messages that recreate the nftables table of one address family with these groups of rules and set
/// elements.
pub(super) fn replace<'a>(
    settings: &FirewallTable,
    family: Family,
    parts: &HashSet<Part>,
    entries: impl Iterator<Item = &'a Entry>,
) -> Vec<Message> {
    let table = Table { family, name: &settings.name };
    // Create the table first, since deleting a missing one is an error.
    let mut messages = vec![table.create(), table.delete(), table.create()];
    if parts.contains(&Part::Vmacs) {
        messages.extend(vmac::rules(table, settings));
    }
    if parts.contains(&Part::Addresses) {
        messages.extend(if family == Family::V4 { ipv4(table, settings) } else { ipv6(table, settings) });
    }
    if parts.contains(&Part::Leaving) {
        messages.extend(leaving::rules(table, settings));
    }
    if parts.contains(&Part::Refusals) {
        messages.extend(refusals::rules(table, settings));
    }
    messages.extend(add(table, entries.filter(|entry| parts.contains(&entry.part()))));
    messages
}

/// The messages that add set elements to the nftables table of one address family.
pub(super) fn add<'a>(table: Table<'_>, entries: impl Iterator<Item = &'a Entry>) -> Vec<Message> {
    by_set(entries).iter().flat_map(|(set, members)| table.add(set, members)).collect()
}

/// Encodes firewall entries as set elements, grouped by the name of their nftables set.
pub(super) fn by_set<'a>(entries: impl Iterator<Item = &'a Entry>) -> BTreeMap<&'static str, Vec<Member>> {
    let mut sets = BTreeMap::<_, Vec<Member>>::new();
    for entry in entries {
        let (set, member) = member(entry);
        sets.entry(set).or_default().push(member);
    }
    sets
}

/// The nftables set that an element belongs to, and the element's encoding.
fn member(entry: &Entry) -> (&'static str, Member) {
    match entry {
        Entry::V4(address) => (ADDRESSES, address.octets().to_vec().into()),
        Entry::V6(address) => (ADDRESSES, address.octets().to_vec().into()),
        Entry::Leaving(address) => (leaving::ADDRESSES, octets(*address).into()),
        Entry::HandedOver(address) => (refusals::ADDRESSES, octets(*address).into()),
        Entry::Failing(address) => (refusals::FAILING_ADDRESSES, octets(*address).into()),
        Entry::Returned(address) => (refusals::RETURNED_ADDRESSES, octets(*address).into()),
        Entry::LinkLocal(address, interface) => {
            (LINK_LOCAL, [&address.octets()[..], &interface.get().to_ne_bytes()].concat().into())
        }
        Entry::Reports(_, name, parent) => {
            let value = Some(parent.to_ne_bytes().to_vec());
            (
                vmac::REPORTS,
                Member { key: vmac::padded(name.as_str()).to_vec(), last: None, value, timeout: None },
            )
        }
        Entry::Solicitations(name) => (vmac::SOLICITATIONS, vmac::padded(name.as_str()).to_vec().into()),
        Entry::ParentsAddress(address, name) => {
            (vmac::PARENTS_ADDRESSES, [address.octets(), vmac::padded(name.as_str())].concat().into())
        }
    }
}

fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}

fn ipv4(table: Table<'_>, settings: &FirewallTable) -> Vec<Message> {
    let end = |rule: Expressions| ending(settings, rule, Verdict::Drop);
    let [source, destination] = [12, 16];
    let address = |offset| Expressions::default().load(Header::Network, offset, 4).looked_up_in(ADDRESSES);
    vec![
        table.set(1, ADDRESSES, DataType::IPV4_ADDRESS),
        table.base_chain(IN, Hook::Input, settings.priority),
        table.base_chain(OUT, Hook::Output, settings.priority),
        table.rule(IN, &end(address(destination))),
        table.rule(OUT, &end(address(source))),
    ]
}

fn ipv6(table: Table<'_>, settings: &FirewallTable) -> Vec<Message> {
    let mut messages = vec![
        table.set(1, ADDRESSES, DataType::IPV6_ADDRESS),
        table.set(2, LINK_LOCAL, IPV6_ADDRESS_AND_INTERFACE),
        table.constant_set(3, DISCOVERY, ICMPV6_TYPE),
    ];
    messages.extend(table.add(DISCOVERY, &[vec![SOLICITATION].into(), vec![ADVERTISEMENT].into()]));
    let [source, destination] = [8, 24];
    let sides = [
        (IN, Hook::Input, IN_LINK_LOCAL, destination, Meta::InInterface),
        (OUT, Hook::Output, OUT_LINK_LOCAL, source, Meta::OutInterface),
    ];
    for (chain, hook, link_local, offset, interface) in sides {
        let address = || Expressions::default().load(Header::Network, offset, 16);
        let here = address().append_meta(interface).looked_up_in(LINK_LOCAL);
        let is_link_local = address().mask(&LINK_LOCAL_MASK.octets()).is(&LINK_LOCAL_PREFIX.octets());
        let everywhere = address().looked_up_in(ADDRESSES);
        messages.extend([
            table.base_chain(chain, hook, settings.priority),
            table.chain(link_local),
            table.rule(chain, &ending(settings, icmpv6_type().looked_up_in(DISCOVERY), Verdict::Accept)),
            table.rule(chain, &ending(settings, is_link_local, Verdict::Goto(link_local))),
            table.rule(chain, &ending(settings, everywhere, Verdict::Drop)),
            table.rule(link_local, &ending(settings, here, Verdict::Drop)),
        ]);
    }
    messages
}
