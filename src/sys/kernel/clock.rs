//! The only reading of clocks in the worker.

use std::time::Duration;

use nix::time::{ClockId, clock_gettime};
use vrrpd_model::units::Instant;

/// Time since boot without time spent suspended (`CLOCK_MONOTONIC`), the clock of [`super::DeadlineTimer`].
pub fn now() -> Instant {
    // Several times for each advert: without a `Duration` between it takes half as long.
    let time = clock_gettime(ClockId::CLOCK_MONOTONIC).expect(KNOWN);
    Instant::from_nanos(time.tv_sec().cast_unsigned() * 1_000_000_000 + time.tv_nsec().cast_unsigned())
}

/// Time of the wall clock since the Unix epoch (`CLOCK_REALTIME`); zero before it.
#[inline]
pub fn unix_time() -> Duration {
    read(ClockId::CLOCK_REALTIME)
}

/// How long this machine has been suspended since it booted, which [`now`] leaves out (`CLOCK_BOOTTIME` has it).
pub fn time_asleep() -> Duration {
    read(ClockId::CLOCK_BOOTTIME).saturating_sub(read(ClockId::CLOCK_MONOTONIC))
}

const KNOWN: &str = "every Linux since 2.6.39 has this clock";

#[inline]
fn read(clock: ClockId) -> Duration {
    let time = clock_gettime(clock).expect(KNOWN);
    let nanoseconds = u32::try_from(time.tv_nsec()).unwrap_or(0);
    u64::try_from(time.tv_sec()).map_or(Duration::ZERO, |seconds| Duration::new(seconds, nanoseconds))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_counts_from_boot_and_never_goes_back() {
        let uptime = std::fs::read_to_string("/proc/uptime").unwrap();
        let before: f64 = uptime.split(' ').next().unwrap().parse().unwrap();
        let (first, second) = (now(), now());
        assert!(first <= second);
        assert!(first.as_nanos() as f64 / 1e9 < before + 60.0, "{first} against an uptime of {before}");
        assert!(first > Instant::ZERO);
    }
}
