//! The takeover and node that a query concerns, and their keys in etcd.

use std::time::Duration;

/// The takeover and node that an etcd query concerns.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// Takeover name, which is part of every key.
    pub takeover: &'a str,
    /// This node's address, which is stored as the lease holder.
    pub node: &'a str,
    pub ttl: Duration,
    /// The name in this node's fencing record, if the takeover has fencing.
    pub fence_name: Option<&'a str>,
}

impl Subject<'_> {
    pub(super) fn holder_key(self) -> String {
        format!("/vrrpd/{}/holder", self.takeover)
    }

    /// Challenges sort directly after the holder key, so that one range request reads both.
    pub(super) fn challenge_prefix(self) -> String {
        self.holder_key() + "/"
    }

    pub(super) fn record_prefix(self) -> String {
        format!("/vrrpd/{}/mark/", self.takeover)
    }
}
