//! The time after a draining predecessor has fallen silent. It may only be paused, and still have its idle connections.

use vrrpd_model::units::Instant;

use super::action::{DrainAction, DrainEffect};
use super::forwarding::Destination;
use super::settings::DrainSettings;
use super::signal::{Cookie, Signal, SignalKind};
use super::timing::QUERY_INTERVAL;

/// A master's inquiries to a node to which it no longer forwards.
#[derive(Debug)]
pub(super) struct Lapse {
    settings: DrainSettings,
    to: Destination,
    /// It is new, so that a replay of an earlier answer has no effect.
    cookie: Cookie,
    next_at: Instant,
    /// By then, the kernel of that node has ended the drain, unless its clock has stopped too.
    until: Instant,
}

impl Lapse {
    pub(super) fn begin(now: Instant, settings: DrainSettings, to: Destination) -> Self {
        let (cookie, until) = (settings.endpoint().cookie(now), now + settings.lease());
        Self { settings, to, cookie, next_at: now + QUERY_INTERVAL, until }
    }

    pub(super) fn deadline(&self) -> Instant {
        self.next_at
    }

    pub(super) fn has_expired(&self, now: Instant) -> bool {
        self.until <= now
    }

    pub(super) fn inquire_if_due(&mut self, now: Instant, out: &mut Vec<DrainEffect>) {
        if self.next_at <= now {
            self.next_at = now + QUERY_INTERVAL;
            let inquiry = self.settings.endpoint().inquiry(self.to.mac(), self.cookie);
            out.push(self.settings.action(DrainAction::Signal(inquiry)));
        }
    }

    /// Whether `answer` shows that the same node still drains.
    pub(super) fn is_ended_by(&self, answer: Signal) -> bool {
        answer.cookie == self.cookie
            && answer.sender == self.to.mac()
            && answer.kind != SignalKind::NotDraining
    }

    pub(super) fn settings(&self) -> &DrainSettings {
        &self.settings
    }

    pub(super) fn destination(&self) -> Destination {
        self.to
    }
}
