//! What a backup does all day: its master says the same again. The same bytes mean the same as long as nothing has changed
//! here, so they are not taken apart again.

use std::net::IpAddr;

use vrrpd_model::units::{AdvertInterval, Instant, Priority};

use super::hear::came_at;
use super::instance::Instance;
use super::phase::{Backup, Phase, Wait};
use crate::packet::Datagram;

/// The last advert, if hearing it did no more than to put off our turn. Who has always been master has heard none.
#[derive(Debug, Default)]
pub(super) struct LastHeard(Option<Box<Known>>);

#[derive(Debug, Default)]
struct Known {
    made: Option<Made>,
    /// Room that is used again.
    payload: Vec<u8>,
}

/// Where it came from, and what we knew by it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Made {
    source: IpAddr,
    destination: IpAddr,
    hop_limit: Option<u8>,
    claimed_len: usize,
    master: Option<(IpAddr, Priority)>,
    interval: AdvertInterval,
}

impl LastHeard {
    /// Something may be judged otherwise from now on.
    pub(super) fn forget(&mut self) {
        if let Some(known) = &mut self.0 {
            known.made = None;
        }
    }
}

impl Instance {
    /// Hears an advert that is the same as the last one, and answers whether it was; nothing is done otherwise.
    #[inline]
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

    /// This one has put off our turn, and that was all.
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
