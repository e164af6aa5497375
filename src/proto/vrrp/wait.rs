//! The timeouts after which a backup becomes MASTER.

use std::time::Duration;

use vrrpd_model::config::VrrpInstance;
use vrrpd_model::units::{AdvertInterval, Priority, master_down, skew};

/// Minimum time that this node waits after releasing its VIPs before it takes them back. With short advert intervals,
/// the protocol's own delay is too short for a busy peer to take over.
const MIN_SUCCESSOR_WAIT: Duration = Duration::from_millis(250);

/// Replaces [`MIN_SUCCESSOR_WAIT`] under an etcd lease. After its skew time, a peer may need 2 s to skip a hung etcd
/// member, or to take over without etcd (`on_store_loss vrrp`).
const MIN_LEASED_SUCCESSOR_WAIT: Duration = Duration::from_secs(3);

/// The priority from which a node computes its skew time when the peer that it switched over to has failed. Healthy
/// backups then take over before this node, and backups with failed services (priority 1) after it.
const DEFERRED_PRIORITY: i64 = 5;

/// Extra time that a peer gets to acquire the etcd lease after it has won the VRRP election.
const LEASE_ACQUIRE_TIME: Duration = Duration::from_secs(1);

/// The kind of timeout after which a backup becomes MASTER. Its duration is not stored, but computed from the current
/// priority and advert interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    /// Active_Down_Interval (RFC 9568 §6.1).
    MasterDown,
    /// Wait for Skew_Time, because the master sent priority 0 or this instance resigned.
    Skew,
    /// After releasing the VIPs for a peer, wait as long as the lowest-priority peer may need to become MASTER.
    Successor,
    /// After a switchover whose new master has failed, wait until the other backups have had time to become MASTER.
    /// Only those with the lowest priorities wait longer.
    Deferred,
    /// After releasing the VIPs for a preempting peer that does not advertise yet, wait for it to take over. It may have
    /// missed the priority 0 advert, so this covers its master-down interval and its etcd request.
    Challenger,
    /// Wait one advert interval. Applies to an address owner (priority 255) whose start as MASTER is delayed by
    /// `vrrp_startup_delay` or by its sync group.
    OwnInterval,
}

/// What a peer must do after its skew time, before it has taken over.
#[derive(Clone, Copy, Debug)]
pub(super) enum Prerequisite {
    None,
    Services,
    Lease,
}

/// The length of each [`Wait`] for one instance at one moment.
#[derive(Clone, Copy, Debug)]
pub(super) struct WaitTimes<'a> {
    settings: &'a VrrpInstance,
    priority: Priority,
    master_interval: AdvertInterval,
    prerequisite: Prerequisite,
}

impl<'a> WaitTimes<'a> {
    pub(super) fn new(
        settings: &'a VrrpInstance,
        priority: Priority,
        master_interval: AdvertInterval,
        prerequisite: Prerequisite,
    ) -> Self {
        Self { settings, priority, master_interval, prerequisite }
    }

    #[inline]
    pub(super) fn of(self, wait: Wait) -> Duration {
        let (priority, interval) = (self.priority, self.master_interval);
        match wait {
            Wait::MasterDown => self.master_down(interval),
            Wait::Skew => skew(priority, interval),
            Wait::Successor => self.successor_wait(),
            Wait::Deferred => skew(priority.min(Priority::clamped(DEFERRED_PRIORITY)), interval),
            Wait::Challenger => self.master_down(interval) + LEASE_ACQUIRE_TIME,
            Wait::OwnInterval => self.settings.advert_interval.duration(),
        }
    }

    /// Returns the master down interval for a master that advertises every `interval`.
    pub(super) fn master_down(self, interval: AdvertInterval) -> Duration {
        master_down(self.priority, interval, self.settings.down_timer_adverts)
    }

    pub(super) fn master_interval(self) -> Duration {
        self.master_interval.duration()
    }

    /// Returns the skew time of the lowest priority, with the time for the peer's prerequisite.
    fn successor_wait(self) -> Duration {
        let time = skew(Priority::clamped(1), self.settings.advert_interval).max(MIN_SUCCESSOR_WAIT);
        match self.prerequisite {
            // A peer that finds the lease still held waits its skew time again, and must then acquire the lease.
            Prerequisite::Lease => (time * 2 + LEASE_ACQUIRE_TIME).max(MIN_LEASED_SUCCESSOR_WAIT),
            // Without a margin, this node and a peer at priority 1 would become MASTER together and both start their
            // services.
            Prerequisite::Services => time + MIN_SUCCESSOR_WAIT,
            Prerequisite::None => time,
        }
    }
}
