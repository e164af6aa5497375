//! What an operator has ordered of an instance, beyond its configuration, and how that changes its election.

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

/// Least time for another node to take over from one that has released its addresses: with short intervals a busy host
/// would need longer than the protocol gives it, and would find us back.
const LEAST_CHANCE: Duration = Duration::from_millis(250);

/// The priority whose skew time a node waits for after its successor has failed. Healthy backups claim before it, and those that
/// are at priority 1 because their services failed claim after it.
pub(super) const DEFERRED_PRIORITY: i64 = 5;

/// What an instance is to do; of the members of a sync group the last of these counts for all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Duty {
    /// To serve when it is its turn.
    #[default]
    Ordinary,
    /// To leave the addresses where they are, as with `nopreempt`, until their node falls silent or leaves.
    Hold,
    /// To serve until another node does, for which it advertises the lowest priority.
    Yielding,
    /// Not to serve, whatever happens to others.
    Maintenance,
}

/// For people.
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
    /// Gives everything up for another node to take, and takes it back when nobody does. To be called of one that is to
    /// [hold](Duty::Hold).
    pub fn hand_over(&mut self, now: Instant, out: &mut Vec<Action>) {
        if matches!(self.phase, Phase::Master(_)) {
            self.send(now, WirePriority::Release, out);
            self.withdraw(out);
            self.enter_backup(now, Wait::Others, Reason::Switchover(None), out);
        }
    }

    /// The peer that currently advertises as master, unless it has sent priority 0.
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

    /// How long other nodes may take to claim a released VIP: the skew time of the lowest priority.
    pub(super) fn chance_of_others(&self) -> Duration {
        let chance = skew(Priority::clamped(1), self.settings.advert_interval).max(LEAST_CHANCE);
        if !self.is_withheld {
            chance
        } else if self.lease == Permission::Unneeded {
            // Without a margin, this node and a peer at priority 1 would claim together and both start their services.
            chance + LEAST_CHANCE
        } else {
            // A peer that finds the lease not yet returned waits its skew time again, and then needs a grant.
            chance * 2 + ASKING
        }
    }

    /// Whether it may become MASTER at all.
    pub(super) fn may_serve(&self) -> bool {
        self.conditions.may_serve()
    }

    /// Whether a master of `priority` is to be left in peace by us.
    pub(super) fn respects(&self, priority: Priority) -> bool {
        priority >= self.conditions.priority
            || self.settings.preemption == Preemption::Never
            || self.respects_everybody()
    }

    /// Whether it leaves any master in peace that it hears.
    pub(super) fn respects_everybody(&self) -> bool {
        self.conditions.duty == Duty::Hold || !self.may_serve()
    }

    /// Whether the master that it holds the addresses for wants to be relieved: it goes down to the lowest priority. One that
    /// has had that from the beginning means nothing by it.
    pub(super) fn is_offered(&self, from: IpAddr, priority: Priority) -> bool {
        let lowest = Priority::clamped(1);
        self.conditions.duty == Duty::Hold
            && priority == lowest
            && self.conditions.priority > lowest
            && self.master.is_some_and(|(master, before)| master == from && before > lowest)
    }

    /// A master that is to leave for maintenance; `before` is by what it has served.
    pub(super) fn leave_for_maintenance(
        &mut self,
        now: Instant,
        before: Circumstances,
        out: &mut Vec<Action>,
    ) {
        self.give_up(now, before, out);
        self.enter_backup(now, Wait::MasterDown, Reason::Maintenance, out);
    }

    /// A backup may become MASTER again: it waits as if it had just received an advert. `before` is its previous duty.
    pub(super) fn rejoin_election(&mut self, now: Instant, before: Duty) {
        if before == Duty::Maintenance {
            info!(instance = %self.name, "the maintenance is over");
        }
        let since = now.max(self.quiet_until);
        self.phase = Phase::Backup(Backup::waiting(since, Wait::MasterDown));
    }

    /// One in maintenance does not claim when its master falls silent, but knows then that there is none.
    pub(super) fn miss_master(&mut self, now: Instant) {
        if let Phase::Backup(backup) = self.phase
            && !self.may_serve()
            && now >= backup.since + self.wait(backup.wait)
        {
            self.master = None;
        }
    }
}
