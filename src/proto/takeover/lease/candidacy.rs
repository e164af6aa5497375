//! Orders the backups that compete for a free lease by their priorities.
//!
//! The skew times of two priorities differ by 4 ms per point, which is less than the delays of processes and etcd vary.
//! Each backup therefore announces its priority in etcd, and lets a better candidate go first.

use std::time::Duration;

use vrrpd_model::units::Instant;

/// Time from this node's announcement in which the other candidates can make theirs. It exceeds the polling interval.
const ANNOUNCEMENT_TIME: Duration = Duration::from_millis(200);
/// How long a node waits for a better candidate to acquire the lease. That candidate may have failed meanwhile.
const DEFERENCE_TIME: Duration = Duration::from_millis(300);
/// Age at which an announcement is repeated in a new election. etcd keeps it for longer.
const MAX_AGE: Duration = Duration::from_secs(2);

/// This node's part in the election for a free lease.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Candidacy {
    /// When etcd confirmed this node's announcement, or else when it was sent.
    announced: Option<Instant>,
    /// The end of this node's skew time, from when it finds the lease free until it may acquire it.
    turn: Option<Instant>,
}

impl Candidacy {
    pub(super) fn is_announced(self) -> bool {
        self.announced.is_some()
    }

    /// Whether the lease is free, and this node must still wait for its turn.
    pub(super) fn is_waiting(self) -> bool {
        self.turn.is_some()
    }

    pub(super) fn record_announcement(&mut self, now: Instant) {
        self.announced = Some(now);
    }

    /// Records that the lease is free, and returns when to send the next query. If the node no longer
    /// [waits](Self::is_waiting), that query acquires the lease.
    pub(super) fn record_free(&mut self, now: Instant, skew: Duration, is_outranked: bool) -> Instant {
        if self.turn.is_none() {
            self.announced.take_if(|at| now.since(*at) > MAX_AGE);
        }
        let turn = *self.turn.get_or_insert(now + skew);
        let Some(announced) = self.announced else { return now };

        let earliest = turn.max(announced + ANNOUNCEMENT_TIME);
        let acquire_at = if is_outranked { earliest + DEFERENCE_TIME } else { earliest };
        if now >= acquire_at {
            // The node that acquires the lease deletes all announcements.
            *self = Self::default();
            return now;
        }
        if now < earliest { earliest } else { acquire_at }
    }

    /// Ends the wait, because the lease is not known to be free any more.
    pub(super) fn end_wait(&mut self) {
        self.turn = None;
    }
}
