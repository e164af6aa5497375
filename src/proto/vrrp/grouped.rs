//! What an instance does because its sync group does: claim with the others, step down with them, wait for them.

use tracing::debug;
use vrrpd_model::units::{Instant, WirePriority};

use super::instance::Instance;
use super::phase::{Backup, Phase, Wait};
use super::{Action, Reason};

/// How a member of a sync group leaves MASTER after another member has left it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepDown {
    /// A higher-priority router is MASTER already, so no priority 0 advert is sent.
    Silent,
    /// The group resigns: each member sends priority 0, and becomes MASTER again after its skew time unless a
    /// peer does.
    Resign,
}

impl Instance {
    /// Sets whether the instance is in a sync group, which then decides when it may become MASTER.
    pub fn set_grouped(&mut self, grouped: bool) {
        self.grouped = grouped;
    }

    /// Whether the instance is a backup whose master-down timer has expired.
    pub fn is_due_to_claim(&self, now: Instant) -> bool {
        self.may_serve()
            && matches!(self.phase, Phase::Backup(backup) if now >= backup.since + self.wait(backup.wait))
    }

    /// Whether the instance would become MASTER now, but waits for its sync group or its lease.
    pub fn is_ready_to_claim(&self) -> bool {
        self.may_serve() && matches!(self.phase, Phase::Backup(Backup { wishes: true, .. }))
    }

    /// Whether the instance is a backup that accepts a current master.
    pub fn follows_a_master(&self) -> bool {
        matches!(self.phase, Phase::Backup(_)) && self.master().is_some()
    }

    /// Restarts the expired master-down timer, because other members of the sync group still have a master.
    pub fn wait_for_group(&mut self, now: Instant) {
        self.miss_loser(now);
        if let Phase::Backup(backup) = &mut self.phase {
            debug!(instance = %self.name, "Receive advertisement timeout; waiting for the sync group");
            (backup.since, backup.wait, backup.wishes) = (now, Wait::MasterDown, true);
            self.master = None;
        }
    }

    /// Becomes MASTER, unless the instance is not in BACKUP, may not be MASTER, or lacks its lease.
    pub fn claim(&mut self, now: Instant, out: &mut Vec<Action>) {
        if self.may_serve() && !self.lacks_lease() && matches!(self.phase, Phase::Backup(_)) {
            debug!(instance = %self.name, "Receive advertisement timeout");
            self.become_master(now, out);
        }
    }

    /// Leaves MASTER because another member of its sync group has left it.
    pub fn step_down(&mut self, now: Instant, how: StepDown, out: &mut Vec<Action>) {
        if !matches!(self.phase, Phase::Master(_)) {
            return;
        }
        match how {
            StepDown::Resign => self.resign(now, Reason::Group, out),
            StepDown::Silent => {
                self.withdraw(out);
                self.enter_backup(now, Wait::MasterDown, Reason::Group, out);
            }
        }
    }

    /// Announces the VIPs after this instance or another member of its sync group received a lower-priority
    /// advert.
    //=> announce_after_lower_priority
    pub fn announce_over_loser(&mut self, now: Instant, out: &mut Vec<Action>) {
        let schedule = self.settings.announce;
        let rounds = match &mut self.phase {
            Phase::Master(master) if !master.listening => {
                master.bursts.after_lower(now, &schedule);
                master.bursts.defence.provoked(now, schedule.lower_prio_repeat)
            }
            Phase::Init | Phase::Fault | Phase::Backup(_) | Phase::Master(_) => return,
        };
        self.announce(rounds, out);
    }

    /// Sends priority 0, releases the VIPs, and becomes MASTER again after the skew time unless a peer does.
    pub(super) fn resign(&mut self, now: Instant, why: Reason, out: &mut Vec<Action>) {
        self.send(now, WirePriority::Release, out);
        self.withdraw(out);
        self.enter_backup(now, Wait::Skew, why, out);
    }
}
