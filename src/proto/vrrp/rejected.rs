//! Log messages and SNMP reports for dropped packets. Messages use keepalived's wording where it has one,
//! because alerts match on it.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Version;

use crate::packet::{DecodeError, HeaderError};

/// A dropped packet to report by SNMP. Reports have the same rate limit as the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RejectedAdvert {
    pub name: Arc<str>,
    pub from: IpAddr,
    pub reason: RejectReason,
}

/// The packet errors that the VRRP MIBs distinguish.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RejectReason {
    AuthenticationType,
    /// The authentication type differs from the configured one.
    AuthenticationMismatch,
    /// The password or the authentication header is wrong.
    Authentication,
    /// The TTL or hop limit shows that the packet was routed.
    HopLimit,
    /// The VRRP version differs from the configured one.
    Version,
    Checksum,
}

impl RejectReason {
    /// Returns the MIB category of a decode error; `None` if the MIBs define none.
    pub(super) const fn of(error: DecodeError) -> Option<Self> {
        Some(match error {
            DecodeError::AuthenticationType(_) => Self::AuthenticationType,
            DecodeError::AuthenticationMismatch { .. } | DecodeError::Header(HeaderError::Presence) => {
                Self::AuthenticationMismatch
            }
            DecodeError::Password | DecodeError::Header(_) => Self::Authentication,
            DecodeError::HopLimit(_) => Self::HopLimit,
            DecodeError::Version { .. } => Self::Version,
            DecodeError::Checksum { .. } => Self::Checksum,
            DecodeError::Truncated { .. }
            | DecodeError::IpHeader
            | DecodeError::Vrid(_)
            | DecodeError::Length { .. }
            | DecodeError::Trailer(_)
            | DecodeError::Interval { .. }
            | DecodeError::Type(_)
            | DecodeError::Claimed { .. }
            | DecodeError::Destination => return None,
        })
    }
}

/// Formats the log message for a dropped packet.
pub(super) struct Rejected {
    pub(super) from: IpAddr,
    /// The first error found in the dropped packet.
    pub(super) error: DecodeError,
    pub(super) ours: Version,
}

impl fmt::Display for Rejected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, error: why, ours } = self;
        match why {
            DecodeError::Password => write!(f, "received an invalid passwd from {from}!"),
            DecodeError::AuthenticationMismatch { got, want } => {
                write!(f, "received a {got} auth from {from}, expecting {want}!")
            }
            DecodeError::AuthenticationType(got) => write!(f, "Invalid auth type from {from}: {got}"),
            DecodeError::Version { got, want } => {
                write!(f, "wrong VRRP version from {from}. Received {got} and expect {want}")
            }
            DecodeError::Interval { got, want } => match ours {
                Version::V2 => {
                    write!(f, "advertisement interval mismatch with {from} mine={want} sec rcv'd={got} sec")
                }
                Version::V3 => write!(f, "invalid advertisement interval {got} from {from}"),
            },
            DecodeError::HopLimit(got) => {
                write!(f, "invalid TTL/HL from {from}. Received {got} and expect 255")
            }
            DecodeError::Checksum { .. } => write!(f, "Invalid VRRPv{} checksum from {from}", ours.number()),
            DecodeError::Type(got) => write!(f, "Invalid packet type from {from}. {got} and expect 1"),
            DecodeError::Truncated { .. }
            | DecodeError::IpHeader
            | DecodeError::Vrid(_)
            | DecodeError::Length { .. }
            | DecodeError::Header(_)
            | DecodeError::Trailer(_)
            | DecodeError::Claimed { .. }
            | DecodeError::Destination => write!(f, "dropped a VRRP packet from {from}: {why}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks that the log messages for dropped packets equal those of keepalived 2.4.3.
    #[test]
    fn messages_match_keepalived() {
        let cases = [
            (DecodeError::Password, "received an invalid passwd from 192.0.2.65!"),
            (
                DecodeError::AuthenticationMismatch { got: 0, want: 1 },
                "received a 0 auth from 192.0.2.65, expecting 1!",
            ),
            (DecodeError::AuthenticationType(9), "Invalid auth type from 192.0.2.65: 9"),
            (
                DecodeError::Version { got: 3, want: 2 },
                "wrong VRRP version from 192.0.2.65. Received 3 and expect 2",
            ),
            (
                DecodeError::Interval { got: 5, want: 1 },
                "advertisement interval mismatch with 192.0.2.65 mine=1 sec rcv'd=5 sec",
            ),
            (DecodeError::HopLimit(9), "invalid TTL/HL from 192.0.2.65. Received 9 and expect 255"),
            (DecodeError::Checksum { got: 1, want: 2 }, "Invalid VRRPv2 checksum from 192.0.2.65"),
            (DecodeError::Type(2), "Invalid packet type from 192.0.2.65. 2 and expect 1"),
            (
                DecodeError::Length { got: 20, want: 44 },
                "dropped a VRRP packet from 192.0.2.65: length 20, expected 44",
            ),
        ];
        for (why, message) in cases {
            let rejected = Rejected { from: IpAddr::from([192, 0, 2, 65]), error: why, ours: Version::V2 };
            assert_eq!(rejected.to_string(), message);
        }
    }
}
