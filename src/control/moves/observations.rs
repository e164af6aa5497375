//! Requests the observations of the VIPs, one at a time. Each serves all moves and automatic switchovers.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// How long the control process may take for one observation.
const TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct Observations {
    last_number: u32,
    /// When the request with `last_number` was sent, until it has been answered.
    pending_since: Option<Instant>,
    last_requested_at: Option<Instant>,
}

impl Observations {
    pub(super) fn pending_since(&self) -> Option<Instant> {
        self.pending_since
    }

    /// Returns when the pending request counts as failed.
    pub(super) fn timeout(&self) -> Option<Instant> {
        self.pending_since.map(|since| since + TIMEOUT)
    }

    /// Returns when the next request is due, if one is sent once per `interval`.
    pub(super) fn next_periodic(&self, interval: Duration) -> Instant {
        self.last_requested_at.map_or(Instant::ZERO, |at| at + interval)
    }

    /// Returns the number of a new request, which replaces a pending one.
    pub(super) fn request(&mut self, now: Instant) -> u32 {
        self.last_number = self.last_number.wrapping_add(1);
        self.pending_since = Some(now);
        self.last_requested_at = Some(now);
        self.last_number
    }

    /// Ends the pending request if it has this number, and returns when it was sent.
    pub(super) fn take_answered(&mut self, number: u32) -> Option<Instant> {
        self.pending_since.take_if(|_| number == self.last_number)
    }

    /// Ends the pending request if it is overdue, and returns when it was sent.
    pub(super) fn take_overdue(&mut self, now: Instant) -> Option<Instant> {
        self.pending_since.take_if(|since| *since + TIMEOUT <= now)
    }
}
