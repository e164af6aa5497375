//! Classic BPF programs that drop unwanted packets before they reach a VRRP receive socket.

use socket2::SockFilter;
use vrrpd_model::units::Family;
use vrrpd_proto::engine::{Listen, ListenTo};

use super::options::VRRP;
use super::unwanted::{Wanted, verifies_checksums};
use crate::kernel::bpf::{
    COPY_FROM_X, COPY_TO_X, DROP, IF_EQUAL, JUMP, LOAD_BYTE, LOAD_BYTE_AFTER_X, LOAD_HALF_WORD, LOAD_X,
    LOAD_X_IPV4_HEADER_LENGTH, PASS, SHIFT_RIGHT, operation, step,
};

const LOAD_LENGTH: u32 = libc::BPF_LD | libc::BPF_W | libc::BPF_LEN;
const ADD: u32 = libc::BPF_ALU | libc::BPF_ADD | libc::BPF_K;
const MULTIPLY: u32 = libc::BPF_ALU | libc::BPF_MUL | libc::BPF_K;
const MODULO: u32 = libc::BPF_ALU | libc::BPF_MOD | libc::BPF_K;
// Instructions that use the index register X.
const ADD_X: u32 = libc::BPF_ALU | libc::BPF_ADD | libc::BPF_X;
const IF_EQUAL_X: u32 = libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_X;

/// Length of an IPv4 header without options.
const IPV4_HEADER_LEN: u32 = 20;
/// Length of the longest advert (20 addresses) whose checksum the socket filter verifies. There is a limit because
/// classic BPF has no loops, and a conditional jump spans at most 255 instructions.
const MAX_VERIFIED_LEN: u32 = 96;
/// Modulus of the Internet checksum (RFC 1071): the 16-bit words of a valid packet add up to a multiple of it.
const CHECKSUM_MODULUS: u32 = 0xffff;

/// Builds the filter for a receive socket. With `only`, it passes just the packets for those VRIDs and drops
/// wrong checksums.
pub(super) fn filter(listen: Listen, only: Option<&Wanted>) -> Vec<SockFilter> {
    let mut program = Vec::new();
    if listen.to == ListenTo::Unicast && listen.family == Family::V6 {
        program.extend(drop_multicast());
    }
    let Some(only) = only else {
        program.push(PASS);
        return program;
    };

    if verifies_checksums(listen) {
        program.extend(drop_wrong_checksum());
    }

    match listen.family {
        Family::V4 => program.extend([step(LOAD_X_IPV4_HEADER_LENGTH, 0), step(LOAD_BYTE_AFTER_X, 1)]),
        Family::V6 => program.push(step(LOAD_BYTE, 1)),
    }
    for vrid in 1..=u8::MAX {
        if only.has(vrid) {
            program.extend([operation(IF_EQUAL, 0, 1, vrid.into()), PASS]);
        }
    }
    program.push(DROP);
    program
}

/// Drops multicast packets. An unbound raw IPv6 socket receives every group that any socket on the host has
/// joined.
fn drop_multicast() -> [SockFilter; 3] {
    /// Offset of the destination address in the IPv6 header.
    const DESTINATION: u32 = (libc::SKF_NET_OFF + 24).cast_unsigned();
    /// First byte of every IPv6 multicast address (RFC 4291 §2.7).
    const FIRST_BYTE: u32 = 0xff;
    [step(LOAD_BYTE, DESTINATION), operation(IF_EQUAL, 0, 1, FIRST_BYTE), DROP]
}

/// Drops an IPv4 packet with a wrong VRRP checksum, and falls through for all others. It also falls through
/// for packets that it cannot verify: those with IP options, padding, a trailer or too many addresses.
///
/// The program is built from its end, because each jump needs the distance to its target.
fn drop_wrong_checksum() -> Vec<SockFilter> {
    let check = drop_wrong_sum();

    let mut program = vec![step(JUMP, distance_over(&check).into())];
    for at in (IPV4_HEADER_LEN..IPV4_HEADER_LEN + MAX_VERIFIED_LEN).step_by(4).rev() {
        let ends_here = [step(LOAD_LENGTH, 0), operation(IF_EQUAL, distance_over(&program), 0, at + 4)];
        program.splice(..0, add_word(at).into_iter().chain(ends_here));
    }
    program.insert(0, step(LOAD_X, 0));
    program.extend(check);

    let length_matches = [
        step(LOAD_X, IPV4_HEADER_LEN + 8),
        // A VRRPv2 advert has 8 trailing bytes of authentication data.
        step(LOAD_BYTE, IPV4_HEADER_LEN),
        step(SHIFT_RIGHT, 4),
        operation(IF_EQUAL, 0, 1, 2),
        step(LOAD_X, IPV4_HEADER_LEN + 16),
        // Add 4 bytes per address.
        step(LOAD_BYTE, IPV4_HEADER_LEN + 3),
        step(MULTIPLY, 4),
        step(ADD_X, 0),
        step(COPY_TO_X, 0),
        step(LOAD_LENGTH, 0),
        operation(IF_EQUAL_X, 0, distance_over(&program), 0),
    ];
    program.splice(..0, length_matches);

    let has_no_options = [step(LOAD_BYTE, 0), operation(IF_EQUAL, 0, distance_over(&program), 0x45)];
    program.splice(..0, has_no_options);
    program
}

/// Drops a packet unless the sum of its VRRP message, which is in X, is valid with or without the pseudo-header.
fn drop_wrong_sum() -> Vec<SockFilter> {
    // The pseudo-header: source, destination, length and protocol.
    let mut with_pseudo_header = Vec::new();
    with_pseudo_header.extend(add_word(12));
    with_pseudo_header.extend(add_word(16));
    with_pseudo_header.extend([
        step(LOAD_LENGTH, 0),
        step(ADD, VRRP.cast_unsigned() - IPV4_HEADER_LEN),
        step(ADD_X, 0),
    ]);
    with_pseudo_header.extend(skip_if_valid(1));
    with_pseudo_header.push(DROP);

    let mut program = vec![step(COPY_FROM_X, 0)];
    program.extend(skip_if_valid(distance_over(&with_pseudo_header)));
    program.extend(with_pseudo_header);
    program
}

/// Adds both halves of the 32-bit word at offset `at` to X.
fn add_word(at: u32) -> [SockFilter; 6] {
    [
        step(LOAD_HALF_WORD, at),
        step(ADD_X, 0),
        step(COPY_TO_X, 0),
        step(LOAD_HALF_WORD, at + 2),
        step(ADD_X, 0),
        step(COPY_TO_X, 0),
    ]
}

/// Skips `count` instructions if the accumulator holds the sum of a valid packet.
fn skip_if_valid(count: u8) -> [SockFilter; 2] {
    [step(MODULO, CHECKSUM_MODULUS), operation(IF_EQUAL, count, 0, 0)]
}

/// Returns the distance of a jump over `steps`.
fn distance_over(steps: &[SockFilter]) -> u8 {
    u8::try_from(steps.len()).expect("`MAX_VERIFIED_LEN` is short enough")
}
