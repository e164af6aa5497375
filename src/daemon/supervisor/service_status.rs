//! Schedules the supervisor's periodic notifications to systemd: watchdog pings and the status line.

use std::io;
use std::time::Duration;

use tracing::debug;
use vrrpd_model::units::Instant;
use vrrpd_sys::kernel::{self, DeadlineTimer};

use crate::daemon::systemd;

/// Delay before the status line is updated, so that state changes in quick succession cause one update.
const STATUS_DELAY: Duration = Duration::from_secs(1);

/// The deadlines of the next notifications to systemd, and the status line that it shows.
pub(super) struct ServiceStatus {
    /// When the next watchdog ping is due; `None` without `WatchdogSec=`.
    watchdog_at: Option<Instant>,
    /// When the status line is to be updated; `None` if no state has changed.
    status_at: Option<Instant>,
    /// The timer for notifications to systemd. It is a timerfd, because tokio's timer wakes three times per deadline.
    timer: DeadlineTimer,
    status: String,
}

impl ServiceStatus {
    pub(super) fn new() -> io::Result<Self> {
        let watchdog_at = systemd::watchdog_interval().map(|_| kernel::now());
        Ok(Self { watchdog_at, status_at: None, timer: DeadlineTimer::new()?, status: String::new() })
    }

    /// Schedules an update of the status line that `systemctl status` shows.
    pub(super) fn states_changed(&mut self) {
        if systemd::is_listening() {
            self.status_at.get_or_insert(kernel::now() + STATUS_DELAY);
        }
    }

    /// Waits until a watchdog ping or a status update is due, and schedules the next ping. Cancel-safe.
    pub(super) async fn due(&mut self) {
        if let Err(error) = self.timer.set(self.watchdog_at.into_iter().chain(self.status_at).min()) {
            debug!("cannot schedule the next notification to systemd: {error}");
        }
        drop(self.timer.expired().await);
        self.status_at = None;
        self.watchdog_at = systemd::watchdog_interval().map(|interval| kernel::now() + interval);
    }

    /// Sends a watchdog ping if the watchdog is enabled.
    pub(super) fn ping(&self) {
        if self.watchdog_at.is_some() {
            systemd::ping_watchdog();
        }
    }

    /// Sends systemd the status line if it has changed.
    pub(super) fn show(&mut self, status: String) {
        if status != self.status {
            systemd::status(&status);
            self.status = status;
        }
    }
}
