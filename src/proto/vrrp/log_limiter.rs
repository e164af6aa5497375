//! Rate limit for log messages about received packets, so that a peer cannot fill the log.

use std::mem::{Discriminant, discriminant};
use std::time::Duration;

use vrrpd_model::units::{Instant, LogLimit};

use crate::packet::{DecodeError, TrailerError};

/// Maximum number of messages in one [`WINDOW`].
//=> MAX_MESSAGES
const MOST: u32 = 10;
/// Length of the rate-limit window.
const WINDOW: Duration = Duration::from_secs(10);
/// Interval at which a message is repeated while its cause persists.
//=> REPEAT_INTERVAL
const MEMORY: Duration = Duration::from_secs(3600);

/// A kind of log message about a received packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
//=> PacketMessage
pub(super) enum Remark {
    /// The packet was dropped by [`crate::packet::vrrp::decode`].
    Dropped(DecodeError),
    /// The VRRPv3 advert interval differs from ours.
    Interval,
    /// The IPv4 VRRPv3 checksum has the form that this instance does not send.
    ChecksumForm,
    /// The address list differs from ours.
    AddressList,
    /// The source is not a configured unicast peer.
    //=> UnknownSource
    Stranger,
    /// The TTL is outside the peer's range.
    PeerHops,
    /// The address owner ignores adverts (`owner_ignore_adverts`).
    OwnerIgnores,
    /// Another host advertises from this instance's source address.
    OwnAddress,
    /// The advert has a lower priority.
    Discarded,
    /// Two routers are configured as the address owner.
    TwoOwners,
    /// An advert without an HMAC trailer was accepted.
    Unsigned,
    /// The sender's clock is skewed.
    Skewed,
    /// Another host claims a VIP.
    Claimed,
    /// Another host keeps claiming a VIP.
    Contested,
    /// Another master does not yield to this one.
    //=> SecondMaster
    Rival,
}

/// The rate-limit key of a message: its variant, without the values from the packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Kind(Discriminant<Remark>, Option<Discriminant<DecodeError>>, Option<Discriminant<TrailerError>>);

impl Kind {
    fn of(remark: Remark) -> Self {
        let error = if let Remark::Dropped(error) = &remark { Some(error) } else { None };
        let trailer = if let Some(DecodeError::Trailer(error)) = error { Some(error) } else { None };
        Self(discriminant(&remark), error.map(discriminant), trailer.map(discriminant))
    }
}

/// The messages logged since the last change of state or of master, within the last hour.
#[derive(Debug)]
//=> PacketLogLimiter
pub(super) struct Remarks {
    /// Allocated on first use, because most instances never log such a message.
    //=> limit
    made: Option<Box<LogLimit<Kind>>>,
}

impl Remarks {
    pub(super) const fn new() -> Self {
        Self { made: None }
    }

    /// Returns whether to log the message, and records it if so. Each kind is logged once until it is reset
    /// or an hour has passed, and the total per [`WINDOW`] is limited.
    //=> admit
    pub(super) fn is_new(&mut self, now: Instant, remark: Remark) -> bool {
        let made = self.made.get_or_insert_with(|| Box::new(LogLimit::new(MEMORY).at_most(MOST, WINDOW)));
        made.admit(now, &Kind::of(remark)).is_some()
    }

    /// Lets each kind of message be logged again, after a change of state or of master.
    //=> reset
    pub(super) fn forget(&mut self) {
        if let Some(limit) = &mut self.made {
            limit.forget();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    //=> message_is_logged_once_until_reset
    fn a_remark_is_made_once_until_forgotten() {
        let mut remarks = Remarks::new();
        assert!(remarks.is_new(Instant::ZERO, Remark::Interval));
        assert!(!remarks.is_new(Instant::ZERO, Remark::Interval));
        assert!(remarks.is_new(Instant::ZERO, Remark::Dropped(DecodeError::Password)));
        assert!(remarks.is_new(Instant::ZERO, Remark::Dropped(DecodeError::HopLimit(9))));
        assert!(!remarks.is_new(Instant::ZERO, Remark::Dropped(DecodeError::HopLimit(8))), "of one kind");
        remarks.forget();
        assert!(remarks.is_new(Instant::ZERO, Remark::Interval));
    }

    #[test]
    //=> lasting_problem_is_logged_every_hour
    fn what_stays_wrong_is_told_every_hour() {
        let mut remarks = Remarks::new();
        let logged = (0..=180)
            .filter(|minute| remarks.is_new(Instant::ZERO + Duration::from_secs(minute * 60), Remark::Rival));
        assert_eq!(logged.collect::<Vec<_>>(), [0, 60, 120, 180]);
    }

    #[test]
    //=> frequent_resets_do_not_lift_the_rate_limit
    fn forgetting_often_does_not_open_the_flood_gate() {
        let mut remarks = Remarks::new();
        let made = (0..1_000).filter(|_| {
            remarks.forget();
            remarks.is_new(Instant::ZERO, Remark::Interval)
        });
        assert_eq!(made.count(), MOST as usize);
        remarks.forget();
        assert!(remarks.is_new(Instant::ZERO + WINDOW, Remark::Interval));
    }
}
