//! A cache of the last advert, for the fast path of a backup. While the instance's state is unchanged, an
//! advert with the same bytes has the same effect and need not be decoded again.

use std::net::IpAddr;

use vrrpd_model::units::AdvertInterval;

use super::election::Election;
use super::state::Peer;
use crate::packet::Datagram;

/// The last advert that a backup received, if that advert only restarted the master-down timer. Boxed,
/// because a master never needs the cache.
#[derive(Debug, Default)]
pub(super) struct AdvertCache(Option<Box<CachedAdvert>>);

#[derive(Debug, Default)]
struct CachedAdvert {
    key: Option<CacheKey>,
    /// The payload of the cached advert. Its allocation is reused for the next one.
    payload: Vec<u8>,
}

/// The packet headers and instance state that, together with the payload, determine the effect of a received
/// advert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CacheKey {
    source: IpAddr,
    destination: IpAddr,
    hop_limit: Option<u8>,
    claimed_len: usize,
    master: Option<Peer>,
    interval: AdvertInterval,
}

impl AdvertCache {
    /// Forgets the cached advert, because the same advert may have a different effect on the instance from now on.
    pub(super) fn invalidate(&mut self) {
        if let Some(cached) = &mut self.0 {
            cached.key = None;
        }
    }

    /// Whether `datagram` equals the cached advert, and the instance still has the same master and advert
    /// interval.
    #[inline]
    pub(super) fn contains(&self, datagram: &Datagram<'_>, election: &Election) -> bool {
        self.0.as_ref().is_some_and(|cached| {
            cached.key == Some(CacheKey::new(datagram, election))
                && datagram.payload == cached.payload
                && datagram.sealed.is_none()
        })
    }

    /// Caches an advert whose only effect was to restart the master-down timer.
    pub(super) fn store(&mut self, datagram: &Datagram<'_>, election: &Election) {
        let cached = self.0.get_or_insert_default();
        cached.key = Some(CacheKey::new(datagram, election));
        cached.payload.clear();
        cached.payload.extend_from_slice(datagram.payload);
    }
}

impl CacheKey {
    #[inline]
    fn new(datagram: &Datagram<'_>, election: &Election) -> Self {
        let Datagram { source, destination, hop_limit, claimed_len, .. } = *datagram;
        let (master, interval) = (election.known_master().current(), election.known_master().interval());
        Self { source, destination, hop_limit, claimed_len, master, interval }
    }
}
