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

/// A master that keeps advertising against the lease holder for this long does not use etcd, so the ordinary
/// election decides.
//=> LEASELESS_MASTER_TIMEOUT
const NO_LEASE: Duration = Duration::from_secs(10);

/// The time that a peer may need to acquire the lease, in addition to the time for the election.
//=> LEASE_ACQUIRE_TIME
pub(super) const ASKING: Duration = Duration::from_secs(1);

/// The state of an instance's etcd lease.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
//=> LeaseStatus
pub(super) enum Permission {
    /// The instance has no lease configured.
    #[default]
    Unneeded,
    Lacking,
    /// The instance has the lease. `is_doubted` is set after an advert from another master, which may have it
    /// too.
    Valid {
        is_doubted: bool,
        /// etcd is unreachable, and `on_store_loss` lets the election decide.
        is_alone: bool,
    },
}

impl Instance {
    /// Sets whether the instance's lease is valid. A master without one must then
    /// [leave](Self::leave_for_want_of_a_lease).
    //=> set_lease_valid
    pub fn permit(&mut self, is_permitted: bool) {
        self.lease = match self.lease {
            Permission::Valid { .. } if is_permitted => return,
            _ if is_permitted => Permission::Valid { is_doubted: false, is_alone: false },
            _ => Permission::Lacking,
        };
    }

    /// Sets whether the instance runs without etcd, as `on_store_loss` permits.
    //=> set_store_lost
    pub fn go_without_the_store(&mut self, is_lost: bool) {
        if let Permission::Valid { is_alone, .. } = &mut self.lease {
            *is_alone = is_lost;
        }
    }

    /// Lets the instance become MASTER without a lease.
    //=> clear_lease
    pub fn need_no_lease(&mut self) {
        self.lease = Permission::Unneeded;
    }

    /// Whether the instance needs a lease and does not have it.
    pub fn lacks_lease(&self) -> bool {
        self.lease == Permission::Lacking
    }

    /// Whether the instance has won the election and only waits for its lease.
    pub fn waits_for_lease(&self) -> bool {
        self.lacks_lease() && matches!(self.phase, Phase::Backup(Backup { wishes: true, .. }))
    }

    /// Records that the master-down timer has expired, so that the lease is requested until a master
    /// advertises.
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

    /// Returns the lower-priority master whose lease this instance is waiting for. That master stops its
    /// services first.
    //=> preempted_master
    pub fn replaces(&self) -> Option<(IpAddr, Priority)> {
        match self.phase {
            Phase::Backup(Backup { loser, loser_ends: Some(_), .. }) if self.waits_for_lease() => loser,
            _ => None,
        }
    }

    /// Forgets a lower-priority master that has timed out. The lease is then requested as after any failed
    /// master.
    //=> expire_lower_master
    pub(super) fn miss_loser(&mut self, now: Instant) {
        if let Phase::Backup(backup) = &mut self.phase {
            backup.loser_ends.take_if(|ends| *ends <= now);
        }
    }

    /// Releases the VIPs for the higher-priority node that requested the lease, and takes them back if it
    /// does not take over.
    //=> yield_lease_to
    pub fn leave_to(&mut self, now: Instant, challenger: (IpAddr, Priority), out: &mut Vec<Action>) {
        if matches!(self.phase, Phase::Master(_)) {
            self.send(now, WirePriority::Release, out);
            self.withdraw(out);
            self.enter_backup(now, Wait::Asker, Reason::BetterMaster(challenger.0, challenger.1), out);
        }
    }

    /// Whether another master has advertised since [`Self::clear_lease_doubt`], so that the lease must be
    /// verified in etcd.
    pub fn take_doubt(&mut self) -> bool {
        match &mut self.lease {
            Permission::Valid { is_doubted, .. } => std::mem::take(is_doubted),
            Permission::Unneeded | Permission::Lacking => false,
        }
    }

    /// Records an advert from another master. One of the two has no valid lease.
    pub(super) fn doubt_lease(&mut self) {
        if let Permission::Valid { is_doubted, .. } = &mut self.lease {
            *is_doubted = true;
        }
    }

    /// Returns whether a lease holder stays MASTER despite a higher-priority advert. The sender may have been
    /// paused, and may not have checked its lease yet.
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

    /// Leaves MASTER and removes the VIPs at once, because the lease has ended. The new lease holder will
    /// advertise shortly.
    //=> leave_without_lease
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
