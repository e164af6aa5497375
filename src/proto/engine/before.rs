//! The facts about an instance that the engine compares after an event.

use vrrpd_model::units::Instant;

use crate::vrrp::{Election, Pause, Predecessor, State};

/// What an instance was just before an event.
#[derive(Clone, Copy)]
pub(super) struct Before {
    pub(super) state: State,
    pub(super) reported_state: State,
    pub(super) was_handing_over: bool,
    pub(super) last_pause: Option<Pause>,
    /// The router from which a backup with `drain_connections` would take over.
    pub(super) predecessor: Option<Predecessor>,
}

impl Before {
    #[inline]
    pub(super) fn of(election: &Election, now: Instant) -> Self {
        let has_drain = election.settings().drain_connections.is_some();
        Self {
            state: election.state(),
            reported_state: election.reported_state(),
            was_handing_over: election.is_handing_over(),
            last_pause: election.last_pause(),
            predecessor: if has_drain { election.backup().predecessor(now) } else { None },
        }
    }
}
