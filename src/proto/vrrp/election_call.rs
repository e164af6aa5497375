//! `fast_handover`: the schedule of the elections that a master calls when its priority falls.
//!
//! A call is a priority 0 advert, directly followed by ordinary ones. A backup that accepts those restarts its master
//! down timer. One that would preempt discards them, and takes over after its skew time.

use std::time::Duration;

use vrrpd_model::units::{Instant, Priority};

/// The number of adverts after the priority 0 advert. A backup that loses all of them takes over with any priority.
pub(super) const ADVERTS_PER_CALL: usize = 3;

/// Limits the calls of one instance to one per advert interval.
#[derive(Debug, Default)]
pub(super) struct ElectionCalls {
    pending: Option<PendingCall>,
    last: Option<LastCall>,
}

#[derive(Clone, Copy, Debug)]
struct PendingCall {
    at: Instant,
    /// The priority before it fell.
    fallen_from: Priority,
}

#[derive(Clone, Copy, Debug)]
struct LastCall {
    /// One advert interval after the call. Every skew time has ended by then.
    open_until: Instant,
    /// The highest priority that has been advertised for this election.
    advertised: Priority,
}

impl ElectionCalls {
    /// Schedules a call for the earliest time that the limit allows.
    pub(super) fn record_fall(&mut self, now: Instant, fallen_from: Priority) {
        let at = self.last.map_or(now, |last| last.open_until.max(now));
        let pending = self.pending.get_or_insert(PendingCall { at, fallen_from });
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

    /// Removes a call that is due. Returns whether it is still needed at the current `priority`.
    pub(super) fn take_due(&mut self, now: Instant, priority: Priority) -> bool {
        self.pending.take_if(|call| call.at <= now).is_some_and(|call| priority < call.fallen_from)
    }

    pub(super) fn cancel(&mut self) {
        self.pending = None;
    }

    #[inline]
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.pending.map(|call| call.at)
    }
}
