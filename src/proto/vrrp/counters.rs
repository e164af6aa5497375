//! The packet and transition counters of one instance.

use serde::{Deserialize, Serialize};

use crate::packet::{DecodeError, HeaderError, TrailerError};

/// The statistics of one instance since the daemon started, grouped as in keepalived.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    /// Adverts received that passed validation.
    pub received: u64,
    /// Adverts that the kernel has accepted for sending. The unicast copies of one advert count once.
    pub sent: u64,
    pub became_master: u64,
    pub released_master: u64,
    pub release_received: u64,
    pub release_sent: u64,
    /// Packets whose length contradicts the VRRP header or the IP header.
    pub length_errors: u64,
    /// Packets whose TTL or hop limit is not 255, or is outside the peer's range.
    pub hop_limit_errors: u64,
    /// Packets that are not advertisements.
    pub type_errors: u64,
    /// Adverts with an interval of 0, or with a VRRPv2 interval that differs from ours.
    pub interval_errors: u64,
    /// Adverts whose address list differs from ours (still accepted), or with the wrong kind of destination.
    pub address_list_errors: u64,
    /// Packets of another VRRP version.
    pub version_errors: u64,
    pub checksum_errors: u64,
    /// Packets whose source is not a configured unicast peer.
    pub source_errors: u64,
    pub auth_type_errors: u64,
    /// Packets whose authentication type differs from the configured one.
    pub auth_mismatches: u64,
    /// Packets with a wrong password or an invalid authentication header.
    pub auth_failures: u64,
    /// Packets without the `auth_hmac` trailer.
    pub hmac_missing: u64,
    pub hmac_malformed: u64,
    /// Packets whose HMAC trailer names an unknown key.
    pub hmac_unknown_keys: u64,
    /// Packets with a wrong HMAC.
    pub hmac_invalid: u64,
    /// Packets whose HMAC timestamp is outside `time_window`.
    pub hmac_stale: u64,
    /// Packets whose HMAC timestamp has been seen before.
    pub hmac_replays: u64,
}

impl Counters {
    /// Counts a packet that was dropped for `error`.
    pub(super) fn count(&mut self, error: DecodeError) {
        let counter = match error {
            DecodeError::Truncated { .. }
            | DecodeError::IpHeader
            | DecodeError::Length { .. }
            | DecodeError::Claimed { .. } => &mut self.length_errors,
            DecodeError::HopLimit(_) => &mut self.hop_limit_errors,
            DecodeError::Type(_) | DecodeError::Vrid(_) => &mut self.type_errors,
            DecodeError::Interval { .. } => &mut self.interval_errors,
            DecodeError::Destination => &mut self.address_list_errors,
            DecodeError::Version { .. } => &mut self.version_errors,
            DecodeError::Checksum { .. } => &mut self.checksum_errors,
            DecodeError::AuthenticationType(_) => &mut self.auth_type_errors,
            DecodeError::AuthenticationMismatch { .. } => &mut self.auth_mismatches,
            DecodeError::Header(HeaderError::Presence) => &mut self.auth_mismatches,
            DecodeError::Password | DecodeError::Header(_) => &mut self.auth_failures,
            DecodeError::Trailer(error) => match error {
                TrailerError::Missing => &mut self.hmac_missing,
                TrailerError::Malformed => &mut self.hmac_malformed,
                TrailerError::UnknownKey(_) => &mut self.hmac_unknown_keys,
                TrailerError::Hash => &mut self.hmac_invalid,
                TrailerError::Stale(_) => &mut self.hmac_stale,
                TrailerError::Replayed => &mut self.hmac_replays,
            },
        };
        *counter += 1;
    }
}

/// A copy of an advert that the kernel has refused to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SendFailure {
    /// How many copies of the advert have failed, including this one.
    pub failed_copies: usize,
    /// Whether the advert has priority 0.
    pub is_release: bool,
}

/// A memory-saving form of an instance's [`Counters`], which allocates the rarely used ones on demand. There may be
/// thousands of instances, and most never receive an invalid packet.
#[derive(Debug, Default)]
pub(super) struct CompactCounters {
    pub(super) received: u64,
    pub(super) sent: u64,
    pub(super) became_master: u64,
    rare: Option<Box<Counters>>,
}

impl CompactCounters {
    /// Returns the instance's rarely used counters, such as those for invalid packets, allocating them on first use.
    pub(super) fn rare(&mut self) -> &mut Counters {
        self.rare.get_or_insert_default()
    }

    /// Removes an advert that has been counted as sent. The counters may have been cleared since.
    pub(super) fn discount_advert(&mut self, is_release: bool) {
        self.sent = self.sent.saturating_sub(1);
        if is_release {
            let rare = self.rare();
            rare.release_sent = rare.release_sent.saturating_sub(1);
        }
    }

    pub(super) fn counters(&self) -> Counters {
        let Self { received, sent, became_master, .. } = *self;
        Counters { received, sent, became_master, ..self.rare.as_deref().copied().unwrap_or_default() }
    }
}
