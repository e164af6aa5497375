//! The states of an instance, each with the data and timers that exist only in that state.

use super::advert_timer::AdvertTimer;
use super::advert_watch::AdvertWatch;
use super::backup_timer::BackupTimer;
use super::handover::Handover;
use super::state::State;

/// The VRRP state of an instance, with the timers that exist only in that state. A timer of another state
/// therefore cannot fire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Init,
    Fault(AdvertWatch),
    Backup(BackupTimer),
    Master(AdvertTimer),
    /// With `fast_handover`: still MASTER, but silent until the successor has the VIPs.
    Leaving(Handover),
}

impl Phase {
    pub(super) fn state(&self) -> State {
        match self {
            Self::Init => State::Init,
            Self::Fault(_) => State::Fault,
            Self::Backup(_) => State::Backup,
            Self::Master(_) | Self::Leaving(_) => State::Master,
        }
    }

    #[inline]
    pub(super) fn backup_timer(&self) -> Option<&BackupTimer> {
        if let Self::Backup(timer) = self { Some(timer) } else { None }
    }

    #[inline]
    pub(super) fn backup_timer_mut(&mut self) -> Option<&mut BackupTimer> {
        if let Self::Backup(timer) = self { Some(timer) } else { None }
    }

    #[inline]
    pub(super) fn advert_timer(&self) -> Option<&AdvertTimer> {
        if let Self::Master(timer) = self { Some(timer) } else { None }
    }
}

/// The state of an instance's etcd lease.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LeaseStatus {
    /// The instance has no lease configured.
    #[default]
    Unneeded,
    Lacking,
    /// The instance holds the etcd lease. `is_doubted` is set after an advert from another master, until etcd
    /// confirms the lease.
    Valid {
        is_doubted: bool,
        /// Whether the instance may be MASTER without a lease, as `on_store_loss` allows while etcd is unreachable.
        is_without_etcd: bool,
    },
}

impl LeaseStatus {
    /// Whether the instance needs a lease and does not have it.
    pub fn is_lacking(self) -> bool {
        self == Self::Lacking
    }

    /// Whether another master has advertised since the lease was last verified in etcd.
    pub fn is_doubted(self) -> bool {
        matches!(self, Self::Valid { is_doubted: true, .. })
    }

    /// Sets whether the lease is valid. A doubt about a valid lease remains.
    pub fn set(&mut self, is_valid: bool, is_without_etcd: bool) {
        let is_doubted = self.is_doubted();
        *self = if is_valid { Self::Valid { is_doubted, is_without_etcd } } else { Self::Lacking };
    }

    /// Sets whether the etcd lease must be verified. A master verifies its lease when it receives an advert from
    /// another master, because only one of the two can have a valid lease.
    pub fn set_doubted(&mut self, doubted: bool) {
        if let Self::Valid { is_doubted, .. } = self {
            *is_doubted = doubted;
        }
    }
}
