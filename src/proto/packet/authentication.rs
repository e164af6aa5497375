//! Authentication of VRRP adverts.
//!
//! [`Authentication`] applies to sent adverts and [`RequiredAuthentication`] to received ones.

use std::fmt;
use std::sync::Arc;

use super::authentication_header::AhSigner;
use super::hmac_trailer::{Stamp, TrailerKey, TrailerRequirements};
use super::password::AUTH_DATA_LEN;

/// How a sent advert is authenticated. Cloning does not allocate.
#[derive(Clone, PartialEq, Eq)]
pub enum Authentication {
    /// No authentication (type 0).
    None,
    /// VRRP authentication type 1: a plain text password, padded with zeros (RFC 2338 §5.3.6.2).
    Pass([u8; AUTH_DATA_LEN]),
    /// VRRP authentication type 2: an IP authentication header before the VRRP message (RFC 2338 §5.3.6.3).
    Header(AhSigner),
    /// An `auth_hmac` trailer after the VRRP message. The authentication type is 0.
    Trailer(Arc<TrailerKey>, Stamp),
}

/// The authentication that an instance requires of received adverts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum RequiredAuthentication<'d> {
    /// The advert must have no authentication (type 0).
    None,
    /// The advert must have authentication type 1 and this password.
    Pass([u8; AUTH_DATA_LEN]),
    /// The advert must have authentication type 2 and a valid IP authentication header with a new sequence
    /// number.
    Header {
        /// The password, padded with zeros, which is the HMAC key of the IP authentication header.
        password: [u8; AUTH_DATA_LEN],
        /// The highest sequence number accepted so far in an IP authentication header.
        after: u32,
    },
    /// The advert must have a valid `auth_hmac` trailer.
    Trailer(TrailerRequirements<'d>),
}

/// The verified sequence number or timestamp of a received advert, for replay protection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// The advert has neither a sequence number nor a timestamp, so a replay cannot be detected.
    None,
    /// The sequence number of the IP authentication header.
    Sequence(u32),
    /// The timestamp of the `auth_hmac` trailer.
    Stamp(Stamp),
}

impl Authentication {
    /// Returns the value of the Auth Type field (RFC 2338 §5.3.6).
    pub(super) const fn kind(&self) -> u8 {
        match self {
            Self::None | Self::Trailer(..) => 0,
            Self::Pass(_) => 1,
            Self::Header(_) => 2,
        }
    }

    /// Returns the authentication data that follows the address list.
    pub(super) const fn data(&self) -> [u8; AUTH_DATA_LEN] {
        match self {
            Self::Pass(password) => *password,
            Self::None | Self::Header(_) | Self::Trailer(..) => [0; AUTH_DATA_LEN],
        }
    }
}

impl RequiredAuthentication<'_> {
    /// Returns the Auth Type that received adverts must have.
    pub(super) const fn kind(&self) -> u8 {
        match self {
            Self::None | Self::Trailer(_) => 0,
            Self::Pass(_) => 1,
            Self::Header { .. } => 2,
        }
    }
}

/// Formats the authentication settings without passwords and keys.
impl fmt::Debug for Authentication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => f.write_str("None"),
            Self::Pass(_) => f.write_str("Pass(..)"),
            Self::Header(signer) => signer.fmt(f),
            Self::Trailer(_, stamp) => write!(f, "Trailer(.., {stamp:?})"),
        }
    }
}

/// Formats the required authentication without passwords and keys.
impl fmt::Debug for RequiredAuthentication<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => f.write_str("None"),
            Self::Pass(_) => f.write_str("Pass(..)"),
            Self::Header { after, .. } => write!(f, "Header(.., after {after})"),
            Self::Trailer(requirements) => requirements.fmt(f),
        }
    }
}
