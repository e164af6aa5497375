//! Encodes and decodes VRRP adverts, gratuitous ARP and neighbor advertisements.
//!
//! Decoding yields a valid value or a [`DecodeError`]. Encoding appends to a buffer that the caller supplies.

mod authentication;
pub mod authentication_header;
mod checksum;
mod claim;
mod datagram;
mod decode_error;
pub mod hmac_trailer;
pub(crate) mod invariants;
mod ip;
mod listing;
pub mod neighbour;
mod password;
pub mod vrrp;

pub use authentication::{Authentication, Freshness, RequiredAuthentication};
pub use authentication_header::{AhPacket, AhSigner, HeaderError};
pub use claim::{Claim, ClaimKind, NeighborMessage, ReceivedClaim, claim_by_arp, claim_by_na};
pub use datagram::{Datagram, captured_datagram, ipv4_datagram};
pub use hmac_trailer::{Stamp, TrailerError, TrailerKey, TrailerRequirements};
pub use ip::IpHeader;
pub use listing::{Listing, format_addresses};
pub use vrrp::{Addresses, Advert, ChecksumForm, DecodeError, ReceivedAdvert, Requirements};
