//! Building blocks for classic BPF socket filters.

use socket2::SockFilter;

pub(super) const LOAD_WORD: u32 = libc::BPF_LD | libc::BPF_W | libc::BPF_ABS;
pub(super) const LOAD_HALF_WORD: u32 = libc::BPF_LD | libc::BPF_H | libc::BPF_ABS;
pub(crate) const LOAD_BYTE: u32 = libc::BPF_LD | libc::BPF_B | libc::BPF_ABS;
pub(crate) const LOAD_X: u32 = libc::BPF_LDX | libc::BPF_IMM;
pub(super) const LOAD_BYTE_AFTER_X: u32 = libc::BPF_LD | libc::BPF_B | libc::BPF_IND;
pub(crate) const LOAD_X_IPV4_HEADER_LENGTH: u32 = libc::BPF_LDX | libc::BPF_B | libc::BPF_MSH;
pub(super) const COPY_TO_X: u32 = libc::BPF_MISC | libc::BPF_TAX;
pub(super) const COPY_FROM_X: u32 = libc::BPF_MISC | libc::BPF_TXA;
pub(super) const SHIFT_RIGHT: u32 = libc::BPF_ALU | libc::BPF_RSH | libc::BPF_K;
pub(super) const JUMP: u32 = libc::BPF_JMP | libc::BPF_JA;
pub(crate) const IF_EQUAL: u32 = libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K;
const IF_AT_LEAST: u32 = libc::BPF_JMP | libc::BPF_JGE | libc::BPF_K;
const IF_ABOVE: u32 = libc::BPF_JMP | libc::BPF_JGT | libc::BPF_K;
pub(super) const IF_ANY_BIT: u32 = libc::BPF_JMP | libc::BPF_JSET | libc::BPF_K;
const RETURN: u32 = libc::BPF_RET | libc::BPF_K;

pub(crate) const DROP: SockFilter = operation(RETURN, 0, 0, 0);
pub(crate) const PASS: SockFilter = operation(RETURN, 0, 0, u32::MAX);

pub(crate) const fn operation(code: u32, if_true: u8, if_false: u8, value: u32) -> SockFilter {
    SockFilter::new(code as u16, if_true, if_false, value)
}

/// Returns the instruction that passes only the first `length` bytes of the packet.
pub(super) const fn pass_first(length: u32) -> SockFilter {
    operation(RETURN, 0, 0, length)
}

/// Returns an instruction that is not a conditional jump.
pub(crate) const fn step(code: u32, value: u32) -> SockFilter {
    operation(code, 0, 0, value)
}

/// Returns the instruction that loads a field of the packet's metadata (`SKF_AD_*`).
pub(crate) const fn load_metadata(field: i32) -> SockFilter {
    operation(LOAD_WORD, 0, 0, (libc::SKF_AD_OFF + field).cast_unsigned())
}

/// Drops a frame with a VLAN ID. A trunk interface shows the frames of all its VLANs, which are separate links.
pub(crate) const DROP_OTHER_VLANS: [SockFilter; 5] = [
    load_metadata(libc::SKF_AD_VLAN_TAG_PRESENT),
    operation(IF_EQUAL, 3, 0, 0),
    load_metadata(libc::SKF_AD_VLAN_TAG),
    operation(IF_ANY_BIT, 0, 1, 0xfff),
    DROP,
];

/// Returns instructions that pass the packet if the accumulator is one of `numbers`, and otherwise fall through. If
/// that takes more than `max_ranges` ranges, the values between the closest numbers pass too.
pub(super) fn pass_any_of(numbers: Vec<u32>, max_ranges: usize) -> impl Iterator<Item = SockFilter> {
    let test = |(low, high)| [operation(IF_AT_LEAST, 0, 2, low), operation(IF_ABOVE, 1, 0, high), PASS];
    ranges(numbers, max_ranges).into_iter().flat_map(test)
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
}
