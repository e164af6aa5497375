//! Decides which master a backup follows, and when it may take over.

use std::time::Duration;

use tracing::info;
use vrrpd_model::config::{Preemption, VrrpInstance};
use vrrpd_model::units::{Instant, Priority, Rank};

use super::advert_watch::{AdvertStatus, AdvertWatch, WatchRules};
use super::backup_timer::BackupTimer;
use super::conditions::InstanceConditions;
use super::known_master::KnownMaster;
use super::phase::LeaseStatus;
use super::predecessor::Predecessor;
use super::state::{AdminState, Peer};
use super::switchover_role::SwitchoverRole;
use super::takeover_cause::TakeoverCause;
use super::wait::{Prerequisite, Wait, WaitTimes};

/// How long before its takeover a backup with `drain_connections` asks its silent master whether that drains.
const INQUIRY_LEAD: Duration = Duration::from_millis(100);

/// An instance as a backup, at one moment. In any other state, it follows no master and is not about to take over.
#[derive(Clone, Copy)]
pub struct Backup<'a> {
    settings: &'a VrrpInstance,
    conditions: &'a InstanceConditions,
    /// `None` unless the instance is in BACKUP.
    timer: Option<&'a BackupTimer>,
    master: &'a KnownMaster,
    lease: LeaseStatus,
    is_withheld: bool,
    role: SwitchoverRole,
}

/// What a backup does with an advert whose priority is not 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Response {
    /// It accepts the sender as master for as long as that repeats the advert.
    Follow,
    /// It accepts the sender until this time, when `preempt_delay` ends.
    FollowUntil(Instant),
    Preempt,
}

impl<'a> Backup<'a> {
    /// `is_withheld` is set if services must start before the instance adds its VIPs.
    #[inline]
    pub(super) fn new(
        settings: &'a VrrpInstance,
        conditions: &'a InstanceConditions,
        timer: Option<&'a BackupTimer>,
        master: &'a KnownMaster,
        lease: LeaseStatus,
        is_withheld: bool,
        role: SwitchoverRole,
    ) -> Self {
        Self { settings, conditions, timer, master, lease, is_withheld, role }
    }

