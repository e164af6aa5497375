//! Clusters for `fast_handover`, which record for how long each VIP is on no node or on two.

pub(crate) mod cluster;
pub(crate) mod random;
pub(crate) mod record;
