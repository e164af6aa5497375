//! The offsets and values of the IP and TCP header fields that rules match.

use vrrpd_model::units::Family;

pub(in crate::kernel) const TCP_SOURCE_PORT: u32 = 0;
pub(in crate::kernel) const TCP_DESTINATION_PORT: u32 = 2;
pub(in crate::kernel) const TCP_SEQUENCE: u32 = 4;
pub(in crate::kernel) const TCP_FLAGS: u32 = 13;

/// The bits of the byte at [`TCP_FLAGS`].
pub(in crate::kernel) const SYN: u8 = 0x02;
pub(in crate::kernel) const RST: u8 = 0x04;
pub(in crate::kernel) const ACK: u8 = 0x10;

/// Returns the offset of the source address in an IP header.
pub(in crate::kernel) const fn source_offset(family: Family) -> u32 {
    match family {
        Family::V4 => 12,
        Family::V6 => 8,
    }
}

/// Returns the offset of the destination address in an IP header.
pub(in crate::kernel) const fn destination_offset(family: Family) -> u32 {
    match family {
        Family::V4 => 16,
        Family::V6 => 24,
    }
}
