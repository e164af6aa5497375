//! Formats durations for messages.

use std::time::Duration;

/// Formats a duration in seconds with at most two decimals, such as `0.25 s`.
pub fn seconds(time: Duration) -> String {
    format!("{} s", (time.as_secs_f64() * 100.0).round() / 100.0)
}
