//! Reads the IPVS traffic counters for SNMP, on demand and with a cache.

use std::time::Duration;

use tokio::time::Instant;
use tracing::warn;
use vrrpd_model::config::Snmp;
use vrrpd_proto::balancer::{Balancer, Counted};
use vrrpd_sys::kernel::Ipvs;

/// Refreshes the traffic counters. They are never read unless SNMP is enabled for the checker process.
#[derive(Default)]
pub(super) struct TrafficWatch {
    /// Maximum age of the cached counters; `None` if SNMP is disabled.
    //=> max_age
    fresh: Option<Duration>,
    //=> read_at
    read: Option<Instant>,
}

impl TrafficWatch {
    /// Applies the SNMP settings of a new configuration.
    //=> configure
    pub(super) fn follow(&mut self, snmp: &Snmp) {
        let of_servers = snmp.server_statistics.unwrap_or(Snmp::STATISTICS);
        let of_real_servers = snmp.real_server_statistics.unwrap_or(of_servers);
        self.fresh = snmp.checkers.then_some(of_servers.min(of_real_servers));
    }

    /// Reads the counters for a status request, unless the cached ones are recent enough.
    //=> refresh
    pub(super) fn renew(&mut self, ipvs: &mut Ipvs, balancer: &mut Balancer) {
        let Some(fresh) = self.fresh else { return balancer.note_traffic(Counted::default()) };
        if self.read.is_some_and(|read| read.elapsed() < fresh) {
            return;
        }
        self.read = Some(Instant::now());
        match ipvs.traffic() {
            Ok(counted) => balancer.note_traffic(counted),
            Err(error) => warn!("cannot read what IPVS has counted: {error}"),
        }
    }
}
