//! Detects that the IPVS table was emptied (`ipvsadm -C`) or that its kernel module was unloaded.

use std::time::Duration;

use tracing::warn;
use vrrpd_model::units::{Backoff, Instant};
use vrrpd_proto::balancer::{Balancer, Event, TableEntry};
use vrrpd_sys::kernel::{self, Ipvs};

use super::namespace::AccessError;

/// Polls the IPVS table, and backs off while another program keeps emptying it.
pub(super) struct TableWatch {
    next: Instant,
    backoff: Backoff,
    /// When a status request may read the whole table again.
    next_refresh: Instant,
}

impl TableWatch {
    /// Schedules the first poll for one interval after `now`.
    pub(super) fn new(now: Instant) -> Self {
        let mut pauses = Backoff::new(Duration::from_secs(10), Duration::from_secs(300));
        Self { next: now + pauses.next_pause(), backoff: pauses, next_refresh: now }
    }

    /// When the next poll is due.
    pub(super) fn deadline(&self) -> Instant {
        self.next
    }

    /// Reads the table so that a status reports the kernel's state. Frequent requests for a large table reuse the last
    /// result, which limits the reads to a tenth of the process's time.
    pub(super) fn refresh(&mut self, ipvs: &mut Ipvs, balancer: &mut Balancer) {
        let start = kernel::now();
        if start < self.next_refresh {
            return;
        }
        // An error means that the module was unloaded, which `poll` detects and logs.
        if let Ok(table) = ipvs.table() {
            balancer.observe_table(&table);
        }
        self.next_refresh = start + 10 * kernel::now().since(start);
    }

    /// Queries one virtual server, which takes constant time. If it is missing, returns the whole table for
    /// repair.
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
                warn!("IPVS was unloaded, and is there again");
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
