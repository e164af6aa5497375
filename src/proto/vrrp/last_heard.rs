//! A cache of the last advert, for the fast path of a backup. While the instance's state is unchanged, an
//! advert with the same bytes has the same effect and need not be decoded again.

use std::net::IpAddr;

use vrrpd_model::units::{AdvertInterval, Instant, Priority};

use super::hear::came_at;
use super::instance::Instance;
use super::phase::{Backup, Phase, Wait};
use crate::packet::Datagram;

/// The last advert, if its only effect was to restart the master-down timer. Boxed, because a master never
/// needs it.
#[derive(Debug, Default)]
//=> AdvertCache
pub(super) struct LastHeard(Option<Box<Known>>);

#[derive(Debug, Default)]
//=> CachedAdvert
struct Known {
    //=> key
    made: Option<Made>,
    /// The bytes of the advert; the buffer is reused.
    payload: Vec<u8>,
}

/// Everything besides the payload that determines the effect of an advert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
//=> CacheKey
struct Made {
    source: IpAddr,
    destination: IpAddr,
    hop_limit: Option<u8>,
    claimed_len: usize,
    master: Option<(IpAddr, Priority)>,
    interval: AdvertInterval,
}

impl LastHeard {
    /// Invalidates the cache, because the same advert may have another effect from now on.
    //=> invalidate
    pub(super) fn forget(&mut self) {
        if let Some(known) = &mut self.0 {
            known.made = None;
        }
    }
}

impl Instance {
    /// The fast path of a backup: handles an advert that equals the previous one. Returns `false`, and does
    /// nothing, for any other packet.
    #[inline]
    //=> receive_repeated
    pub fn hear_again(&mut self, now: Instant, datagram: &Datagram<'_>) -> bool {
        let Some(known) = &self.last_heard.0 else { return false };
        let is_known = known.made.is_some_and(|made| made == self.made(datagram));
        let is_same = is_known && datagram.payload == known.payload && datagram.sealed.is_none();
        if !is_same || !matches!(self.phase, Phase::Backup(_)) {
            return false;
        }
        self.counters.received += 1;
        let came = came_at(now, datagram.waited, self.master_interval);
        self.phase = Phase::Backup(Backup::waiting(came, Wait::MasterDown));
        true
    }

    /// Caches an advert whose only effect was to restart the master-down timer.
    //=> cache_advert
    pub(super) fn remember(&mut self, datagram: &Datagram<'_>) {
        let made = self.made(datagram);
        let known = self.last_heard.0.get_or_insert_default();
        known.made = Some(made);
        known.payload.clear();
        known.payload.extend_from_slice(datagram.payload);
    }

    fn made(&self, datagram: &Datagram<'_>) -> Made {
        let Datagram { source, destination, hop_limit, claimed_len, .. } = *datagram;
        Made {
            source,
            destination,
            hop_limit,
            claimed_len,
            master: self.master,
            interval: self.master_interval,
        }
    }
}

#[cfg(test)]
#[path = "last_heard_tests.rs"]
mod tests;
