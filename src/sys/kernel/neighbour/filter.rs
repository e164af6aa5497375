//! BPF socket filters that pass only claims to our addresses, so that other ARP and ICMPv6 traffic causes no
//! wakeups.

use std::net::IpAddr;

use socket2::SockFilter;
use vrrpd_proto::packet::neighbour::PROBE_FLOW_LABEL;

use crate::kernel::bpf::{DROP, IF_EQUAL, LOAD_BYTE, LOAD_WORD, operation, pass_any_of};

/// Maximum number of address ranges in a filter. With more addresses, the closest ones share a range.
const RANGES: usize = 64;

/// Offsets of the sender and target addresses in an ARP message, and of the target's last four bytes in a neighbor
/// advertisement or solicitation.
const ARP_SENDER: u32 = 14;
const ARP_TARGET: u32 = 24;
const NA_TARGET: u32 = 20;
/// Offsets of the IPv6 header and of its hop limit.
const IPV6_HEADER: u32 = libc::SKF_NET_OFF.cast_unsigned();
const HOP_LIMIT: u32 = IPV6_HEADER + 7;
/// The first word of the IPv6 header of vrrpd's probes: version, traffic class and flow label.
const PROBE_HEADER: u32 = 6 << 28 | PROBE_FLOW_LABEL;
const ADVERTISEMENT: u32 = 136;

/// A filter for ARP messages from one of `addresses`, or from one between two that are close, and for ARP probes for
/// such an address.
pub(super) fn arp_filter(addresses: impl Iterator<Item = IpAddr>) -> Vec<SockFilter> {
    let begin = vec![
        operation(LOAD_WORD, 0, 0, ARP_SENDER),
        operation(IF_EQUAL, 0, 1, 0),
        operation(LOAD_WORD, 0, 0, ARP_TARGET),
    ];
    with_ranges(begin, addresses)
}

/// A filter for on-link neighbor advertisements (RFC 4861 §7.1.2) and vrrpd's probes whose target matches one of
/// `addresses` in its last 32 bits.
pub(super) fn na_filter(addresses: impl Iterator<Item = IpAddr>) -> Vec<SockFilter> {
    let begin = vec![
        operation(LOAD_BYTE, 0, 0, 0),
        operation(IF_EQUAL, 3, 0, ADVERTISEMENT),
        operation(LOAD_WORD, 0, 0, IPV6_HEADER),
        operation(IF_EQUAL, 1, 0, PROBE_HEADER),
        DROP,
        operation(LOAD_BYTE, 0, 0, HOP_LIMIT),
        operation(IF_EQUAL, 1, 0, 255),
        DROP,
        operation(LOAD_WORD, 0, 0, NA_TARGET),
    ];
    with_ranges(begin, addresses)
}

fn with_ranges(mut filter: Vec<SockFilter>, addresses: impl Iterator<Item = IpAddr>) -> Vec<SockFilter> {
    filter.extend(pass_any_of(addresses.map(last_bits).collect(), RANGES));
    filter.push(DROP);
    filter
}

fn last_bits(address: IpAddr) -> u32 {
    match address {
        IpAddr::V4(address) => address.to_bits(),
        IpAddr::V6(address) => (address.to_bits() & u128::from(u32::MAX)) as u32,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_for_thousands_of_addresses_is_short() {
        let far_apart = (0..5_000u32).map(|n| IpAddr::from((n * 1_000).to_be_bytes()));
        assert_eq!(arp_filter(far_apart).len(), 4 + 3 * RANGES);
    }
}
