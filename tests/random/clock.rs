//! The clock of all measurements, and waiting for a condition.

use std::thread;
use std::time::Duration;

use nix::time::{ClockId, clock_gettime};

pub(crate) const SECOND: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Returns the time since boot, which a notify script can read from `/proc/uptime` without starting a process.
pub(crate) fn now() -> Duration {
    let time = Duration::from(clock_gettime(ClockId::CLOCK_BOOTTIME).expect("Linux has CLOCK_BOOTTIME"));
    // Whole milliseconds keep the reports readable.
    Duration::from_millis(time.as_millis() as u64)
}

/// Waits for `condition`, and returns whether it became true within `timeout`.
pub(crate) fn wait_until(timeout: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let deadline = now() + timeout;
    while !condition() {
        if now() > deadline {
            return false;
        }
        thread::sleep(POLL_INTERVAL);
    }
    true
}
