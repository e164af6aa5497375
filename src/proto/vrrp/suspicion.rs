//! The signs that another host has one of a master's VIPs, and the probes that verify them.

use std::time::Duration;

use vrrpd_model::units::{Instant, MacAddr};

use super::conflict::{Claimant, Conflict};
use super::conflicts::Timing;
use super::sighting::AddressProbe;

/// Delay before the first duplicate address probe. In an ordinary failover, the election is decided by then.
const PROBE_DELAY: Duration = Duration::from_millis(500);
/// Time between duplicate address probes: `PROBE_MIN` of RFC 5227 §1.1.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// An uninterrupted series of signs that another host has a VIP.
#[derive(Clone, Copy, Debug)]
pub(super) struct Suspicion {
    since: Instant,
    last_sign: Instant,
    timing: Timing,
    /// The conflict to report if the signs last, or `None` while the other host's MAC address is unknown.
    conflict: Option<Conflict>,
    is_reported: bool,
    /// Whether the suspicion began with a probe for a VIP that a silent master may have left behind.
    concerns_leftover: bool,
    probe: Option<ScheduledProbe>,
}

#[derive(Clone, Copy, Debug)]
struct ScheduledProbe {
    at: Instant,
    probe: AddressProbe,
}

impl Suspicion {
    pub(super) fn new(now: Instant, conflict: Option<Conflict>, timing: Timing) -> Self {
        Self {
            since: now,
            last_sign: now,
            timing,
            conflict,
            is_reported: false,
            concerns_leftover: false,
            probe: None,
        }
    }

    /// Creates the suspicion that a silent master has left a VIP behind.
    pub(super) fn of_leftover(now: Instant, conflict: Conflict, timing: Timing) -> Self {
        Self { concerns_leftover: true, ..Self::new(now, Some(conflict), timing) }
    }

    pub(super) fn concerns_leftover(&self) -> bool {
        self.concerns_leftover
    }

    pub(super) fn since(&self) -> Instant {
        self.since
    }

    /// Returns the time by which a host that still has the VIP will have shown that again.
    pub(super) fn next_sign_by(&self) -> Instant {
        self.timing.next_packet_by(self.last_sign)
    }

    /// Returns when the suspicion ends if there is no further sign. A reported one lasts as long as its conflict.
    pub(super) fn expires_at(&self) -> Instant {
        self.timing.expiry(self.last_sign, self.is_reported)
    }

    /// Whether a sign at `now` belongs to this series.
    pub(super) fn is_continued_at(&self, now: Instant) -> bool {
        self.is_reported || now <= self.expires_at()
    }

    /// Whether the other host seems to be a master with this node's virtual MAC address.
    pub(super) fn concerns_virtual_router(&self) -> bool {
        matches!(self.conflict, Some(Conflict::Claimed(.., Claimant::VirtualRouter)))
    }

    /// Whether the other host has been reported although it answers no probe.
    pub(super) fn concerns_silent_host(&self) -> bool {
        self.timing == Timing::SILENT_HOST
    }

    /// Records a sign that cannot confirm a conflict.
    pub(super) fn prolong(&mut self, now: Instant) {
        self.last_sign = now;
    }

    /// Records a claim. Returns the conflict to report, if the signs have lasted long enough.
    pub(super) fn record_claim(&mut self, now: Instant, claim: Conflict, timing: Timing) -> Option<Conflict> {
        self.last_sign = now;
        self.timing = timing;
        if self.is_reported {
            return Some(claim);
        }

        let conflict = match self.conflict {
            Some(earlier) if earlier.has_peer_of(claim) => earlier.updated(claim),
            Some(_) | None => claim,
        };
        self.conflict = Some(conflict);
        (now.since(self.since) >= timing.threshold()).then_some(conflict)
    }

    /// Records the conflict as it is reported now.
    pub(super) fn record_report(&mut self, conflict: Conflict) {
        self.conflict = Some(conflict);
        self.is_reported = true;
    }

    /// Sends `probe` periodically until the suspicion ends, unless another probe is scheduled.
    pub(super) fn start_probing(&mut self, now: Instant, probe: AddressProbe) {
        self.probe.get_or_insert(ScheduledProbe { at: now + PROBE_DELAY, probe });
    }

    /// Postpones this node's probes if `sender`, which probes too, has the higher MAC address.
    pub(super) fn leave_probing_to(&mut self, sender: MacAddr, now: Instant) {
        if let Some(scheduled) = &mut self.probe
            && scheduled.probe.mac < sender
        {
            scheduled.at = now + PROBE_INTERVAL + PROBE_DELAY;
        }
    }

    /// Returns when the next probe is due, unless the suspicion expires before that.
    pub(super) fn next_probe(&self) -> Option<Instant> {
        let at = self.probe?.at;
        (at < self.expires_at()).then_some(at)
    }

    /// Returns the probe that is due, and schedules the next one.
    pub(super) fn take_due_probe(&mut self, now: Instant) -> Option<AddressProbe> {
        let scheduled = self.probe.as_mut().filter(|scheduled| scheduled.at <= now)?;
        scheduled.at = now + PROBE_INTERVAL;
        Some(scheduled.probe)
    }
}
