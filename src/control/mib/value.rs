//! SNMP object identifiers, the root OIDs of the supported MIBs, and typed values.

use std::net::{IpAddr, Ipv4Addr};

use serde::{Deserialize, Serialize};

/// An object identifier. The ordering of `Vec` is the lexicographic order that SNMP requires.
pub(crate) type Oid = Vec<u32>;

/// The root OID of KEEPALIVED-MIB, below Debian's enterprise number.
pub(crate) const KEEPALIVED: [u32; 9] = [1, 3, 6, 1, 4, 1, 9586, 100, 5];

/// The root OID of VRRP-MIB (RFC 2787).
pub(crate) const VRRP_V2: [u32; 7] = [1, 3, 6, 1, 2, 1, 68];

/// The root OID of VRRPV3-MIB (RFC 6527).
pub(crate) const VRRP_V3: [u32; 7] = [1, 3, 6, 1, 2, 1, 207];

/// The root OIDs of all supported MIBs. Each is registered separately with the SNMP master agent.
pub(crate) const MIBS: [&[u32]; 3] = [&KEEPALIVED, &VRRP_V2, &VRRP_V3];

/// Returns the root OID of KEEPALIVED-MIB followed by `rest`.
pub(crate) fn keepalived_oid(rest: &[u32]) -> Oid {
    [&KEEPALIVED[..], rest].concat()
}

/// An SNMP value with its SMI type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Value {
    /// `INTEGER`, including enumerations.
    Integer(i32),
    /// `OCTET STRING`: text, or the bytes of an address.
    Octets(Vec<u8>),
    /// `OBJECT IDENTIFIER`.
    Oid(Oid),
    /// `IpAddress`, used only by MIBs without IPv6 support.
    Address(Ipv4Addr),
    /// `Counter32`, which wraps.
    Counter(u32),
    /// `Gauge32` or `Unsigned32`, which does not wrap.
    Gauge(u32),
    /// `TimeTicks`, in hundredths of a second.
    Ticks(u32),
    Counter64(u64),
}

impl Value {
    /// Creates a `TruthValue` or a similar enumeration: 1 for true, 2 for false.
    pub(crate) const fn truth(is_true: bool) -> Self {
        Self::Integer(if is_true { 1 } else { 2 })
    }

    /// Creates an SNMP `INTEGER`, saturating at its maximum.
    pub(crate) fn integer(number: impl TryInto<i32>) -> Self {
        Self::Integer(number.try_into().unwrap_or(i32::MAX))
    }

    /// Creates a `Gauge32`, saturating at its maximum.
    pub(crate) fn gauge(number: impl TryInto<u32>) -> Self {
        Self::Gauge(number.try_into().unwrap_or(u32::MAX))
    }

    /// Creates a `Counter32` from the lower 32 bits.
    #[expect(clippy::cast_possible_truncation, reason = "a counter wraps")]
    pub(crate) const fn counter(number: u64) -> Self {
        Self::Counter(number as u32)
    }

    /// Creates an `InetAddress`: the octets of the address.
    pub(crate) fn address(address: IpAddr) -> Self {
        Self::Octets(match address {
            IpAddr::V4(address) => address.octets().to_vec(),
            IpAddr::V6(address) => address.octets().to_vec(),
        })
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Octets(text.as_bytes().to_vec())
    }
}

/// An SNMPv2 exception, which replaces the value in a variable binding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exception {
    NoSuchObject = 128,
    NoSuchInstance = 129,
    EndOfView = 130,
}
