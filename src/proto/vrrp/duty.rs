//! The administrative state of an instance, which `vrrpd switchover` and `vrrpd maintenance` set.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::info;
use vrrpd_model::config::Preemption;
use vrrpd_model::units::skew;
use vrrpd_model::units::{Instant, Priority, WirePriority};

use super::instance::Instance;
use super::leased::{ASKING, Permission};
use super::phase::{Backup, Phase, Wait};
use super::{Action, Circumstances, Reason};

/// Minimum time that a peer gets to take over released VIPs. With short intervals, a busy host needs longer
/// than the protocol allows, and this node would already be MASTER again.
//=> MIN_HANDOVER_TIME
const LEAST_CHANCE: Duration = Duration::from_millis(250);

/// The priority whose skew time a node waits after the peer that took over from it has failed. Healthy
/// backups become MASTER before it, and those that are at priority 1 because their services failed come after
/// it.
pub(super) const DEFERRED_PRIORITY: i64 = 5;

/// The administrative state of an instance. In a sync group, the greatest state of any member applies to all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
//=> AdminState
pub enum Duty {
    /// The instance takes part in the election as configured.
    #[default]
    Ordinary,
    /// After a switchover: the instance does not preempt, as with `nopreempt`, until the master fails or
    /// resigns.
    Hold,
    /// During a switchover: the instance stays MASTER with the lowest priority until a peer preempts it.
    Yielding,
    /// The instance never becomes MASTER.
    Maintenance,
}

impl fmt::Display for Duty {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ordinary => "nothing",
            Self::Hold => "to leave its addresses to another node",
            Self::Yielding => "to let another node take over",
            Self::Maintenance => "maintenance",
        })
    }
}

impl Instance {
    /// Releases the VIPs for a peer, and takes them back if no peer does. The administrative state must be
    /// [`Duty::Hold`].
    pub fn hand_over(&mut self, now: Instant, out: &mut Vec<Action>) {
        if matches!(self.phase, Phase::Master(_)) {
            self.send(now, WirePriority::Release, out);
            self.withdraw(out);
            self.enter_backup(now, Wait::Others, Reason::Switchover(None), out);
        }
    }

    /// Returns the peer that currently advertises as master, unless it has sent priority 0.
    pub fn active_master(&self) -> Option<(IpAddr, Priority)> {
        match self.phase {
            Phase::Backup(Backup { wait: Wait::MasterDown, .. }) => self.master().or_else(|| self.replaces()),
            Phase::Init | Phase::Fault | Phase::Backup(_) | Phase::Master(_) => None,
        }
    }

    /// After the master has sent priority 0, lets the other healthy backups claim first.
    pub fn defer_to_other_backups(&mut self) {
        if let Phase::Backup(backup @ Backup { wait: Wait::Skew, .. }) = &mut self.phase {
            backup.wait = Wait::Deferred;
            self.master = None;
        }
    }

    /// Returns how long other nodes may take to claim a released VIP: the skew time of the lowest priority.
    //=> handover_time
    pub(super) fn chance_of_others(&self) -> Duration {
        let time = skew(Priority::clamped(1), self.settings.advert_interval).max(LEAST_CHANCE);
        if !self.is_withheld {
            time
        } else if self.lease == Permission::Unneeded {
            // Without a margin, this node and a peer at priority 1 would claim together and both start their services.
            time + LEAST_CHANCE
        } else {
            // A peer that finds the lease not yet returned waits its skew time again, and then needs a grant.
            time * 2 + ASKING
        }
    }

    /// Whether the instance may become MASTER at all.
    //=> may_be_master
    pub(super) fn may_serve(&self) -> bool {
        self.conditions.may_serve()
    }

    /// Whether a backup accepts a master with `priority` instead of preempting it.
    //=> accepts_master
    pub(super) fn respects(&self, priority: Priority) -> bool {
        priority >= self.conditions.priority
            || self.settings.preemption == Preemption::Never
            || self.respects_everybody()
    }

    /// Whether a backup accepts every master, because of its administrative state or its takeover.
    //=> accepts_any_master
    pub(super) fn respects_everybody(&self) -> bool {
        self.conditions.duty == Duty::Hold || !self.may_serve()
    }

    /// Whether the master offers the VIPs back to this held instance by dropping to the lowest priority. A
    /// master that has always had that priority offers nothing.
    pub(super) fn is_offered(&self, from: IpAddr, priority: Priority) -> bool {
        let lowest = Priority::clamped(1);
        self.conditions.duty == Duty::Hold
            && priority == lowest
            && self.conditions.priority > lowest
            && self.master.is_some_and(|(master, before)| master == from && before > lowest)
    }

    /// Leaves MASTER for maintenance. `before` are the conditions under which the VIPs were added.
    pub(super) fn leave_for_maintenance(
        &mut self,
        now: Instant,
        before: Circumstances,
        out: &mut Vec<Action>,
    ) {
        self.give_up(now, before, out);
        self.enter_backup(now, Wait::MasterDown, Reason::Maintenance, out);
    }

    /// Lets a backup become MASTER again: it waits as if it had just received an advert. `before` is its
    /// previous administrative state.
    pub(super) fn rejoin_election(&mut self, now: Instant, before: Duty) {
        if before == Duty::Maintenance {
            info!(instance = %self.name, "the maintenance is over");
        }
        let since = now.max(self.quiet_until);
        self.phase = Phase::Backup(Backup::waiting(since, Wait::MasterDown));
    }

    /// Forgets a master that has timed out, in a backup that may not become MASTER itself.
    //=> expire_master
    pub(super) fn miss_master(&mut self, now: Instant) {
        if let Phase::Backup(backup) = self.phase
            && !self.may_serve()
            && now >= backup.since + self.wait(backup.wait)
        {
            self.master = None;
        }
    }
}
