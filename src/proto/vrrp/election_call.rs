//! `fast_handover`: the elections that a master calls when its priority falls.
//!
//! A call is a resignation with priority 0, directly followed by ordinary ones. A backup that accepts those restarts its master
//! down timer. One that would preempt discards them, and takes over after its skew time.

use std::time::Duration;

use tracing::info;
use vrrpd_model::config::Preemption;
use vrrpd_model::units::{Instant, Priority};

use super::election::{EffectSink, Election};
use super::state::State;

/// The number of adverts after those with priority 0. A backup that loses all of them takes over with any priority.
const ADVERTS_PER_CALL: usize = 3;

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

/// Decides when one instance calls an election, which is at most once per advert interval.
#[derive(Debug, Default)]
pub struct ElectionCalls {
    /// Whether a state change runs a notify script or writes to a FIFO.
    has_scripts: bool,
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
    /// Sets whether the instance or its sync group has a notify script, or writes to a notify FIFO.
    pub fn set_has_scripts(&mut self, has_scripts: bool) {
        self.has_scripts = has_scripts;
    }

    /// Whether the instance is an advertising master with `fast_handover` that a backup could preempt, and whose
    /// notify scripts have had time to finish.
    pub fn may_call(&self, election: &Election, now: Instant) -> bool {
        let Some(term) = election.term() else { return false };
        let settings = election.settings();
        let is_in_grace_time = self.has_scripts && now < term.since + SCRIPT_GRACE_TIME;
        settings.fast_handover
            && settings.preemption != Preemption::Never
            && !election.is_stalled(now)
            && !is_in_grace_time
    }

    /// Handles a change of the priority by a tracked object. The election is called from a timer, so that all members
    /// of a sync group have their new priorities by then.
    pub fn handle_priority_change(
        &mut self,
        election: &mut Election,
        now: Instant,
        before: Priority,
        out: &mut dyn EffectSink,
    ) {
        if election.state() == State::Backup && election.settings().fast_handover {
            // A shared backend may have failed here too. The next advert of the calling master would come too late.
            return election.accept_master_unless_outranked();
        }
        if !self.may_call(election, now) {
            return;
        }

        if election.priority() < before {
            self.record_fall(now, before);
        } else if self.record_rise(now, election.priority()) {
            election.advertise(now, out);
        }
    }

    /// Makes a backup that would preempt this master do so after its skew time.
    pub fn call(&mut self, election: &mut Election, now: Instant, out: &mut dyn EffectSink) {
        let advertised = election.priority();
        info!(instance = %election.name(), "calling an election at priority {advertised}");
        self.pending = None;
        self.last =
            Some(LastCall { open_until: now + election.settings().advert_interval.duration(), advertised });

        election.send_resignation(now, out);
        for _ in 0..ADVERTS_PER_CALL {
            election.advertise(now, out);
        }
    }

    /// Schedules a call for the earliest time that the limit allows.
    fn record_fall(&mut self, now: Instant, fallen_from: Priority) {
        let at = self.last.map_or(now, |last| last.open_until.max(now));
        let pending = self.pending.get_or_insert(PendingCall { at, fallen_from, is_reserved: false });
        pending.fallen_from = pending.fallen_from.max(fallen_from);
    }

    /// Returns whether the risen `priority` must be advertised at once. A backup could otherwise take over on the basis
    /// of the last call, only to be preempted.
    fn record_rise(&mut self, now: Instant, priority: Priority) -> bool {
        match &mut self.last {
            Some(last) if now < last.open_until && last.advertised < priority => {
                last.advertised = priority;
                true
            }
            Some(_) | None => false,
        }
    }

    /// Cancels a scheduled call, because the master has stopped or resumed its adverts.
    pub(super) fn cancel(&mut self) {
        self.pending = None;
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
