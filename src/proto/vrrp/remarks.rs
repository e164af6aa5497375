//! Which remarks about received packets have been logged: a peer must not be able to fill the log.

use std::mem::{Discriminant, discriminant};
use std::time::Duration;

use vrrpd_model::units::{Instant, LogLimit};

use crate::packet::{DecodeError, TrailerError};

/// Lines that packets may cause in [`WINDOW`].
const MOST: u32 = 10;
/// Length of the window in which [`MOST`] counts.
const WINDOW: Duration = Duration::from_secs(10);
/// How long a remark is good for: what is still wrong then is worth another line.
const MEMORY: Duration = Duration::from_secs(3600);

/// What can be remarked on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Remark {
    /// Dropped by [`crate::packet::vrrp::decode`].
    Dropped(DecodeError),
    /// VRRPv3 interval unlike ours.
    Interval,
    /// IPv4 VRRPv3 checksum in the form we do not send.
    ChecksumForm,
    /// Address list unlike ours.
    AddressList,
    /// Source is none of the peers.
    Stranger,
    /// TTL outside the peer's range.
    PeerHops,
    /// We are the owner and ignore it.
    OwnerIgnores,
    /// Somebody else sends from our address.
    OwnAddress,
    /// Advert of a lower priority, discarded by a backup.
    Discarded,
    /// Two owners of one set of addresses.
    TwoOwners,
    /// An advert without a trailer, believed all the same.
    Unsigned,
    /// The sender's clock is not ours.
    Skewed,
    /// Somebody else says that one of our addresses is his.
    Claimed,
    /// He does so again and again.
    Contested,
    /// Another master does not hear us.
    Rival,
}

/// The kind of a remark: what a packet said in particular makes no other one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Kind(Discriminant<Remark>, Option<Discriminant<DecodeError>>, Option<Discriminant<TrailerError>>);

impl Kind {
    fn of(remark: Remark) -> Self {
        let error = if let Remark::Dropped(error) = &remark { Some(error) } else { None };
        let trailer = if let Some(DecodeError::Trailer(error)) = error { Some(error) } else { None };
        Self(discriminant(&remark), error.map(discriminant), trailer.map(discriminant))
    }
}

/// Remarks made since the last change of state or of master, or in the last hour.
#[derive(Debug)]
pub(super) struct Remarks {
    /// Most instances never have any: their limit takes no room.
    made: Option<Box<LogLimit<Kind>>>,
}

impl Remarks {
    pub(super) const fn new() -> Self {
        Self { made: None }
    }

    /// Whether to log this one: once until [`Self::forget`] or an hour has passed, and never more than [`MOST`] in a
    /// [`WINDOW`].
    pub(super) fn is_new(&mut self, now: Instant, remark: Remark) -> bool {
        let made = self.made.get_or_insert_with(|| Box::new(LogLimit::new(MEMORY).at_most(MOST, WINDOW)));
        made.admit(now, &Kind::of(remark)).is_some()
    }

    /// After a change of state or of master each remark may be made again.
    pub(super) fn forget(&mut self) {
        self.made.iter_mut().for_each(|made| made.forget());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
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
    fn what_stays_wrong_is_told_every_hour() {
        let mut remarks = Remarks::new();
        let told = (0..=180)
            .filter(|minute| remarks.is_new(Instant::ZERO + Duration::from_secs(minute * 60), Remark::Rival));
        assert_eq!(told.collect::<Vec<_>>(), [0, 60, 120, 180]);
    }

    #[test]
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
