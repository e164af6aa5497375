//! Rate-limits the log messages about adverts that cannot be sent.

use std::fmt::Display;
use std::time::Duration;

use vrrpd_model::units::{Instant, LogLimit};
use vrrpd_proto::engine::InstanceId;

/// Minimum interval between two messages about failed adverts of one instance.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Logs the first send error of an instance at once, and then repeats the message for as long as the error persists.
#[derive(Debug)]
pub(super) struct SendErrors(LogLimit<InstanceId>);

impl SendErrors {
    pub(super) fn new() -> Self {
        Self(LogLimit::new(LOG_INTERVAL))
    }

    /// Counts a send error. Returns the message to log, unless it is suppressed.
    pub(super) fn record(&mut self, now: Instant, id: InstanceId, error: impl Display) -> Option<String> {
        let suppressed = self.0.admit(now, &id)?;
        Some(format!("send advert error: {error}{suppressed}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_persistent_send_error_is_logged_every_ten_seconds() {
        let mut errors = SendErrors::new();
        let start = Instant::ZERO + Duration::from_secs(1_000);
        let fail = |second| errors.record(start + Duration::from_secs(second), InstanceId(1), "no route");
        let lines: Vec<String> = (0..3_600).filter_map(fail).collect();
        assert_eq!(lines.len(), 360);
        assert_eq!(lines[0], "send advert error: no route");
        assert_eq!(lines[359], "send advert error: no route (9 more of these since the last line)");
    }
}
