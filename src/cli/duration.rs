//! The limits on durations in command line options. [`parse_duration`] defines their syntax.

use std::time::Duration;

use vrrpd_control::api::{MAX_COMMAND_SECONDS, MAX_WAIT_SECONDS};
use vrrpd_model::units::parse_duration;

/// Parses the argument of `--for`. It is rounded up to whole seconds, the unit of the daemon's API.
pub(super) fn parse_seconds(text: &str) -> Result<u32, &'static str> {
    let seconds = parse_duration(text).and_then(|time| u32::try_from(time.as_millis().div_ceil(1000)).ok());
    seconds
        .filter(|seconds| (1..=MAX_COMMAND_SECONDS).contains(seconds))
        .ok_or("expected a duration such as 90s, 1.5h, 1h30m or 2d, above 0 and at most 366d")
}

/// Parses the argument of `vrrpd wait --timeout`.
pub(super) fn parse_timeout(text: &str) -> Result<Duration, &'static str> {
    parse_duration(text)
        .filter(|timeout| timeout.as_secs_f64() <= MAX_WAIT_SECONDS)
        .ok_or("expected a duration such as 10s, 500ms or 1m30s, at most 1d")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_duration_of_a_command_is_rounded_up_to_seconds() {
        for (text, seconds) in
            [("90", 90), ("500ms", 1), ("1.5s", 2), ("1.1h", 3960), ("1d12h", 129_600), ("366d", 31_622_400)]
        {
            assert_eq!(parse_seconds(text), Ok(seconds), "{text}");
        }
        for text in ["", "h", "0", "0s", "-2h", "2hours", "367d", "99999999999h", "4294967295d"] {
            assert!(parse_seconds(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_timeout_may_have_a_unit() {
        for (text, millis) in [("0", 0), ("0.5", 500), ("10s", 10_000), ("1d", 86_400_000)] {
            assert_eq!(parse_timeout(text), Ok(Duration::from_millis(millis)), "{text}");
        }
        for text in ["", "-1", "1e1", "inf", "NaN", "86401", "25h"] {
            assert!(parse_timeout(text).is_err(), "{text}");
        }
    }
}
