//! The IP authentication header (AH) of `auth_type AH`, for IPv4 only (RFC 2338 §5.3.6.3, RFC 2402, RFC
//! 2403).
//!
//! As in keepalived, HMAC-MD5-96 covers the IP header with its mutable fields zeroed, the AH with a zero
//! check value, and the VRRP message. The TTL is zeroed only for unicast.

use std::fmt;

use hmac::{Hmac, KeyInit, Mac};
use md5::Md5;

use super::checksum::VRRP;
use super::password::{AUTH_DATA_LEN, Password, constant_time_eq};

/// IP protocol number of the authentication header.
pub const PROTOCOL: u8 = 51;
/// Length of an authentication header with a 96-bit integrity check value.
pub const LEN: usize = 24;
/// The authentication header's Payload Len: its length in 32-bit words, minus 2 (RFC 2402 §2.2).
const PAYLOAD_LEN: u8 = 4;
/// Offset of the integrity check value in the authentication header.
const CHECK_AT: usize = 12;
const CHECK_LEN: usize = 12;
/// Length of an IPv4 header without options.
pub const IP_HEADER: usize = 20;
/// Offset of the source address in the IPv4 header.
const SOURCE_AT: usize = 12;

/// The key and sequence number from which an authentication header is computed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct AhSigner {
    /// The password, padded with zeros, which is the HMAC key of the IP authentication header.
    pub password: [u8; AUTH_DATA_LEN],
    /// The sequence number to send in the IP authentication header, which protects against replay.
    pub sequence: u32,
}

/// Formats the authentication header settings without the password.
impl fmt::Debug for AhSigner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Header(.., sequence {})", self.sequence)
    }
}

impl AhSigner {
    /// Writes the authentication header into a packet that consists of an IPv4 header without options,
    /// [`LEN`] reserved bytes and the VRRP message. A packet too short for both headers is left unchanged.
    pub fn fill(&self, packet: &mut [u8]) {
        let Some((ip, rest)) = packet.split_first_chunk_mut::<IP_HEADER>() else { return };
        let Some((header, message)) = rest.split_first_chunk_mut::<LEN>() else { return };
        *header = [0; LEN];
        header[0] = VRRP;
        header[1] = PAYLOAD_LEN;
        header[4..8].copy_from_slice(&ip[SOURCE_AT..SOURCE_AT + 4]);
        header[8..12].copy_from_slice(&self.sequence.to_be_bytes());
        let check =
            check_value(&self.password, &AhPacket { ip_header: ip, ip_options: &[], header, message });
        header[CHECK_AT..].copy_from_slice(&check);
    }
}

/// The parts of a received packet that its authentication header covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AhPacket<'a> {
    /// The IP header without its options.
    pub ip_header: &'a [u8; IP_HEADER],
    /// The options of the packet's IPv4 header.
    pub ip_options: &'a [u8],
    /// The bytes of the packet's IP authentication header.
    pub header: &'a [u8; LEN],
    /// The VRRP message, with the length that the IP header gives.
    pub message: &'a [u8],
}

/// Why an authentication header is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HeaderError {
    /// The authentication header is missing, or is present although `auth_type AH` is not configured.
    #[error("is used by only one of the two routers")]
    Presence,
    /// The authentication header's Next Header is not VRRP, or its length does not fit a 96-bit integrity
    /// check value.
    #[error("is malformed")]
    Malformed,
    /// The integrity check value in the IP authentication header is wrong.
    #[error("has a wrong integrity check value")]
    CheckValue,
    /// The authentication header's Security Parameters Index differs from the packet's source address.
    #[error("has a security parameters index that differs from the source address")]
    Index,
    /// The packet may be a replay: its sequence number is not above the highest accepted so far.
    #[error("may be a replay: sequence number {got}, last was {last}")]
    Replayed {
        /// The sequence number in the rejected packet's authentication header.
        got: u32,
        /// The highest sequence number accepted so far in an IP authentication header.
        last: u32,
    },
}

/// Verifies an authentication header and returns its sequence number.
///
/// # Errors
/// The first check that fails, in keepalived's order.
pub(super) fn check(packet: &AhPacket<'_>, password: &Password, after: u32) -> Result<u32, HeaderError> {
    let AhPacket { ip_header, header, .. } = *packet;
    if header[0] != VRRP || header[1] != PAYLOAD_LEN {
        return Err(HeaderError::Malformed);
    }
    let want = check_value(password, packet);
    if !header[CHECK_AT..].first_chunk().is_some_and(|got| constant_time_eq(&want, got)) {
        return Err(HeaderError::CheckValue);
    }
    if header[4..8] != ip_header[SOURCE_AT..SOURCE_AT + 4] {
        return Err(HeaderError::Index);
    }
    let got = u32::from_be_bytes([header[8], header[9], header[10], header[11]]);
    if got <= after {
        return Err(HeaderError::Replayed { got, last: after });
    }
    Ok(got)
}

/// Computes the integrity check value of a packet. The packet's own check value counts as zero.
fn check_value(password: &Password, packet: &AhPacket<'_>) -> [u8; CHECK_LEN] {
    let mut immutable = *packet.ip_header;
    let multicast = immutable[16] >> 4 == 0xe;
    immutable[1] = 0;
    immutable[6..8].fill(0);
    if !multicast {
        immutable[8] = 0;
    }
    immutable[10..12].fill(0);
    let mut mac = Hmac::<Md5>::new_from_slice(password).expect("HMAC takes keys of any length");
    for part in [&immutable, packet.ip_options, &packet.header[..CHECK_AT], &[0; CHECK_LEN], packet.message] {
        mac.update(part);
    }
    let mut check = [0; CHECK_LEN];
    check.copy_from_slice(&mac.finalize().into_bytes()[..CHECK_LEN]);
    check
}

#[cfg(test)]
mod tests;
