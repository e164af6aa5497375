//! Reads the kernel's IPVS table: detects that it was emptied (`ipvsadm -C`) or that its module was unloaded, and
//! fetches the traffic counters for SNMP.

use std::time::Duration;

use tracing::warn;
use vrrpd_model::config::Snmp;
use vrrpd_model::units::{Backoff, Instant};
use vrrpd_proto::balancer::{Balancer, Event, TableEntry, TrafficCounters};
use vrrpd_sys::kernel::{self, Ipvs};

use super::namespace::AccessError;

/// Polls the IPVS table, and backs off while another program keeps emptying it.
pub(super) struct TableWatch {
    next: Instant,
    backoff: Backoff,
    /// When a request last caused a read of the whole IPVS table, and how long that took.
    last_read: (Instant, Duration),
}

/// The kind of request for which the IPVS table is read.
#[derive(Clone, Copy)]
pub(super) enum Request {
    Status,
    /// A query for health problems, which the supervisor repeats every few seconds for systemd.
    Problems,
}

impl TableWatch {
    /// Creates the IPVS table watcher, with its first poll due one polling interval after `now`.
    pub(super) fn new(now: Instant) -> Self {
        let mut backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(300));
        Self { next: now + backoff.next_pause(), backoff, last_read: (now, Duration::ZERO) }
    }

    /// When the IPVS table must be polled next.
    pub(super) fn deadline(&self) -> Instant {
        self.next
    }

    /// Reads the kernel's IPVS table to answer a request. Skips the read if reading would take more than 10 % of the
    /// process's time, or 1 % for health problems, as with frequent requests for a large table.
    pub(super) fn refresh(&mut self, request: Request, ipvs: &mut Ipvs, balancer: &mut Balancer) {
        let (start, (read_at, took)) = (kernel::now(), self.last_read);
        let factor = match request {
            Request::Status => 10,
            Request::Problems => 100,
        };
        if start < read_at + took * factor {
            return;
        }
        // An error means that the module was unloaded, which `poll` detects and logs.
        if let Ok(table) = ipvs.table() {
            balancer.observe_table(&table);
        }
        self.last_read = (start, kernel::now().since(start));
    }

    /// Checks that one virtual server is still in the IPVS table, which takes constant time. If it is
    /// missing, returns the whole table for repair.
    ///
    /// If the module was unloaded, calls `open`, which must reopen IPVS, restore its settings and return the
    /// table.
    ///
    /// # Errors
    /// IPVS is no longer available.
    pub(super) fn poll(
        &mut self,
        now: Instant,
        balancer: &Balancer,
        ipvs: &mut Ipvs,
        open: impl FnOnce() -> Result<(Ipvs, Vec<TableEntry>), AccessError>,
    ) -> Result<Option<Event>, AccessError> {
        let found = balancer.service_in_table().map_or(Ok(true), |service| ipvs.has(&service));
        if matches!(found, Ok(true)) {
            self.backoff.reset();
        }
        self.next = now + self.backoff.next_pause();
        let table = match found {
            Ok(true) => return Ok(None),
            Ok(false) => ipvs.table().map_err(AccessError::from),
            Err(_) => open().map(|(opened, table)| {
                warn!("The IPVS kernel module was unloaded and has been loaded again");
                *ipvs = opened;
                table
            }),
        };
        if table.is_err() {
            // Backing off is only meant for a program that keeps emptying the table.
            self.backoff.reset();
            self.next = now + self.backoff.next_pause();
        }
        table.map(|table| Some(Event::Table(table)))
    }
}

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
        let Some(max_age) = self.max_age else { return balancer.record_traffic(TrafficCounters::default()) };
        if self.read_at.is_some_and(|read| kernel::now().since(read) < max_age) {
            return;
        }
        self.read_at = Some(kernel::now());
        match ipvs.traffic() {
            Ok(counters) => balancer.record_traffic(counters),
            Err(error) => warn!("cannot read the IPVS traffic counters: {error}"),
        }
    }
}
