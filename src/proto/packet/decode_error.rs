//! Why a received packet is dropped.

use super::authentication_header::HeaderError;
use super::hmac_trailer::TrailerError;

/// Why a received packet was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The packet is shorter than its headers.
    #[error("packet too short: {got} bytes, need {need}")]
    Truncated {
        /// The length of the received packet in bytes.
        got: usize,
        /// The packet length in bytes that its headers require.
        need: usize,
    },
    /// The IPv4 header contradicts itself.
    #[error("malformed IP header")]
    IpHeader,
    /// The VRID is 0 or belongs to no local instance.
    #[error("VRID {0} is not configured")]
    Vrid(u8),
    /// The message length does not match its address count.
    #[error("length {got}, expected {want}")]
    Length {
        /// The length of the received VRRP message in bytes.
        got: usize,
        /// The VRRP message length that its version and address count require.
        want: usize,
    },
    /// A multicast advert has a TTL or hop limit below 255, so a router forwarded it (RFC 9568 §5.1.1.3).
    #[error("TTL/hop limit {0}, expected 255")]
    HopLimit(u8),
    /// The packet's VRRP version differs from the instance's.
    #[error("version {got}, expected {want}")]
    Version {
        /// The packet's VRRP version.
        got: u8,
        /// The instance's VRRP version.
        want: u8,
    },
    /// The packet has an undefined authentication type.
    #[error("authentication type {0} does not exist")]
    AuthenticationType(u8),
    /// The packet's authentication type differs from the configured one.
    #[error("authentication type {got}, expected {want}")]
    AuthenticationMismatch {
        /// The packet's authentication type.
        got: u8,
        /// The configured authentication type.
        want: u8,
    },
    /// The `auth_type PASS` password is wrong.
    #[error("authentication failed")]
    Password,
    /// The IP authentication header of `auth_type AH` is invalid.
    #[error("authentication header {0}")]
    Header(HeaderError),
    /// The `auth_hmac` trailer is invalid.
    #[error("HMAC trailer {0}")]
    Trailer(TrailerError),
    /// A VRRPv2 advert interval differs from ours (RFC 3768 §7.1), or a VRRPv3 interval is 0, which would
    /// make every backup time out at once (erratum 8301).
    #[error("advertisement interval {got}, expected {want}")]
    Interval {
        /// The packet's interval, in the unit of its VRRP version.
        got: u16,
        /// The configured advert interval, in the same unit as the received interval.
        want: u16,
    },
    /// The packet type is not ADVERTISEMENT.
    #[error("type {0} is not ADVERTISEMENT")]
    Type(u8),
    /// The packet is shorter than its IP header states.
    #[error("packet truncated: {got} bytes, but the IP header states {claimed}")]
    Claimed {
        /// The payload length according to the IP header.
        claimed: usize,
        /// The number of bytes actually received after the IP header.
        got: usize,
    },
    /// The checksum is wrong under every accepted checksum method.
    #[error("checksum {got:#06x}, computed {want:#06x}")]
    Checksum {
        /// The checksum in the packet.
        got: u16,
        /// The checksum that the VRRP packet should have had.
        want: u16,
    },
    /// A unicast instance received a multicast packet, or the reverse.
    #[error("multicast packet for a unicast instance, or the reverse")]
    Destination,
}
