//! What must not leave by a VMAC, as keepalived has it: a switch would learn the virtual MAC address from a router that
//! does not serve.
//!
//! The kernel reports the groups that a VMAC listens to from that VMAC, asks for routers there, and answers for the
//! parent's link-local address, which the VMAC has a copy of. Reports are sent by the parent instead; the others are
//! dropped. VMACs are known by name, keepalived's by number: so the rules stand before the interface does.

use std::net::Ipv6Addr;

use nix::net::if_::if_nametoindex;
use vrrpd_model::config::{FirewallTable, OwnInterface};
use vrrpd_model::units::Family;

use super::entry::Entry;
use super::ruleset::{ADVERTISEMENT, ICMPV6_TYPE, ending, icmpv6_type};
use crate::kernel::nftables::{Expressions, Header, Hook, Message, Meta, SetOf, Table, Verdict};

/// From the name of a VMAC to the number of its parent.
pub(super) const REPORTS: &str = "vmac_map";
/// Names of VMACs.
pub(super) const SOLICITATIONS: &str = "vmac_set";
/// Link-local addresses of parents, each with the name of a VMAC.
pub(super) const PARENTS_ADDRESSES: &str = "parent_link_local";
/// Types of ICMPv6 packets that say who listens to which group.
const LISTENING: &str = "mld-report";
/// Sees what leaves.
const CHAIN: &str = "out_vmac";

/// The protocol of reports over IPv4.
const IGMP: u8 = 2;
/// RFC 2710 §3.1 (version 1: report, done), RFC 3810 §5.2 (version 2).
const LISTENER_REPORTS: [u8; 3] = [131, 132, 143];
/// RFC 4861 §4.1.
const ROUTER_SOLICITATION: u8 = 133;

/// How nft prints them.
const NAME: SetOf = SetOf { bytes: 16, printed_as: 41, native: true };
const INDEX: SetOf = SetOf { bytes: 4, printed_as: 20, native: true };
const IPV6_ADDRESS_AND_NAME: SetOf = SetOf { bytes: 32, printed_as: 8 << 6 | 41, native: false };

/// Everything of one family but the VMACs.
pub(super) fn rules(table: Table<'_>, settings: &FirewallTable) -> Vec<Message> {
    let chain = table.hooked_chain(CHAIN, Hook::Output, settings.priority);
    let rule = |rule: Expressions| table.rule(CHAIN, &ending(settings, rule, Verdict::Drop));
    let map = table.map(11, REPORTS, NAME, INDEX);
    match table.family {
        Family::V4 => {
            let igmp = Expressions::default().load(Header::Network, 9, 1).is(&[IGMP]);
            let reports = by_parent(igmp.load(Header::Network, 16, 4));
            vec![map, chain, rule(reports)]
        }
        Family::V6 => {
            let types: Vec<_> = LISTENER_REPORTS.iter().map(|kind| vec![*kind].into()).collect();
            let answers = from_macvlan(icmpv6_type().is(&[ADVERTISEMENT])).load(Header::Network, 8, 16);
            let answers = answers.append_meta(Meta::OutName).looked_up_in(PARENTS_ADDRESSES);
            let reports = icmpv6_type().looked_up_in(LISTENING).load(Header::Network, 24, 16);
            let solicitations = from_macvlan(icmpv6_type().is(&[ROUTER_SOLICITATION]));
            let solicitations = solicitations.load_meta(Meta::OutName).looked_up_in(SOLICITATIONS);
            let sets = [
                map,
                table.set(12, SOLICITATIONS, NAME),
                table.set(13, PARENTS_ADDRESSES, IPV6_ADDRESS_AND_NAME),
                table.constant_set(14, LISTENING, ICMPV6_TYPE),
            ];
            let rules = [chain, rule(answers), rule(by_parent(reports)), rule(solicitations)];
            sets.into_iter().chain(table.add(LISTENING, &types)).chain(rules).collect()
        }
    }
}

/// What one VMAC must not say itself.
pub(super) fn entries(own: &OwnInterface, link_local: Option<Ipv6Addr>) -> Vec<Entry> {
    let parent = if_nametoindex(own.parent.as_str()).unwrap_or(0);
    let name = || own.name.clone();
    let mut entries = vec![Entry::Reports(own.family, name(), parent)];
    if own.keeps_ipv6 {
        entries.push(Entry::Reports(Family::V6, name(), parent));
    }
    if own.keeps_ipv6 || own.family == Family::V6 {
        entries.push(Entry::Solicitations(name()));
    }
    entries.extend(link_local.map(|address| Entry::ParentsAddress(address, name())));
    entries
}

/// A name as the kernel has it.
pub(super) fn padded(name: &str) -> [u8; 16] {
    let mut bytes = [0; 16];
    bytes.iter_mut().zip(name.bytes()).for_each(|(to, from)| *to = from);
    bytes
}

fn from_macvlan(packet: Expressions) -> Expressions {
    packet.append_meta(Meta::OutKind).second_is(&padded("macvlan"))
}

/// Sends a packet whose destination is in the first register by the parent of the VMAC that it would leave by.
fn by_parent(packet: Expressions) -> Expressions {
    from_macvlan(packet).append_meta(Meta::OutName).second_mapped_by(REPORTS).duplicate()
}
