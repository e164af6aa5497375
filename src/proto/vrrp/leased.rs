//! A router whose addresses are here only while a store permits it: without a lease it says nothing, and waits as a backup;
//! with one it gives way to the store alone.

use std::net::IpAddr;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_model::units::{Instant, Priority, WirePriority};

use super::conflict::Conflict;
use super::instance::Instance;
use super::phase::{Backup, Phase, Wait};
use super::remarks::Remark;
use super::{Action, Duty, Reason};

/// Who goes on to advertise for so long asks no store: the election decides, as among nodes without leases.
const NO_LEASE: Duration = Duration::from_secs(10);

/// How long a better node may take to have its lease, beyond the time that the election gives it.
pub(super) const ASKING: Duration = Duration::from_secs(1);

/// What a store says of a router.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Permission {
    /// None is asked.
    #[default]
    Unneeded,
    Lacking,
    /// It has the lease. Somebody else may have been heard who seems to have it.
    Valid {
        is_doubted: bool,
        /// The store does not answer, and the election decides.
        is_alone: bool,
    },
}

impl Instance {
    /// From now on it may be MASTER, or may not. One that is must [leave](Self::leave_for_want_of_a_lease) then.
    pub fn permit(&mut self, is_permitted: bool) {
        self.lease = match self.lease {
            Permission::Valid { .. } if is_permitted => return,
            _ if is_permitted => Permission::Valid { is_doubted: false, is_alone: false },
            _ => Permission::Lacking,
        };
    }

    /// From now on it serves without the word of the store, or with it.
    pub fn go_without_the_store(&mut self, does: bool) {
        if let Permission::Valid { is_alone, .. } = &mut self.lease {
            *is_alone = does;
        }
    }

    /// It is like any other.
    pub fn need_no_lease(&mut self) {
        self.lease = Permission::Unneeded;
    }

    /// Whether it may not be MASTER.
    pub fn lacks_lease(&self) -> bool {
        self.lease == Permission::Lacking
    }

    /// Whether it would be MASTER with a lease.
    pub fn waits_for_lease(&self) -> bool {
        self.lacks_lease() && matches!(self.phase, Phase::Backup(Backup { wishes: true, .. }))
    }

    /// Its turn has come, which holds until it hears a master.
    pub fn wait_for_lease(&mut self, now: Instant) {
        self.miss_loser(now);
        if let Phase::Backup(backup) = &mut self.phase {
            match backup.loser.filter(|_| backup.loser_ends.is_some()) {
                Some((from, priority)) => {
                    info!(instance = %self.name, "{from} serves with the lower priority {priority}; asking for its lease");
                }
                None => info!(instance = %self.name, "no master is heard; asking for the lease"),
            }
            backup.wishes = true;
        }
    }

    /// The worse master that it hears and would replace, if it waits for that: it is to leave first, in order.
    pub fn replaces(&self) -> Option<(IpAddr, Priority)> {
        match self.phase {
            Phase::Backup(Backup { loser, loser_ends: Some(_), .. }) if self.waits_for_lease() => loser,
            _ => None,
        }
    }

    /// The worse master may have fallen silent. Then the lease is asked for as after any other.
    pub(super) fn miss_loser(&mut self, now: Instant) {
        if let Phase::Backup(backup) = &mut self.phase {
            backup.loser_ends.take_if(|ends| *ends <= now);
        }
    }

    /// Gives everything up for a better node that has asked for the lease, and takes it back when that one does not come.
    pub fn leave_to(&mut self, now: Instant, asker: (IpAddr, Priority), out: &mut Vec<Action>) {
        if matches!(self.phase, Phase::Master(_)) {
            self.send(now, WirePriority::Release, out);
            self.withdraw(out);
            self.enter_backup(now, Wait::Asker, Reason::BetterMaster(asker.0, asker.1), out);
        }
    }

    /// Whether another master was heard since the last call, so that the store is to say who is the right one.
    pub fn take_doubt(&mut self) -> bool {
        match &mut self.lease {
            Permission::Valid { is_doubted, .. } => std::mem::take(is_doubted),
            Permission::Unneeded | Permission::Lacking => false,
        }
    }

    /// Another master speaks, and one of the two has no lease.
    pub(super) fn doubt_lease(&mut self) {
        if let Permission::Valid { is_doubted, .. } = &mut self.lease {
            *is_doubted = true;
        }
    }

    /// A master hears a better one. Answers whether it stays all the same: that may be a machine that stood still and has yet
    /// to ask the store.
    pub(super) fn stays_by_lease(
        &mut self,
        now: Instant,
        from: IpAddr,
        priority: Priority,
        out: &mut Vec<Action>,
    ) -> bool {
        if !matches!(self.lease, Permission::Valid { is_alone: false, .. })
            || self.conditions.duty == Duty::Yielding
        {
            return false;
        }
        self.disagrees(now, Conflict::SecondMaster(from, priority), out);
        let is_old =
            |(since, what)| matches!(what, Conflict::SecondMaster(..)) && now.since(since) >= NO_LEASE;
        if self.conflicts().any(is_old) {
            warn!(instance = %self.name, "{from} goes on to advertise without a lease");
            return false;
        }
        if self.remarks.is_new(now, Remark::Rival) {
            info!(instance = %self.name, "{from} advertises with priority {priority}, and we have the lease");
        }
        true
    }

    /// The lease is over: the addresses go at once. Whoever is master by now is heard before long, and has the lease.
    pub fn leave_for_want_of_a_lease(&mut self, now: Instant, out: &mut Vec<Action>) {
        if !matches!(self.phase, Phase::Master(_)) {
            return;
        }
        if !self.keeps_silent(now) {
            self.send(now, WirePriority::Release, out);
        }
        self.withdraw(out);
        self.enter_backup(now, Wait::Skew, Reason::Lease, out);
    }
}
