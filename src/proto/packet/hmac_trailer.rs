//! The `auth_hmac` trailer that follows a VRRP message (draft-cassen-vrrp-auth-hmac, as implemented by
//! keepalived 2.4).
//!
//! HMAC-SHA256, truncated to 128 bits, covers the family, version, VRID and source address, the message
//! without its checksum, and the trailer. The destination and TTL are not covered, so the copies for several
//! unicast peers share one trailer.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;

/// Length of the `auth_hmac` trailer.
pub const LEN: usize = 28;
/// The type field of the `auth_hmac` trailer. Only this value is defined.
const KIND: u8 = 1;
/// Length in bytes of the `auth_hmac` trailer's fields that precede the HMAC.
const HEAD: usize = 12;
/// Length of the truncated HMAC.
const HASH: usize = 16;
/// Position of the checksum in a VRRP message. The HMAC treats these bytes as zero.
const CHECKSUM: std::ops::Range<usize> = 6..8;

/// The timestamp of an HMAC trailer: Unix seconds (32 bits), 1/65536 s (16 bits) and a counter (16 bits).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp(u64);

impl Stamp {
    /// Returns the timestamp for a time since the Unix epoch, with the counter at 0.
    pub fn at(unix: Duration) -> Self {
        // Only the low 32 bits of the seconds are transmitted.
        let seconds = unix.as_secs() & u64::from(u32::MAX);
        let fraction = (u64::from(unix.subsec_nanos()) << 16) / 1_000_000_000;
        Self(seconds << 32 | fraction << 16)
    }

    /// Returns the next higher timestamp.
    pub const fn next(self) -> Self {
        Self(self.0.wrapping_add(1))
    }

    /// Whether this timestamp is later than `other`, in the serial number arithmetic of RFC 1982.
    pub const fn is_after(self, other: Self) -> bool {
        self.0.wrapping_sub(other.0).cast_signed() > 0
    }

    /// Returns the timestamp's age in seconds at Unix time `unix`; negative if it is in the future.
    pub fn age(self, unix: Duration) -> i64 {
        let now = Self::at(unix);
        i64::from(((now.0 >> 32) as u32).wrapping_sub((self.0 >> 32) as u32).cast_signed())
    }

    /// Whether the timestamp differs from Unix time `unix` by at most `window`, in whole seconds.
    pub fn is_within(self, window: Duration, unix: Duration) -> bool {
        self.age(unix).unsigned_abs() <= window.as_secs()
    }
}

/// An `auth_hmac` key with its ID.
#[derive(Clone)]
pub struct TrailerKey {
    id: u8,
    mac: Hmac<Sha256>,
    secret: Box<[u8]>,
}

impl TrailerKey {
    /// Creates a key. The configuration limits `secret` to between 32 and 64 bytes.
    pub fn new(id: u8, secret: &[u8]) -> Self {
        let mac = Hmac::new_from_slice(secret).expect("HMAC takes keys of any length");
        Self { id, mac, secret: secret.into() }
    }

    /// Returns the key ID, which is transmitted in the trailer.
    pub const fn id(&self) -> u8 {
        self.id
    }

    /// Appends the `auth_hmac` trailer for the VRRP message that begins at offset `start` of `out`.
    pub(super) fn append(&self, stamp: Stamp, source: IpAddr, out: &mut Vec<u8>, start: usize) {
        let mut head = [0; HEAD];
        head[0] = KIND;
        head[1] = self.id;
        head[4..].copy_from_slice(&stamp.0.to_be_bytes());
        let message = out.get(start..).unwrap_or_default();
        let hash = self.mac_of(source, message, &head).finalize().into_bytes();
        out.extend(head);
        out.extend(&hash[..HASH]);
    }

