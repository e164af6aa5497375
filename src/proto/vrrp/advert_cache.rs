//! A cache of the last advert, for the fast path of a backup. While the instance's state is unchanged, an
//! advert with the same bytes has the same effect and need not be decoded again.

use std::net::IpAddr;

use vrrpd_model::units::{AdvertInterval, Priority};

use crate::packet::Datagram;

/// The last advert, if its only effect was to restart the master-down timer. Boxed, because a master never
/// needs it.
#[derive(Debug, Default)]
pub(super) struct AdvertCache(Option<Box<CachedAdvert>>);

#[derive(Debug, Default)]
struct CachedAdvert {
    key: Option<CacheKey>,
    /// The bytes of the advert; the buffer is reused.
    payload: Vec<u8>,
}

/// Everything besides the payload that determines the effect of an advert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CacheKey {
    source: IpAddr,
    destination: IpAddr,
    hop_limit: Option<u8>,
    claimed_len: usize,
    master: Option<(IpAddr, Priority)>,
    interval: AdvertInterval,
}

impl AdvertCache {
    /// Invalidates the cache, because the same advert may have another effect from now on.
    pub(super) fn invalidate(&mut self) {
        if let Some(known) = &mut self.0 {
            known.key = None;
        }
    }

    /// Whether `datagram` equals the cached advert, and the instance still has the same master and advert
    /// interval.
    #[inline]
    pub(super) fn contains(
        &self,
        datagram: &Datagram<'_>,
        master: Option<(IpAddr, Priority)>,
        interval: AdvertInterval,
    ) -> bool {
        self.0.as_ref().is_some_and(|known| {
            known.key == Some(CacheKey::new(datagram, master, interval))
                && datagram.payload == known.payload
                && datagram.sealed.is_none()
        })
    }

    /// Caches an advert whose only effect was to restart the master-down timer.
    pub(super) fn store(
        &mut self,
        datagram: &Datagram<'_>,
        master: Option<(IpAddr, Priority)>,
        interval: AdvertInterval,
    ) {
        let known = self.0.get_or_insert_default();
        known.key = Some(CacheKey::new(datagram, master, interval));
        known.payload.clear();
        known.payload.extend_from_slice(datagram.payload);
    }
}

impl CacheKey {
    #[inline]
    fn new(datagram: &Datagram<'_>, master: Option<(IpAddr, Priority)>, interval: AdvertInterval) -> Self {
        let Datagram { source, destination, hop_limit, claimed_len, .. } = *datagram;
        Self { source, destination, hop_limit, claimed_len, master, interval }
    }
}
