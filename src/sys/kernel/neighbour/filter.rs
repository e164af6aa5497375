//! Socket filters that let pass what others claim of a few addresses, so that nothing else wakes anybody.

use std::net::IpAddr;

use socket2::SockFilter;

/// Ranges of addresses that a filter tells apart; with more addresses the nearest ones share a range.
const RANGES: usize = 64;

/// Where the sender's address stands in an ARP message, and the last bytes of the target in an advertisement.
const ARP_SENDER: u32 = 14;
const NA_TARGET: u32 = 20;
/// The hop limit, by the kernel's way to look into the IP header (`SKF_NET_OFF`).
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

/// ARP messages whose sender claims one of these IPv4 addresses, or one between two that are close.
pub(super) fn arp_filter(addresses: impl Iterator<Item = IpAddr>) -> Vec<SockFilter> {
    with_ranges(vec![operation(LOAD_WORD, 0, 0, ARP_SENDER)], addresses)
}

/// Neighbour advertisements from the link itself (RFC 4861 §7.1.2) for one of these IPv6 addresses, as far as their last
/// 32 bits tell.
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

/// At most `most` ranges that hold all numbers and, with that, as few others as possible.
fn ranges(mut numbers: Vec<u32>, most: usize) -> Vec<(u32, u32)> {
    numbers.sort_unstable();
    numbers.dedup();
    let (Some(first), Some(last)) = (numbers.first(), numbers.last()) else { return Vec::new() };
    // The widest gaps are kept.
    let mut gaps: Vec<(u32, u32)> = numbers.windows(2).map(|pair| (pair[0], pair[1])).collect();
    gaps.sort_unstable_by_key(|(below, above)| std::cmp::Reverse(above - below));
    gaps.truncate(most - 1);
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
    fn numbers_that_are_close_share_a_range_when_there_are_too_many() {
        type Case<'a> = (&'a [u32], usize, &'a [(u32, u32)]);
        let cases: &[Case<'_>] = &[
            (&[], 3, &[]),
            (&[7], 3, &[(7, 7)]),
            (&[9, 7, 8, 7], 3, &[(7, 9)]),
            (&[1, 3, 100, 200], 4, &[(1, 1), (3, 3), (100, 100), (200, 200)]),
            (&[1, 3, 100, 200], 2, &[(1, 100), (200, 200)]),
            (&[0, u32::MAX], 1, &[(0, u32::MAX)]),
        ];
        for (numbers, most, expected) in cases {
            assert_eq!(ranges(numbers.to_vec(), *most), *expected, "{numbers:?}");
        }
    }

    #[test]
    fn a_filter_for_thousands_of_addresses_is_short() {
        let far_apart = (0..5_000u32).map(|n| IpAddr::from((n * 1_000).to_be_bytes()));
        assert_eq!(arp_filter(far_apart).len(), 2 + 3 * RANGES);
    }
}
