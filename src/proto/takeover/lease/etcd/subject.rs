//! The `vrrp_takeover` block and node that an etcd query is for, and their keys in etcd.

use std::time::Duration;

/// The `vrrp_takeover` block and node that an etcd query is for.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// Name of the `vrrp_takeover` block, which is part of every etcd key.
    pub takeover: &'a str,
    /// This node's address, which is stored as the lease holder.
    pub node: &'a str,
    pub ttl: Duration,
    /// The name under which etcd records that this node may need fencing; `None` without fencing.
    pub fence_name: Option<&'a str>,
}

impl Subject<'_> {
    pub(super) fn holder_key(self) -> String {
        format!("/vrrpd/{}/holder", self.takeover)
    }

    /// Returns the etcd key prefix of preemption requests. They sort directly after the lease holder's key,
    /// so that one range request reads both.
    pub(super) fn challenge_prefix(self) -> String {
        self.holder_key() + "/"
    }

    pub(super) fn record_prefix(self) -> String {
        format!("/vrrpd/{}/mark/", self.takeover)
    }
}
