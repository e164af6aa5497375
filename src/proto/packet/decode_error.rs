//! Why a received packet is dropped.

use super::authentication_header::HeaderError;
use super::hmac_trailer::TrailerError;

/// Why a received packet was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// Shorter than its headers.
    #[error("packet too short: {got} bytes, need {need}")]
    Truncated {
        /// Bytes received.
        got: usize,
        /// Bytes of the header.
        need: usize,
    },
    /// The IPv4 header contradicts itself.
    #[error("malformed IP header")]
    IpHeader,
    /// VRID 0, or another virtual router's.
    #[error("virtual router {0} is not ours")]
    Vrid(u8),
    /// The address count contradicts the length.
    #[error("length {got}, expected {want}")]
    Length {
        /// Bytes of the message.
        got: usize,
        /// Bytes that the header's version and count come to.
        want: usize,
    },
    /// A multicast packet that was forwarded (RFC 9568 §5.1.1.3).
    #[error("TTL/hop limit {0}, expected 255")]
    HopLimit(u8),
    /// Not the version of the instance.
    #[error("version {got}, expected {want}")]
    Version {
        /// Version of the packet.
        got: u8,
        /// Version of the instance.
        want: u8,
    },
    /// An authentication type that does not exist.
    #[error("authentication type {0} does not exist")]
    AuthenticationType(u8),
    /// An authentication type other than configured.
    #[error("authentication type {got}, expected {want}")]
    AuthenticationMismatch {
        /// Type of the packet.
        got: u8,
        /// Type configured.
        want: u8,
    },
    /// The wrong password.
    #[error("authentication failed")]
    Password,
    /// `auth_type AH`.
    #[error("authentication header {0}")]
    Header(HeaderError),
    /// `auth_hmac`.
    #[error("HMAC trailer {0}")]
    Trailer(TrailerError),
    /// VRRPv2: not our interval (RFC 3768 §7.1). VRRPv3: 0, which would make a master of everybody (erratum 8301).
    #[error("advertisement interval {got}, expected {want}")]
    Interval {
        /// Field of the packet, in the unit of its version.
        got: u16,
        /// Field we send.
        want: u16,
    },
    /// Not an advertisement.
    #[error("type {0} is not ADVERTISEMENT")]
    Type(u8),
    /// The packet was cut short on its way to us.
    #[error("IP header claims {claimed} bytes, {got} came")]
    Claimed {
        /// Payload bytes by the IP header.
        claimed: usize,
        /// Payload bytes received.
        got: usize,
    },
    /// The checksum is wrong in every form that is accepted.
    #[error("checksum {got:#06x}, computed {want:#06x}")]
    Checksum {
        /// Field of the packet.
        got: u16,
        /// What we would have sent.
        want: u16,
    },
    /// Multicast to a unicast instance or the reverse.
    #[error("destination is not of this instance's kind")]
    Destination,
}
