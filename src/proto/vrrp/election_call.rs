//! `fast_handover`: the schedule of the elections that a master calls when its priority falls.
//!
//! A call is a resignation with priority 0, directly followed by ordinary ones. A backup that accepts those restarts its master
//! down timer. One that would preempt discards them, and takes over after its skew time.

use std::time::Duration;

use vrrpd_model::units::{Instant, Priority};

/// The number of adverts after those with priority 0. A backup that loses all of them takes over with any priority.
pub(super) const ADVERTS_PER_CALL: usize = 3;

/// How long a new master calls no election if it has notify scripts. A script that restarts a checked service would
/// otherwise make each new master call one, and the VIPs would never stay.
const SCRIPT_GRACE_TIME: Duration = Duration::from_secs(30);

/// The time between the calls of two instances. The calls of hundreds at once overflow a peer's socket buffer, and a
/// backup whose last received advert has priority 0 takes over.
const CALL_SPACING: Duration = Duration::from_millis(2);

/// Spaces the calls of all instances of a node.
#[derive(Debug, Default)]
pub struct CallSpacing {
    last_turn: Option<Instant>,
}

impl CallSpacing {
    /// Reserves the earliest time for a call.
    fn reserve(&mut self, now: Instant) -> Instant {
        let turn = self.last_turn.map_or(now, |last| now.max(last + CALL_SPACING));
        self.last_turn = Some(turn);
        turn
    }
}

/// Limits the calls of one instance to one per advert interval.
#[derive(Debug, Default)]
pub(super) struct ElectionCalls {
    /// Whether a state change runs a notify script or writes to a FIFO.
    has_scripts: bool,
    master_since: Option<Instant>,
    pending: Option<PendingCall>,
    last: Option<LastCall>,
}

#[derive(Clone, Copy, Debug)]
struct PendingCall {
    at: Instant,
    /// The priority before it fell.
    fallen_from: Priority,
    /// Whether `at` has been reserved with [`CallSpacing`].
    is_reserved: bool,
}

#[derive(Clone, Copy, Debug)]
struct LastCall {
    /// One advert interval after the call. Every skew time has ended by then.
    open_until: Instant,
    /// The highest priority that has been advertised for this election.
    advertised: Priority,
}

impl ElectionCalls {
    pub(super) fn set_has_scripts(&mut self, has_scripts: bool) {
        self.has_scripts = has_scripts;
    }

    /// Records that the instance has become MASTER or resumed its adverts, which cancels a scheduled call.
    pub(super) fn record_takeover(&mut self, now: Instant) {
        self.master_since = Some(now);
        self.pending = None;
    }

    /// Whether the notify scripts of the takeover may be the reason for a fall in priority.
    pub(super) fn is_in_grace_time(&self, now: Instant) -> bool {
        self.has_scripts && self.master_since.is_some_and(|since| now < since + SCRIPT_GRACE_TIME)
    }

    /// Schedules a call for the earliest time that the limit allows.
    pub(super) fn record_fall(&mut self, now: Instant, fallen_from: Priority) {
        let at = self.last.map_or(now, |last| last.open_until.max(now));
        let pending = self.pending.get_or_insert(PendingCall { at, fallen_from, is_reserved: false });
        pending.fallen_from = pending.fallen_from.max(fallen_from);
    }

    /// Returns whether the risen `priority` must be advertised at once. A backup could otherwise take over on the basis
    /// of the last call, only to be preempted.
    pub(super) fn record_rise(&mut self, now: Instant, priority: Priority) -> bool {
        match &mut self.last {
            Some(last) if now < last.open_until && last.advertised < priority => {
                last.advertised = priority;
                true
            }
            Some(_) | None => false,
        }
    }

    pub(super) fn record_call(&mut self, now: Instant, advertised: Priority, interval: Duration) {
        self.pending = None;
        self.last = Some(LastCall { open_until: now + interval, advertised });
    }

    /// Removes a call that is due, unless it must wait for those of other instances. Returns whether it is still needed
    /// at the current `priority`.
    pub(super) fn take_due(&mut self, now: Instant, priority: Priority, spacing: &mut CallSpacing) -> bool {
        let Some(call) = self.pending.take_if(|call| call.at <= now) else { return false };
        if priority >= call.fallen_from {
            return false;
        }

        let at = if call.is_reserved { now } else { spacing.reserve(now) };
        if now < at {
            self.pending = Some(PendingCall { at, is_reserved: true, ..call });
            return false;
        }
        true
    }

    #[inline]
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.pending.map(|call| call.at)
    }
}
