//! The system clocks. Protocol code never reads a clock; it receives these values as arguments.

use std::time::Duration;

use nix::time::{ClockId, clock_gettime};
use vrrpd_model::units::Instant;

/// Time since boot without time spent suspended (`CLOCK_MONOTONIC`), the clock of [`super::DeadlineTimer`].
pub fn now() -> Instant {
    // Called several times per advert; avoiding the conversion through `Duration` halves the cost.
    let time = clock_gettime(ClockId::CLOCK_MONOTONIC).expect(CLOCK_EXISTS);
    // Neither field is negative, and both have only 32 bits on some targets.
    Instant::from_nanos(time.tv_sec() as u64 * 1_000_000_000 + time.tv_nsec() as u64)
}

/// Wall-clock time since the Unix epoch (`CLOCK_REALTIME`); zero if the clock is set before it.
#[inline]
pub fn unix_time() -> Duration {
    read(ClockId::CLOCK_REALTIME)
}

/// Total time that this host has been suspended since boot: `CLOCK_BOOTTIME` minus `CLOCK_MONOTONIC`.
pub fn time_asleep() -> Duration {
    read(ClockId::CLOCK_BOOTTIME).saturating_sub(read(ClockId::CLOCK_MONOTONIC))
}

/// The CPU time that the calling thread has used, including that in the kernel.
pub fn thread_cpu_time() -> Duration {
    read(ClockId::CLOCK_THREAD_CPUTIME_ID)
}

const CLOCK_EXISTS: &str = "every Linux since 2.6.39 has this clock";

#[inline]
fn read(clock: ClockId) -> Duration {
    let time = clock_gettime(clock).expect(CLOCK_EXISTS);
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
