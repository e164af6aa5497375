//! What objects hold, and their names.

use std::net::{IpAddr, Ipv4Addr};

use serde::{Deserialize, Serialize};

/// Name of an object: the numbers from the root of the tree down. They are ordered as SNMP wants them.
pub(crate) type Oid = Vec<u32>;

/// A value with its type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Value {
    /// Also for words with numbers.
    Integer(i32),
    /// Text, or the bytes of an address.
    Octets(Vec<u8>),
    /// Another object.
    Name(Oid),
    /// Only in MIBs without IPv6.
    Address(Ipv4Addr),
    /// Wraps.
    Counter(u32),
    /// Does not wrap; also for numbers without a sign.
    Gauge(u32),
    /// Hundredths of a second.
    Ticks(u32),
    /// Long enough not to wrap.
    Counter64(u64),
}

impl Value {
    /// 1 or 2: the `TruthValue` of SNMP, and the like.
    pub(super) const fn truth(holds: bool) -> Self {
        Self::Integer(if holds { 1 } else { 2 })
    }

    /// Those above what there is room for are the highest.
    pub(super) fn gauge(number: impl TryInto<u32>) -> Self {
        Self::Gauge(number.try_into().unwrap_or(u32::MAX))
    }

    /// The lowest 32 bits, as counters have them.
    #[expect(clippy::cast_possible_truncation, reason = "a counter wraps")]
    pub(super) const fn counter(number: u64) -> Self {
        Self::Counter(number as u32)
    }

    /// The bytes of an address, as `InetAddress` has them.
    pub(super) fn address(address: IpAddr) -> Self {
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
