//! The other routers that advertise as MASTER. An instance with services tracks them, because each may run the services.

use std::net::IpAddr;

use vrrpd_model::units::{AdvertInterval, Instant, WirePriority};

use super::state::Peer;
use super::timing::arrival_time;
use super::wait::WaitTimes;
use crate::packet::{Datagram, ReceivedAdvert};

/// Limit on the tracked routers, because a sender can forge any number of addresses.
const MAX_MASTERS: usize = 8;

/// The latest advert of another router.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OtherMaster {
    peer: Peer,
    interval: AdvertInterval,
    arrived_at: Instant,
    /// Whether this instance, as MASTER, lost the election to that advert.
    has_won: bool,
}

impl OtherMaster {
    pub(super) fn peer(&self) -> Peer {
        self.peer
    }

    pub(super) fn interval(&self) -> AdvertInterval {
        self.interval
    }

    /// Returns when the router will have been silent for the master down interval. That is when a backup takes over, so
    /// the services of a failover wait no longer than its election.
    pub(super) fn silent_at(&self, waits: WaitTimes<'_>) -> Instant {
        self.arrived_at + waits.master_down(self.interval)
    }

    pub(super) fn has_won(&self) -> bool {
        self.has_won
    }
}

/// The routers whose latest advert did not have priority 0, including those that have since fallen silent.
#[derive(Debug, Default)]
pub(super) struct OtherMasterTable {
    masters: Vec<OtherMaster>,
}

impl OtherMasterTable {
    pub(super) fn record(&mut self, now: Instant, datagram: &Datagram<'_>, advert: &ReceivedAdvert<'_>) {
        let address = datagram.source;
        match advert.priority {
            WirePriority::Is(priority) => {
                let arrived_at = arrival_time(now, datagram.waited, advert.interval);
                self.record_advert(Peer { address, priority }, advert.interval, arrived_at);
            }
            WirePriority::Release => self.masters.retain(|master| master.peer.address != address),
        }
    }

    fn record_advert(&mut self, peer: Peer, interval: AdvertInterval, arrived_at: Instant) {
        let latest = OtherMaster { peer, interval, arrived_at, has_won: false };
        if let Some(known) = self.find(peer.address) {
            *known = latest;
        } else if self.masters.len() < MAX_MASTERS {
            self.masters.push(latest);
        } else if let Some(oldest) = self.masters.iter_mut().min_by_key(|master| master.arrived_at) {
            *oldest = latest;
        }
    }

    /// Records that the latest advert from `address` has won the election against this instance.
    pub(super) fn record_win(&mut self, address: IpAddr) {
        if let Some(master) = self.find(address) {
            master.has_won = true;
        }
    }

    /// Iterates over the routers that have not fallen silent.
    pub(super) fn live(&self, now: Instant, waits: WaitTimes<'_>) -> impl Iterator<Item = &OtherMaster> {
        self.masters.iter().filter(move |master| now < master.silent_at(waits))
    }

    fn find(&mut self, address: IpAddr) -> Option<&mut OtherMaster> {
        self.masters.iter_mut().find(|master| master.peer.address == address)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vrrpd_model::units::Priority;

    use super::*;
    use crate::vrrp::instance::test_settings;

    #[test]
    fn forged_senders_replace_only_the_routers_that_have_been_silent_longest() {
        let interval = test_settings().advert_interval;
        let peer = |host: u8| Peer { address: IpAddr::from([10, 0, 0, host]), priority: Priority::DEFAULT };
        let mut masters = OtherMasterTable::default();

        for host in 2..100 {
            let now = Instant::ZERO + Duration::from_secs(host.into());
            masters.record_advert(peer(1), interval, now);
            masters.record_advert(peer(host), interval, now);
            assert!(masters.masters.iter().any(|master| master.peer() == peer(1)), "after host {host}");
        }

        assert_eq!(masters.masters.len(), MAX_MASTERS);
    }
}
