//! What the kernel counts of virtual servers, for SNMP: it is read when somebody asks and has grown old.

use std::time::Duration;

use tokio::time::Instant;
use tracing::warn;
use vrrpd_model::config::Snmp;
use vrrpd_proto::balancer::{Balancer, Counted};
use vrrpd_sys::kernel::Ipvs;

/// Nobody pays for it where nobody can ask.
#[derive(Default)]
pub(super) struct TrafficWatch {
    /// How old it may be.
    fresh: Option<Duration>,
    read: Option<Instant>,
}

impl TrafficWatch {
    /// Whether anybody may ask from now on.
    pub(super) fn follow(&mut self, snmp: &Snmp) {
        let of_servers = snmp.server_statistics.unwrap_or(Snmp::STATISTICS);
        let of_real_servers = snmp.real_server_statistics.unwrap_or(of_servers);
        self.fresh = snmp.checkers.then_some(of_servers.min(of_real_servers));
    }

    /// Somebody asks.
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
