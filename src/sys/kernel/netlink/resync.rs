//! Schedules a new dump of a kernel table after netlink notifications were lost: immediately, and with
//! backoff if the dump fails.

use std::io;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::{Backoff, Instant, LogLimit};

use crate::kernel::{now, or_pending, sleep_until};

/// Minimum interval between log lines about lost netlink notifications.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Tracks whether and when a kernel table must be dumped again.
pub(crate) struct Resync {
    /// What log messages call the kernel state that is being read again over netlink.
    what: &'static str,
    at: Option<Instant>,
    backoff: Backoff,
    log_limit: LogLimit<()>,
}

impl Resync {
    pub(crate) fn of(what: &'static str) -> Self {
        Self { what, at: None, backoff: Backoff::RETRY, log_limit: LogLimit::new(LOG_INTERVAL) }
    }

    /// Schedules a new netlink dump of the kernel's state after a socket buffer overflow has lost notifications.
    pub(crate) fn lost(&mut self) {
        let (now, what) = (now(), self.what);
        self.at = Some(self.at.unwrap_or(now));
        if let Some(left_out) = self.log_limit.admit(now, &()) {
            warn!("netlink notifications were lost; reading {what} again{left_out}");
        }
    }

    /// Records the result of reading the kernel's state again over netlink, and schedules a retry if that failed.
    pub(crate) fn done(&mut self, outcome: io::Result<()>) {
        let Err(error) = outcome else {
            self.at = None;
            if !self.backoff.is_fresh() {
                info!("read {} from the kernel after a retry", self.what);
            }
            return self.backoff.reset();
        };
        if self.backoff.is_fresh() {
            warn!("cannot read {} from the kernel, retrying: {error}", self.what);
        }
        self.at = Some(now() + self.backoff.next_pause());
    }

    /// Whether the kernel table must be dumped again now.
    pub(crate) fn is_due(&self) -> bool {
        self.at.is_some_and(|at| at <= now())
    }

    /// Waits until the kernel's state must be read again over netlink; forever if no read is scheduled. Cancel-safe.
    pub(crate) async fn due(&self) {
        or_pending(self.at.map(sleep_until)).await;
    }
}
