//! Reads the IPVS traffic counters for SNMP, on demand and with a cache.

use std::time::Duration;

use tokio::time::Instant;
use tracing::warn;
use vrrpd_model::config::Snmp;
use vrrpd_proto::balancer::{Balancer, TrafficCounters};
use vrrpd_sys::kernel::Ipvs;

/// Refreshes the traffic counters. They are never read unless SNMP is enabled for the checker process.
#[derive(Default)]
pub(super) struct TrafficWatch {
    /// Maximum age of the cached counters; `None` if SNMP is disabled.
    max_age: Option<Duration>,
    read_at: Option<Instant>,
}

impl TrafficWatch {
    /// Applies the SNMP settings of a new configuration.
    pub(super) fn configure(&mut self, snmp: &Snmp) {
        let of_servers = snmp.server_statistics.unwrap_or(Snmp::STATISTICS);
        let of_real_servers = snmp.real_server_statistics.unwrap_or(of_servers);
        self.max_age = snmp.checkers.then_some(of_servers.min(of_real_servers));
    }

    /// Reads the counters for a status request, unless the cached ones are recent enough.
    pub(super) fn refresh(&mut self, ipvs: &mut Ipvs, balancer: &mut Balancer) {
        let Some(fresh) = self.max_age else { return balancer.record_traffic(TrafficCounters::default()) };
        if self.read_at.is_some_and(|read| read.elapsed() < fresh) {
            return;
        }
        self.read_at = Some(Instant::now());
        match ipvs.traffic() {
            Ok(counted) => balancer.record_traffic(counted),
            Err(error) => warn!("cannot read what IPVS has counted: {error}"),
        }
    }
}
