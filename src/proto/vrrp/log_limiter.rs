//! Rate limit for log messages about received packets, so that a peer cannot fill the log.

use std::mem::{Discriminant, discriminant};
use std::time::Duration;

use vrrpd_model::units::{Instant, LogLimit};

use crate::packet::{DecodeError, TrailerError};

/// Maximum number of log messages about received packets in one [`WINDOW`].
const MAX_MESSAGES: u32 = 10;
const WINDOW: Duration = Duration::from_secs(10);
/// Interval at which a message is repeated while its cause persists.
const REPEAT_INTERVAL: Duration = Duration::from_secs(3600);

/// A kind of log message about a received packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacketMessage {
    /// The packet was dropped by [`crate::packet::vrrp::decode`].
    Dropped(DecodeError),
    /// The VRRPv3 advert interval differs from ours.
    Interval,
    /// The advert's IPv4 VRRPv3 checksum is computed differently from ours.
    ChecksumForm,
    /// The advert's address list differs from ours.
    AddressList,
    /// The source is not a configured unicast peer.
    UnknownSource,
    /// The packet's TTL is outside the range configured for the peer.
    PeerHops,
    /// The address owner ignores adverts (`owner_ignore_adverts`).
    OwnerIgnores,
    /// Another host advertises from this instance's source address.
    OwnAddress,
    /// The advert has a lower priority than the receiving instance.
    Discarded,
    /// Two routers are configured as the address owner.
    TwoOwners,
    /// An advert without an HMAC trailer was accepted.
    Unsigned,
    Skewed,
    /// Another host sent ARP or a neighbour advertisement for a VIP.
    Claimed,
    /// Another host keeps sending ARP or neighbour advertisements for a VIP.
    Contested,
    /// Split brain: another master does not yield to this instance.
    SecondMaster,
    /// Split brain: this host drops the adverts of another master.
    Blocked,
}

/// The kind of a log message about a packet, without the packet's values. Each kind is rate-limited separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Kind(
    Discriminant<PacketMessage>,
    Option<Discriminant<DecodeError>>,
    Option<Discriminant<TrailerError>>,
);

impl Kind {
    fn of(message: PacketMessage) -> Self {
        let error = if let PacketMessage::Dropped(error) = &message { Some(error) } else { None };
        let trailer = if let Some(DecodeError::Trailer(error)) = error { Some(error) } else { None };
        Self(discriminant(&message), error.map(discriminant), trailer.map(discriminant))
    }
}

/// Rate-limits an instance's log messages about received packets. Each kind of message is logged once an
/// hour, or again after the state or the master has changed.
#[derive(Debug, Default)]
pub(super) struct PacketLogLimiter {
    /// The recently logged messages about packets. Allocated on first use, because most instances never log one.
    limit: Option<Box<LogLimit<Kind>>>,
}

impl PacketLogLimiter {
    /// Returns whether to log the message, and records it if so. Each kind is logged once until it is reset
    /// or an hour has passed, and the total per [`WINDOW`] is limited.
    pub(super) fn admit(&mut self, now: Instant, message: PacketMessage) -> bool {
        let new_limit = || Box::new(LogLimit::new(REPEAT_INTERVAL).at_most(MAX_MESSAGES, WINDOW));
        self.limit.get_or_insert_with(new_limit).admit(now, &Kind::of(message)).is_some()
    }

    /// Lets each kind of message be logged again, after a change of state or of master.
    pub(super) fn reset(&mut self) {
        if let Some(limit) = &mut self.limit {
            limit.forget();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_is_logged_once_until_reset() {
        let mut limiter = PacketLogLimiter::default();
        assert!(limiter.admit(Instant::ZERO, PacketMessage::Interval));
        assert!(!limiter.admit(Instant::ZERO, PacketMessage::Interval));
        assert!(limiter.admit(Instant::ZERO, PacketMessage::Dropped(DecodeError::Password)));
        assert!(limiter.admit(Instant::ZERO, PacketMessage::Dropped(DecodeError::HopLimit(9))));
        assert!(
            !limiter.admit(Instant::ZERO, PacketMessage::Dropped(DecodeError::HopLimit(8))),
            "of one kind"
        );
        limiter.reset();
        assert!(limiter.admit(Instant::ZERO, PacketMessage::Interval));
    }

    #[test]
    fn lasting_problem_is_logged_every_hour() {
        let mut limiter = PacketLogLimiter::default();
        let logged = (0..=180).filter(|minute| {
            limiter.admit(Instant::ZERO + Duration::from_secs(minute * 60), PacketMessage::SecondMaster)
        });
        assert_eq!(logged.collect::<Vec<_>>(), [0, 60, 120, 180]);
    }

    #[test]
    fn frequent_resets_do_not_lift_the_rate_limit() {
        let mut limiter = PacketLogLimiter::default();
        let admitted = (0..1_000).filter(|_| {
            limiter.reset();
            limiter.admit(Instant::ZERO, PacketMessage::Interval)
        });
        assert_eq!(admitted.count(), MAX_MESSAGES as usize);
        limiter.reset();
        assert!(limiter.admit(Instant::ZERO + WINDOW, PacketMessage::Interval));
    }
}
