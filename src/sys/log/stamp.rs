//! Formats the local time for log lines.

use chrono::{DateTime, Offset, Utc};

use crate::os::local_offset;

/// The current time in syslog and console format, cached for one second.
#[derive(Default)]
pub(super) struct Stamp {
    second: Option<i64>,
    syslog: String,
    console: String,
}

impl Stamp {
    /// Loads the time zone, so that [`Self::set`] never waits for the disk.
    pub(super) fn new() -> Self {
        local_offset(Utc::now());
        Self::default()
    }

    /// Updates the cached syslog and console timestamps to `now`.
    pub(super) fn set(&mut self, now: DateTime<Utc>) {
        if self.second == Some(now.timestamp()) {
            return;
        }
        self.second = Some(now.timestamp());
        let now = now.with_timezone(&local_offset(now).unwrap_or(Utc.fix()));
        self.syslog = now.format("%b %e %H:%M:%S").to_string();
        self.console = now.format("%a %b %e %H:%M:%S %Y").to_string();
    }

    /// The time in syslog format, such as `Nov  1 09:05:00` (RFC 3164 §4.1.2).
    pub(super) fn syslog(&self) -> &str {
        &self.syslog
    }

    /// The time in keepalived's console format, such as `Sun Nov  1 09:05:00 2026`.
    pub(super) fn console(&self) -> &str {
        &self.console
    }
}

#[cfg(test)]
mod tests {
    use chrono::{Local, TimeZone};

    use super::*;

    #[test]
    fn days_of_one_digit_are_padded_with_a_space() {
        let mut stamp = Stamp::default();
        stamp.set(Local.with_ymd_and_hms(2026, 11, 1, 9, 5, 0).unwrap().to_utc());
        assert_eq!((stamp.syslog(), stamp.console()), ("Nov  1 09:05:00", "Sun Nov  1 09:05:00 2026"));
        stamp.set(Local.with_ymd_and_hms(2026, 11, 21, 9, 5, 1).unwrap().to_utc());
        assert_eq!((stamp.syslog(), stamp.console()), ("Nov 21 09:05:01", "Sat Nov 21 09:05:01 2026"));
    }
}
