//! The BPF filter of the advert tap. It runs for every incoming packet of the interface, so anything but VRRP is
//! dropped within six instructions.
//!
//! The filter combines the interface index, destination type, family and VRID of an advert into one key, and compares
//! that with the keys of the masters.

use socket2::SockFilter;
use vrrpd_model::units::{Family, IfIndex};
use vrrpd_proto::engine::Tap;
use vrrpd_proto::packet::authentication_header;

use super::options::{AUTHENTICATION_HEADER, VRRP};
use crate::kernel::bpf::{
    COPY_FROM_X, COPY_TO_X, DROP, DROP_OTHER_VLANS, IF_EQUAL, JUMP, LOAD_BYTE, LOAD_BYTE_AFTER_X,
    LOAD_X_IPV4_HEADER_LENGTH, PASS, SHIFT_RIGHT, load_metadata, operation, pass_any_of, step,
};

/// Maximum number of key ranges in each of the filter's two lists. It covers any set of VRIDs on one interface, and
/// keeps the filter within the default `net.core.optmem_max`.
const MAX_RANGES: usize = 128;

/// The bits of a key above the VRID.
const IS_IPV6: u32 = 1 << 8;
const IS_MULTICAST: u32 = 1 << 9;
const INTERFACE_SHIFT: u32 = 10;

const LOAD_VALUE: u32 = libc::BPF_LD | libc::BPF_IMM;
const OR_X: u32 = libc::BPF_ALU | libc::BPF_OR | libc::BPF_X;
const SHIFT_LEFT: u32 = libc::BPF_ALU | libc::BPF_LSH | libc::BPF_K;

/// Builds a filter that passes only the adverts that `taps` describe. Offsets count from the IP header.
pub(super) fn filter(taps: &[Tap]) -> Vec<SockFilter> {
    if taps.is_empty() {
        return vec![DROP];
    }

    let mut on_any_interface = Vec::new();
    let mut on_one_interface = Vec::new();
    for tap in taps {
        if tap.interface.is_some() {
            on_one_interface.push(key(tap));
        } else {
            on_any_interface.push(key(tap));
        }
    }

    let mut program = drop_other_packets();
    program.push(step(COPY_FROM_X, 0));
    program.extend(pass_any_of(on_any_interface, MAX_RANGES));
    program.extend([load_metadata(libc::SKF_AD_IFINDEX), step(SHIFT_LEFT, INTERFACE_SHIFT), step(OR_X, 0)]);
    program.extend(pass_any_of(on_one_interface, MAX_RANGES));
    program.push(DROP);
    program
}

/// Builds a filter that passes the adverts of all virtual routers.
pub(crate) fn any_advert() -> Vec<SockFilter> {
    let mut program = drop_other_packets();
    program.push(PASS);
    program
}

/// Returns instructions that drop everything but VRRP, and put an advert's key, without the interface, into X.
fn drop_other_packets() -> Vec<SockFilter> {
    let mut program = vec![
        load_metadata(libc::SKF_AD_PROTOCOL),
        operation(IF_EQUAL, 0, IPV4.len() as u8 + 1, libc::ETH_P_IP.cast_unsigned()),
    ];
    program.extend(IPV4);
    program.push(step(JUMP, IPV6.len() as u32));
    program.extend(IPV6);
    program.extend([step(OR_X, 0), step(COPY_TO_X, 0)]);
    program.extend(DROP_OTHER_VLANS);
    program
}

fn key(tap: &Tap) -> u32 {
    let family = if tap.family == Family::V6 { IS_IPV6 } else { 0 };
    let destination = if tap.is_multicast { IS_MULTICAST } else { 0 };
    (tap.interface.map_or(0, IfIndex::get) << INTERFACE_SHIFT)
        | destination
        | family
        | u32::from(tap.vrid.get())
}

/// Drops an IPv4 packet that is not VRRP. Otherwise puts its VRID into X, and its other key bits into the accumulator.
const IPV4: [SockFilter; 19] = [
    step(LOAD_BYTE, 9),
    operation(IF_EQUAL, 8, 0, VRRP.cast_unsigned()),
    operation(IF_EQUAL, 1, 0, AUTHENTICATION_HEADER.cast_unsigned()),
    DROP,
    // VRRP behind an authentication header.
    step(LOAD_X_IPV4_HEADER_LENGTH, 0),
    step(LOAD_BYTE_AFTER_X, 0),
    operation(IF_EQUAL, 1, 0, VRRP.cast_unsigned()),
    DROP,
    step(LOAD_BYTE_AFTER_X, authentication_header::LEN as u32 + 1),
    step(JUMP, 2),
    // Plain VRRP.
    step(LOAD_X_IPV4_HEADER_LENGTH, 0),
    step(LOAD_BYTE_AFTER_X, 1),
    step(COPY_TO_X, 0),
    // A destination in 224.0.0.0/4 is multicast.
    step(LOAD_BYTE, 16),
    step(SHIFT_RIGHT, 4),
    operation(IF_EQUAL, 0, 2, 0xe),
    step(LOAD_VALUE, IS_MULTICAST),
    step(JUMP, 1),
    step(LOAD_VALUE, 0),
];

/// Does for IPv6 what [`IPV4`] does, with the EtherType in the accumulator. Drops all other protocols.
const IPV6: [SockFilter; 11] = [
    operation(IF_EQUAL, 0, 2, libc::ETH_P_IPV6.cast_unsigned()),
    step(LOAD_BYTE, 6),
    operation(IF_EQUAL, 1, 0, VRRP.cast_unsigned()),
    DROP,
    step(LOAD_BYTE, 41),
    step(COPY_TO_X, 0),
    // A destination in ff00::/8 is multicast.
    step(LOAD_BYTE, 24),
    operation(IF_EQUAL, 0, 2, 0xff),
    step(LOAD_VALUE, IS_IPV6 | IS_MULTICAST),
    step(JUMP, 1),
    step(LOAD_VALUE, IS_IPV6),
];
