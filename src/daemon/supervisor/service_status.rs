//! Schedules the supervisor's periodic notifications to systemd: watchdog pings and the status line.

use std::io;
use std::time::Duration;

use tracing::debug;
use vrrpd_model::text::visible;
use vrrpd_model::units::Instant;
use vrrpd_proto::health::{Problem, Severity};
use vrrpd_sys::kernel::{self, DeadlineTimer};

use crate::daemon::systemd;

/// Delay before the status line is updated, so that state changes in quick succession cause one update.
const STATUS_DELAY: Duration = Duration::from_secs(1);
/// Interval between updates of the status line, because not every health problem changes a state.
const STATUS_INTERVAL: Duration = Duration::from_secs(3);
/// Length of the status line in bytes, beyond which further problems are only counted.
const MAX_STATUS_LEN: usize = 400;
/// Number of characters of an object's name that the status line shows.
const MAX_NAME_LEN: usize = 100;

/// The deadlines of the next notifications to systemd, and the status line that it shows.
pub(super) struct ServiceStatus {
    /// When the next watchdog ping is due; `None` without `WatchdogSec=`.
    watchdog_at: Option<Instant>,
    /// When the status line is to be updated; `None` without systemd, and until the startup is complete.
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

    /// Schedules an update of the status line that `systemctl status` shows, after state changes.
    pub(super) fn update_soon(&mut self) {
        self.update_by(kernel::now() + STATUS_DELAY);
    }

    /// Schedules an immediate update of the status line.
    pub(super) fn update_now(&mut self) {
        self.update_by(kernel::now());
    }

    fn update_by(&mut self, latest: Instant) {
        if systemd::is_listening() {
            self.status_at = Some(self.status_at.map_or(latest, |at| at.min(latest)));
        }
    }

    /// Waits until a watchdog ping or a status update is due, and schedules the next ones. Returns whether the status
    /// line is to be updated. Cancel-safe.
    pub(super) async fn due(&mut self) -> bool {
        if let Err(error) = self.timer.set(Instant::earliest(&[self.watchdog_at, self.status_at])) {
            debug!("cannot schedule the next notification to systemd: {error}");
        }
        drop(self.timer.expired().await);
        let now = kernel::now();
        self.watchdog_at = systemd::watchdog_interval().map(|interval| now + interval);
        let is_status_due = self.status_at.is_some_and(|at| at <= now);
        if is_status_due {
            self.status_at = Some(now + STATUS_INTERVAL);
        }
        is_status_due
    }

    /// Sends a watchdog ping if the watchdog is enabled.
    pub(super) fn ping(&self) {
        if self.watchdog_at.is_some() {
            systemd::ping_watchdog();
        }
    }

    /// Sends systemd the status line for this summary of `states` and these `problems`, if it has changed.
    pub(super) fn show(&mut self, states: &str, problems: &[Problem]) {
        let status = status_line(states, problems);
        if status != self.status {
            systemd::status(&status);
            self.status = status;
        }
    }
}

/// Formats a status line such as `1 FAULT; CRITICAL interface_down eth0`. The worst problems must come first.
fn status_line(states: &str, problems: &[Problem]) -> String {
    let mut line = states.to_owned();
    for (index, problem) in problems.iter().enumerate() {
        let separator = if line.is_empty() { "" } else { "; " };
        let severity = if problem.severity() == Severity::Critical { "CRITICAL" } else { "WARNING" };
        let name: String = visible(&problem.object().name).chars().take(MAX_NAME_LEN).collect();
        let entry = format!("{separator}{severity} {} {name}", problem.code());
        if index > 0 && line.len() + entry.len() > MAX_STATUS_LEN {
            return format!("{line}; and {} more", problems.len() - index);
        }
        line += &entry;
    }
    line
}

#[cfg(test)]
mod tests {
    use vrrpd_proto::health::{Code, ObjectKind};

    use super::*;

    #[test]
    fn the_status_line_is_one_bounded_line() {
        let down =
            |name: &str| Problem::new(Code::InterfaceDown, ObjectKind::Interface, name, Instant::ZERO, "");
        assert_eq!(status_line("1 MASTER", &[]), "1 MASTER");
        assert_eq!(status_line("1 FAULT", &[down("eth0")]), "1 FAULT; CRITICAL interface_down eth0");
        let line = status_line("", &vec![down(&"\nREADY=1".repeat(500)); 1000]);
        assert!(line.starts_with("CRITICAL") && line.ends_with("; and 997 more"), "{line}");
        assert!(!line.contains('\n') && line.len() < MAX_STATUS_LEN + 20, "{line}");
    }
}
