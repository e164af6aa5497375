//! Notifications to systemd (`Type=notify`, see `sd_notify(3)`). Without `NOTIFY_SOCKET` they do nothing.

use std::sync::LazyLock;
use std::time::Duration;

use sd_notify::{NotifyState, notify};
use tracing::debug;

/// Added to each `EXTEND_TIMEOUT_USEC=` for systemd, to cover the time between two steps of a start, reload or stop.
const MARGIN: Duration = Duration::from_secs(5);

/// The unit's `WatchdogSec=`, or `None` if it has none or `WATCHDOG_PID` names another process.
static WATCHDOG_TIMEOUT: LazyLock<Option<Duration>> = LazyLock::new(sd_notify::watchdog_enabled);

/// Whether a service manager listens for notifications.
pub(super) fn is_listening() -> bool {
    std::env::var_os("NOTIFY_SOCKET").is_some()
}

/// Sends `READY=1`: startup or a reload is complete.
pub(super) fn ready() {
    send(&[NotifyState::Ready]);
}

/// Sends `STOPPING=1`: shutdown has begun.
pub(super) fn stopping() {
    send(&[NotifyState::Stopping]);
}

/// Sends `RELOADING=1`. [`ready`] marks the end of the reload.
pub(super) fn reloading() {
    match NotifyState::monotonic_usec_now() {
        Ok(now) => send(&[NotifyState::Reloading, now]),
        Err(error) => debug!("cannot read the monotonic clock to notify systemd: {error}"),
    }
}

/// Asks systemd to allow the current start, reload or stop `time` longer, so that `TimeoutStartSec=` or
/// `TimeoutStopSec=` does not interrupt it.
pub(super) fn extend_timeout(time: Duration) {
    let microseconds = u32::try_from((time + MARGIN).as_micros()).unwrap_or(u32::MAX);
    send(&[NotifyState::ExtendTimeoutUsec(microseconds)]);
}

/// Sets the line that `systemctl status` shows.
pub(super) fn status(line: &str) {
    send(&[NotifyState::Status(line)]);
}

/// Reads the watchdog's settings while `WATCHDOG_PID` still names this process, so that a forked child inherits them.
pub(super) fn keep_watchdog_across_fork() {
    LazyLock::force(&WATCHDOG_TIMEOUT);
}

/// Returns the interval for watchdog pings, which is half of `WatchdogSec=`, or `None` without a watchdog.
pub(super) fn watchdog_interval() -> Option<Duration> {
    WATCHDOG_TIMEOUT.map(|timeout| timeout / 2)
}

/// Sends `MAINPID=`. systemd accepts it only from the current main process.
pub(super) fn set_main_pid(pid: u32) {
    send(&[NotifyState::MainPid(pid)]);
}

/// Sends `WATCHDOG=1` to systemd.
pub(super) fn ping_watchdog() {
    send(&[NotifyState::Watchdog]);
}

fn send(state: &[NotifyState<'_>]) {
    if let Err(error) = notify(state) {
        debug!("cannot notify systemd: {error}");
    }
}