    #[inline]
    pub(super) fn waits(self) -> WaitTimes<'a> {
        let prerequisite = if self.lease != LeaseStatus::Unneeded {
            Prerequisite::Lease
        } else if self.is_withheld {
            Prerequisite::Services
        } else {
            Prerequisite::None
        };
        WaitTimes::new(self.settings, self.conditions.priority, self.master.interval(), prerequisite)
    }

    /// Returns when the next timer expires.
    #[inline]
    pub(super) fn deadline(self) -> Option<Instant> {
        let timer = self.timer?;
        if !self.conditions.may_be_master() && self.master.current().is_none() {
            None
        } else if self.waits_for_lease() {
            timer.lower_master_until()
        } else {
            Some(timer.expiry(self.waits()))
        }
    }

    pub(super) fn respond_to(self, now: Instant, sender: Peer) -> Response {
        if self.is_offered(sender) {
            return Response::Preempt;
        }
        if self.accepts_master(sender.priority) {
            return Response::Follow;
        }
        // `preempt_delay` postpones a failback, and must not prolong an outage.
        if self.settings.is_ranked && Rank::of_priority(sender.priority).is_failing() {
            return Response::Preempt;
        }
        match self.timer.and_then(|timer| timer.preemption_delayed_until(now, self.settings.preemption)) {
            Some(until) => Response::FollowUntil(until),
            None => Response::Preempt,
        }
    }

    /// Whether the instance accepts a master with `priority` instead of preempting it.
    fn accepts_master(self, priority: Priority) -> bool {
        priority >= self.conditions.priority
            || self.settings.preemption == Preemption::Never
            || self.conditions.admin_state == AdminState::Hold
            || !self.conditions.may_be_master()
    }

    /// Whether an advert shows a master that hands the VIPs back after a switchover: this node is reclaiming them, or
    /// holds while that master drops its priority to 1.
    fn is_offered(self, sender: Peer) -> bool {
        let is_handed_back =
            self.conditions.admin_state == AdminState::Hold && self.master.has_dropped_to_lowest(sender);
        sender.priority < self.conditions.priority && (self.role.is_reclaiming() || is_handed_back)
    }

    /// Returns the master that has advertised since its priority 0, if the instance is in its skew time but no longer
    /// outranks that master.
    pub(super) fn master_to_accept(self) -> Option<Peer> {
        let timer = self.timer.filter(|timer| timer.wait() == Wait::Skew)?;
        timer.live_lower_master().filter(|master| self.accepts_master(master.priority))
    }

    pub(super) fn has_timer_expired(self, now: Instant) -> bool {
        self.timer.is_some_and(|timer| timer.expiry(self.waits()) <= now)
    }

    /// Whether the master-down timer has expired, and the instance may be MASTER.
    pub fn is_due_to_claim(self, now: Instant) -> bool {
        self.conditions.may_be_master() && self.has_timer_expired(now)
    }

    /// Whether the instance would become MASTER now, but waits for its sync group or its lease.
    pub fn is_ready_to_claim(self) -> bool {
        self.conditions.may_be_master() && self.timer.is_some_and(BackupTimer::is_ready)
    }

    /// Whether only its skew time still keeps the instance from claiming the VIPs, if anything does.
    pub fn is_about_to_claim(self) -> bool {
        let Some(timer) = self.timer else { return false };
        self.conditions.may_be_master() && (timer.is_ready() || timer.wait() == Wait::Skew)
    }

    /// Whether the instance has won the election and only waits for its lease.
    #[inline]
    pub fn waits_for_lease(self) -> bool {
        self.lease.is_lacking() && self.timer.is_some_and(BackupTimer::is_ready)
    }

    /// Returns the master that the instance currently accepts.
    pub(super) fn master(self) -> Option<Peer> {
        if self.waits_for_lease() { None } else { self.master.current() }
    }

    pub fn follows_a_master(self) -> bool {
        self.timer.is_some() && self.master().is_some()
    }

    /// Returns the lower-priority master whose etcd lease the instance is waiting for. That master stops its
    /// services before it releases the lease.
    pub fn preempted_master(self) -> Option<Peer> {
        if self.waits_for_lease() { self.timer?.live_lower_master() } else { None }
    }

    /// Returns the peer that currently advertises as master, unless it has sent priority 0.
    pub fn active_master(self) -> Option<Peer> {
        if self.timer?.wait() != Wait::MasterDown {
            return None;
        }
        self.master().or_else(|| self.preempted_master())
    }

    /// Returns what the adverts so far show about the master.
    pub(super) fn adverts(self, now: Instant, rules: WatchRules<'_>) -> AdvertStatus {
        let Some(timer) = self.timer else { return AdvertStatus::Unknown };
        match timer.lower_master_until() {
            Some(until) if now < until => AdvertWatch::new(timer.lower_master(), until).at(now),
            _ => rules.watch(self.active_master(), timer.silent_since(), self.master.interval()).at(now),
        }
    }

    pub(super) fn log_lease_request(self) {
        let name = &self.settings.name;
        match self.timer.and_then(BackupTimer::live_lower_master) {
            Some(Peer { address: from, priority }) => {
                info!(instance = %name, "{from} is MASTER with the lower priority {priority}; requesting its lease");
            }
            None => info!(instance = %name, "no advert from a master; requesting the lease"),
        }
    }

    pub(super) fn takeover_cause(self, now: Instant) -> Option<TakeoverCause> {
        Some(TakeoverCause::new(now, *self.timer?, self.waits(), *self.master, self.role))
    }

    /// Returns the router from which the instance would take over now.
    pub fn predecessor(self, now: Instant) -> Option<Predecessor> {
        self.takeover_cause(now)?.predecessor()
    }

    /// Returns when the instance will take over from a predecessor that is alive, if that is within two advert intervals.
    pub fn imminent_takeover(self, now: Instant) -> Option<Instant> {
        let is_silent = matches!(self.predecessor(now)?, Predecessor::Silent { .. });
        if is_silent || !self.conditions.may_be_master() || self.is_ready_to_claim() {
            return None;
        }
        self.deadline().filter(|at| *at <= now + self.master.interval().duration() * 2)
    }

    /// Returns when the process should wake up to detect a pause: one advert interval before the instance declares the
    /// master down.
    ///
    /// A pause that lasts until the master-down timer expires makes that wake-up at least one interval late. A wake-up at
    /// the expiry itself could be late by as little as an ordinary scheduling delay.
    pub fn pause_check(self) -> Option<Instant> {
        let expiry = self.timer?.master_expiry(self.waits(), self.waits_for_lease())?;
        Some(expiry - self.master.interval().duration())
    }

    /// Returns when an instance with `drain_connections` asks its silent master whether that drains.
    #[inline]
    pub(crate) fn inquiry_deadline(self) -> Option<Instant> {
        self.settings.drain_connections?;
        let timer = self.timer?;
        if timer.wait() != Wait::MasterDown || !self.conditions.may_be_master() {
            return None;
        }
        let lead = INQUIRY_LEAD.min(self.master.interval().duration() / 2);
        Some(self.master.overdue_at()?.max(timer.expiry(self.waits()) - lead))
    }
}
