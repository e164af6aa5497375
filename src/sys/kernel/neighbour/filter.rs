//! BPF socket filters that pass only claims to our addresses, so that other ARP and ICMPv6 traffic causes no
//! wakeups.

use std::net::IpAddr;

use socket2::SockFilter;

/// Maximum number of address ranges in a filter. With more addresses, the closest ones share a range.
const RANGES: usize = 64;

/// Offsets of the sender address in an ARP message, and of the target's last four bytes in a neighbour
/// advertisement.
const ARP_SENDER: u32 = 14;
const NA_TARGET: u32 = 20;
/// Offset of the hop limit in the IPv6 header, relative to `SKF_NET_OFF`.
const HOP_LIMIT: u32 = (-0x10_0000_i32 + 7).cast_unsigned();
const ADVERTISEMENT: u32 = 136;

const LOAD_WORD: u32 = libc::BPF_LD | libc::BPF_W | libc::BPF_ABS;
const LOAD_BYTE: u32 = libc::BPF_LD | libc::BPF_B | libc::BPF_ABS;
const IF_EQUAL: u32 = libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K;
const IF_AT_LEAST: u32 = libc::BPF_JMP | libc::BPF_JGE | libc::BPF_K;
const IF_ABOVE: u32 = libc::BPF_JMP | libc::BPF_JGT | libc::BPF_K;
const RETURN: u32 = libc::BPF_RET | libc::BPF_K;

const DROP: SockFilter = operation(RETURN, 0, 0, 0);
const PASS: SockFilter = operation(RETURN, 0, 0, u32::MAX);

const fn operation(code: u32, if_true: u8, if_false: u8, value: u32) -> SockFilter {
    SockFilter::new(code as u16, if_true, if_false, value)
}

/// A filter for ARP messages whose sender address is one of `addresses`, or lies between two that are close.
pub(super) fn arp_filter(addresses: impl Iterator<Item = IpAddr>) -> Vec<SockFilter> {
    with_ranges(vec![operation(LOAD_WORD, 0, 0, ARP_SENDER)], addresses)
}

/// A filter for on-link neighbour advertisements (RFC 4861 §7.1.2) whose target matches one of `addresses` in
/// its last 32 bits.
pub(super) fn na_filter(addresses: impl Iterator<Item = IpAddr>) -> Vec<SockFilter> {
    let begin = vec![
        operation(LOAD_BYTE, 0, 0, 0),
        operation(IF_EQUAL, 1, 0, ADVERTISEMENT),
        DROP,
        operation(LOAD_BYTE, 0, 0, HOP_LIMIT),
        operation(IF_EQUAL, 1, 0, 255),
        DROP,
        operation(LOAD_WORD, 0, 0, NA_TARGET),
    ];
    with_ranges(begin, addresses)
}

fn with_ranges(mut filter: Vec<SockFilter>, addresses: impl Iterator<Item = IpAddr>) -> Vec<SockFilter> {
    for (low, high) in ranges(addresses.map(last_bits).collect(), RANGES) {
        filter.extend([operation(IF_AT_LEAST, 0, 2, low), operation(IF_ABOVE, 1, 0, high), PASS]);
    }
    filter.push(DROP);
    filter
}

fn last_bits(address: IpAddr) -> u32 {
    match address {
        IpAddr::V4(address) => address.to_bits(),
        IpAddr::V6(address) => (address.to_bits() & u128::from(u32::MAX)) as u32,
    }
}

/// At most `limit` ranges that cover all `numbers` and as few other values as possible.
fn ranges(mut numbers: Vec<u32>, limit: usize) -> Vec<(u32, u32)> {
    numbers.sort_unstable();
    numbers.dedup();
    let (Some(first), Some(last)) = (numbers.first(), numbers.last()) else { return Vec::new() };
    // Split at the widest gaps.
    let mut gaps: Vec<(u32, u32)> = numbers.windows(2).map(|pair| (pair[0], pair[1])).collect();
    gaps.sort_unstable_by_key(|(below, above)| std::cmp::Reverse(above - below));
    gaps.truncate(limit - 1);
    gaps.retain(|(below, above)| above - below > 1);
    gaps.sort_unstable();
    let lows = std::iter::once(*first).chain(gaps.iter().map(|(_, above)| *above));
    let highs = gaps.iter().map(|(below, _)| *below).chain(std::iter::once(*last));
    lows.zip(highs).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closest_numbers_share_a_range_beyond_the_limit() {
        type Case<'a> = (&'a [u32], usize, &'a [(u32, u32)]);
        let cases: &[Case<'_>] = &[
            (&[], 3, &[]),
            (&[7], 3, &[(7, 7)]),
            (&[9, 7, 8, 7], 3, &[(7, 9)]),
            (&[1, 3, 100, 200], 4, &[(1, 1), (3, 3), (100, 100), (200, 200)]),
            (&[1, 3, 100, 200], 2, &[(1, 100), (200, 200)]),
            (&[0, u32::MAX], 1, &[(0, u32::MAX)]),
        ];
        for (numbers, limit, expected) in cases {
            assert_eq!(ranges(numbers.to_vec(), *limit), *expected, "{numbers:?}");
        }
    }

    #[test]
    fn a_filter_for_thousands_of_addresses_is_short() {
        let far_apart = (0..5_000u32).map(|n| IpAddr::from((n * 1_000).to_be_bytes()));
        assert_eq!(arp_filter(far_apart).len(), 2 + 3 * RANGES);
    }
}
