//! The states of a virtual router, each with what exists only in it.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::units::{Instant, Priority};

use super::announce::Bursts;

/// A state together with what exists only in it; a deadline of another state cannot fire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Init,
    Fault,
    Backup(Backup),
    Master(Master),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Backup {
    /// When the countdown began: at an accepted advert, or on entering the state.
    pub(super) since: Instant,
    pub(super) wait: Wait,
    /// `preempt_delay`: adverts that lose are accepted until then; unset until the first of them.
    pub(super) patience_ends: Option<Instant>,
    /// Its turn came while its sync group could not follow; no master has been heard since.
    pub(super) wishes: bool,
    /// It listens for longer since this process could not run.
    pub(super) is_excused: bool,
    /// Who has advertised since then, and loses.
    pub(super) loser: Option<(IpAddr, Priority)>,
    /// Until when that one counts as alive, unless it is heard again.
    pub(super) loser_ends: Option<Instant>,
}

impl Backup {
    pub(super) fn waiting(since: Instant, wait: Wait) -> Self {
        let (patience_ends, loser, loser_ends) = (None, None, None);
        Self { since, wait, patience_ends, wishes: false, is_excused: false, loser, loser_ends }
    }
}

/// How long a backup waits, counted anew with the priority and interval of the moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    /// Active_Down_Interval (RFC 9568 §6.1).
    MasterDown,
    /// Skew_Time: the master sent its release, or our own addresses were taken away.
    Skew,
    /// Others are to take over what we have released: as long as the worst of them may take.
    Others,
    /// The peer that took over from this node has failed: other backups claim first, except those with the lowest priorities.
    Deferred,
    /// One that has asked for them is to, also if it has not heard our release: as long as it waits for a silent master, and for
    /// its store.
    Asker,
    /// An owner held back by `vrrp_startup_delay` or by its sync group.
    OwnInterval,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Master {
    pub(super) last_advert: Instant,
    /// How long the machine was suspended since then.
    pub(super) asleep: Duration,
    /// When to advertise next or, while listening, when to have heard enough.
    pub(super) next_advert: Instant,
    /// We were stalled: others may have taken over, so we listen for one interval before we speak.
    pub(super) listening: bool,
    pub(super) bursts: Bursts,
    /// When it last answered an advert that was not to be left without one, or will.
    pub(super) answered: Option<Instant>,
}