    fn mac_of(&self, source: IpAddr, message: &[u8], head: &[u8; HEAD]) -> Hmac<Sha256> {
        let mut pseudo_header = [0; 20];
        pseudo_header[1] = message.first().map_or(0, |first| first >> 4);
        pseudo_header[2] = message.get(1).copied().unwrap_or(0);
        match source {
            IpAddr::V4(source) => {
                pseudo_header[0] = 4;
                pseudo_header[4..8].copy_from_slice(&source.octets());
            }
            IpAddr::V6(source) => {
                pseudo_header[0] = 6;
                pseudo_header[4..].copy_from_slice(&source.octets());
            }
        }
        let mut mac = self.mac.clone();
        mac.update(&pseudo_header);
        mac.update(message.get(..CHECKSUM.start).unwrap_or_default());
        mac.update(&[0; CHECKSUM.end - CHECKSUM.start]);
        mac.update(message.get(CHECKSUM.end..).unwrap_or_default());
        mac.update(head);
        mac.update(&[0; HASH]);
        mac
    }
}

impl PartialEq for TrailerKey {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id && self.secret == other.secret
    }
}

impl Eq for TrailerKey {}

/// Formats the HMAC key without its secret.
impl fmt::Debug for TrailerKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TrailerKey({}, ..)", self.id)
    }
}

/// The requirements for the `auth_hmac` trailer of a received advert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrailerRequirements<'d> {
    /// The HMAC keys with which a received advert may be signed.
    pub keys: &'d [std::sync::Arc<TrailerKey>],
    /// The current time since the Unix epoch.
    pub unix: Duration,
    /// The maximum clock difference with `anti_replay time`; `None` with `anti_replay monotonic`.
    pub window: Option<Duration>,
    /// The last timestamp accepted from this sender, if any.
    pub after: Option<Stamp>,
    /// Whether a packet without an `auth_hmac` trailer is accepted (`mode permissive` or `mode receive-only`).
    pub may_be_missing: bool,
}

/// Why an `auth_hmac` trailer is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TrailerError {
    /// The packet has no `auth_hmac` trailer.
    #[error("is missing")]
    Missing,
    /// The type field or the reserved bytes of the `auth_hmac` trailer are invalid.
    #[error("is malformed")]
    Malformed,
    /// The `auth_hmac` timestamp is this many seconds behind the local clock, which is more than the allowed
    /// difference.
    #[error("has a timestamp that differs from this host's clock by {0} s")]
    Stale(i64),
    /// No configured `auth_hmac` key has this ID.
    #[error("uses key ID {0}, which is not configured")]
    UnknownKey(u8),
    /// The HMAC in the packet's `auth_hmac` trailer does not match the computed one.
    #[error("has a wrong signature")]
    Hash,
    /// The packet may be a replay: its timestamp is not later than the last accepted from this sender.
    #[error("is a replay")]
    Replayed,
}

impl TrailerRequirements<'_> {
    /// Verifies the trailer of `message` and returns its timestamp.
    ///
    /// # Errors
    /// The first check that fails, in keepalived's order.
    pub(super) fn check(
        &self,
        source: IpAddr,
        message: &[u8],
        trailer: &[u8],
    ) -> Result<Stamp, TrailerError> {
        let (head, hash) = trailer.split_first_chunk::<HEAD>().ok_or(TrailerError::Malformed)?;
        let [kind, id, 0, 0, stamp @ ..] = *head else { return Err(TrailerError::Malformed) };
        if kind != KIND {
            return Err(TrailerError::Malformed);
        }
        let stamp = Stamp(u64::from_be_bytes(stamp));
        if let Some(window) = self.window
            && !stamp.is_within(window, self.unix)
        {
            return Err(TrailerError::Stale(stamp.age(self.unix)));
        }
        let key = self.keys.iter().find(|key| key.id == id).ok_or(TrailerError::UnknownKey(id))?;
        key.mac_of(source, message, head).verify_truncated_left(hash).map_err(|_| TrailerError::Hash)?;
        // A remembered timestamp outside the window is ignored, so that a clock step does not lock the sender
        // out.
        let last = self.after.filter(|last| self.window.is_none_or(|w| last.is_within(w, self.unix)));
        if last.is_some_and(|last| !stamp.is_after(last)) {
            return Err(TrailerError::Replayed);
        }
        Ok(stamp)
    }
}

#[cfg(test)]
mod tests;
