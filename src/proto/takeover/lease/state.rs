//! The states of a lease.

use vrrpd_model::units::Instant;

use super::LeaseId;

/// Whether this node may hold the VIP, and which of its leases etcd may know.
#[derive(Clone, Copy, Debug)]
pub(super) enum State {
    /// etcd knows no lease of this node. The node either does not need the lease or is waiting for it to become free.
    Idle,
    /// etcd may know this lease, but it does not permit the VIP. It is released, unless a query in flight confirms it.
    Unconfirmed(LeaseId),
    /// The node may hold the VIP on the strength of a grant from etcd, which is valid until `grant_expires`.
    Held { hold: Hold, grant_expires: Instant },
    /// The node holds the VIP without a valid grant, as `on_store_loss keep` and `vrrp` permit.
    HeldWithoutEtcd(Hold),
    /// The lease was not renewed in time, so the VIP is gone. Renewals continue while services stop, to keep other nodes out.
    Lapsed(LeaseId),
}

/// The permission to hold the VIP.
#[derive(Clone, Copy, Debug)]
pub(super) struct Hold {
    /// When the VIP must be removed unless the permission is extended.
    pub(super) until: Instant,
    pub(super) upkeep: Upkeep,
    /// Since when etcd has named another node as the holder, without interruption.
    pub(super) contested_since: Option<Instant>,
}

/// The query by which a node that holds the VIP gets its next grant.
#[derive(Clone, Copy, Debug)]
pub(super) enum Upkeep {
    Renew(LeaseId),
    /// The node needs a new lease. Its ID is chosen at the first attempt and reused, because that attempt may take effect late.
    Acquire(Option<LeaseId>),
}

impl State {
    /// Returns the state after etcd has granted lease `id`, which permits the VIP until `until`.
    pub(super) fn granted(id: LeaseId, until: Instant) -> Self {
        let hold = Hold { until, upkeep: Upkeep::Renew(id), contested_since: None };
        Self::Held { hold, grant_expires: until }
    }

    /// Returns the ID of this node's lease, if etcd may know one.
    pub(super) fn id(&self) -> Option<LeaseId> {
        match self {
            Self::Idle => None,
            Self::Unconfirmed(id) | Self::Lapsed(id) => Some(*id),
            Self::Held { hold, .. } | Self::HeldWithoutEtcd(hold) => match hold.upkeep {
                Upkeep::Renew(id) => Some(id),
                Upkeep::Acquire(id) => id,
            },
        }
    }

    pub(super) fn hold(&self) -> Option<&Hold> {
        match self {
            Self::Held { hold, .. } | Self::HeldWithoutEtcd(hold) => Some(hold),
            Self::Idle | Self::Unconfirmed(_) | Self::Lapsed(_) => None,
        }
    }

    pub(super) fn hold_mut(&mut self) -> Option<&mut Hold> {
        match self {
            Self::Held { hold, .. } | Self::HeldWithoutEtcd(hold) => Some(hold),
            Self::Idle | Self::Unconfirmed(_) | Self::Lapsed(_) => None,
        }
    }

    /// Ends the permission to hold the VIP. A lease that etcd may know remains to be released.
    pub(super) fn give_up(&mut self) {
        *self = self.id().map_or(Self::Idle, Self::Unconfirmed);
    }
}
