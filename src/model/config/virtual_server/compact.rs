//! Compact serialization of real server lists for IPC. A real server that differs from the previous one only
//! in its address is encoded as just that address.

use std::fmt;
use std::net::IpAddr;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::RealServer;

/// The encoded form of one real server.
#[derive(Serialize, Deserialize)]
enum Encoded<R> {
    Whole(R),
    /// A real server that equals the previous one in the list, except that it has this address.
    Like(IpAddr),
}

pub(super) fn serialize<S: Serializer>(reals: &[RealServer], serializer: S) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        // JSON keeps the plain form, because other versions read it.
        return reals.serialize(serializer);
    }
    let mut before = None;
    serializer.collect_seq(reals.iter().map(|real| {
        let is_like = before.replace(real).is_some_and(|before| differs_only_in_address(real, before));
        if is_like { Encoded::Like(real.address) } else { Encoded::Whole(real) }
    }))
}

fn differs_only_in_address(one: &RealServer, other: &RealServer) -> bool {
    RealServer { address: other.address, ..one.clone() } == *other
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<RealServer>, D::Error> {
    if deserializer.is_human_readable() {
        return Vec::deserialize(deserializer);
    }
    deserializer.deserialize_seq(RealServersVisitor)
}

struct RealServersVisitor;

impl<'de> Visitor<'de> for RealServersVisitor {
    type Value = Vec<RealServer>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("real servers")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sent: A) -> Result<Self::Value, A::Error> {
        /// Maximum number of real servers to preallocate, because the list's length comes from the input.
        const MAX_PREALLOCATED: usize = 4_096;
        let mut reals: Vec<RealServer> =
            Vec::with_capacity(sent.size_hint().unwrap_or_default().min(MAX_PREALLOCATED));
        while let Some(next) = sent.next_element()? {
            let real = match (next, reals.last()) {
                (Encoded::Whole(real), _) => real,
                (Encoded::Like(address), Some(before)) => RealServer { address, ..before.clone() },
                (Encoded::Like(_), None) => {
                    return Err(A::Error::custom("the first real server cannot refer to a previous one"));
                }
            };
            reals.push(real);
        }
        Ok(reals)
    }
}
