//! The states of this node's etcd lease.

use vrrpd_model::units::Instant;

use super::LeaseId;

/// Whether this node may hold the VIP, and which lease it may have in etcd.
#[derive(Clone, Copy, Debug)]
pub(super) enum State {
    /// This node has no lease in etcd. It either does not need the lease or is waiting for it to become free.
    Idle,
    /// This lease may exist in etcd, but does not entitle the node to the VIP. It is released unless the
    /// reply to a pending query confirms it.
    Unconfirmed(LeaseId),
    /// The node may hold the VIP because etcd has granted the lease, which is valid until `grant_expires`.
    Held { hold: Hold, grant_expires: Instant },
    /// The node holds the VIP without a valid etcd lease, as `on_store_loss keep` and `vrrp` permit.
    HeldWithoutEtcd(Hold),
    /// The etcd lease was not renewed in time, so the node has given up the VIP. It keeps renewing while its services
    /// stop, so that no other node starts them.
    Lapsed(LeaseId),
}

/// The state of a node that may hold the VIP: until when, and with which etcd query it extends that time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Hold {
    /// When the VIP must be removed, unless the lease is renewed or `on_store_loss` extends the time.
    pub(super) until: Instant,
    pub(super) extension: Extension,
    /// Since when etcd has continuously reported another node as the lease holder.
    pub(super) contested_since: Option<Instant>,
}

/// The etcd query with which a node keeps its VIP: a renewal of its lease, or the acquisition of a new lease.
#[derive(Clone, Copy, Debug)]
pub(super) enum Extension {
    Renew(LeaseId),
    /// The node needs a new etcd lease. The lease ID is chosen at the first attempt and then reused, because
    /// that attempt may take effect late.
    Acquire(Option<LeaseId>),
}

impl State {
    /// Returns the state after etcd has granted lease `id`, with which the node may hold the VIP until
    /// `until`.
    pub(super) fn granted(id: LeaseId, until: Instant) -> Self {
        let hold = Hold { until, extension: Extension::Renew(id), contested_since: None };
        Self::Held { hold, grant_expires: until }
    }

    /// Returns the ID of this node's lease, if one may exist in etcd.
    pub(super) fn id(&self) -> Option<LeaseId> {
        match self {
            Self::Idle => None,
            Self::Unconfirmed(id) | Self::Lapsed(id) => Some(*id),
            Self::Held { hold, .. } | Self::HeldWithoutEtcd(hold) => match hold.extension {
                Extension::Renew(id) => Some(id),
                Extension::Acquire(id) => id,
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

    /// Records that the node may no longer hold the VIP. Any lease that it has in etcd must still be
    /// released.
    pub(super) fn give_up(&mut self) {
        *self = self.id().map_or(Self::Idle, Self::Unconfirmed);
    }
}
