//! Real servers on their way between processes: of hundreds most differ in nothing but their address, and that alone is sent.

use std::fmt;
use std::net::IpAddr;

use serde::de::{Error, SeqAccess, Visitor};
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::RealServer;

/// One of them.
#[derive(Serialize, Deserialize)]
enum Sent<R> {
    Whole(R),
    /// As the one before, but for its address.
    Like(IpAddr),
}

pub(super) fn serialize<S: Serializer>(reals: &[RealServer], serializer: S) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        // Another version may read it.
        return reals.serialize(serializer);
    }
    let mut sent = serializer.serialize_seq(Some(reals.len()))?;
    let mut before = None;
    for real in reals {
        let is_like = before.replace(real).is_some_and(|before| is_like(real, before));
        sent.serialize_element(&if is_like { Sent::Like(real.address) } else { Sent::Whole(real) })?;
    }
    sent.end()
}

fn is_like(one: &RealServer, other: &RealServer) -> bool {
    let RealServer {
        address: _,
        port,
        forwarding,
        weight,
        upper_threshold,
        lower_threshold,
        defaults,
        notify_up,
        notify_down,
        checkers,
    } = one;
    *port == other.port
        && *weight == other.weight
        && *forwarding == other.forwarding
        && *upper_threshold == other.upper_threshold
        && *lower_threshold == other.lower_threshold
        && *defaults == other.defaults
        && *notify_up == other.notify_up
        && *notify_down == other.notify_down
        && *checkers == other.checkers
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<RealServer>, D::Error> {
    if deserializer.is_human_readable() {
        return Vec::deserialize(deserializer);
    }
    deserializer.deserialize_seq(Reals)
}

struct Reals;

impl<'de> Visitor<'de> for Reals {
    type Value = Vec<RealServer>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("real servers")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sent: A) -> Result<Self::Value, A::Error> {
        /// As many get their room at once, whatever is said of their number.
        const MOST: usize = 4_096;
        let mut reals: Vec<RealServer> = Vec::with_capacity(sent.size_hint().unwrap_or_default().min(MOST));
        while let Some(next) = sent.next_element()? {
            let real = match (next, reals.last()) {
                (Sent::Whole(real), _) => real,
                (Sent::Like(address), Some(before)) => RealServer { address, ..before.clone() },
                (Sent::Like(_), None) => return Err(A::Error::custom("there is none before the first one")),
            };
            reals.push(real);
        }
        Ok(reals)
    }
}
