//! Lease, fencing and service failures that need an operator's attention although the VRRP instance is
//! healthy (`notify_alert`).

use std::fmt;

use serde::{Deserialize, Serialize};

/// A kind of failure in a `vrrp_takeover` block that raises an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TakeoverAlert {
    /// etcd does not respond, or rejects requests for the lease.
    Etcd,
    /// Another node holds the etcd lease, but its adverts do not reach this node. It may belong to another cluster.
    Path,
    /// Another node is MASTER without an etcd lease: no node holds it.
    Unguarded,
    /// A node that may still run the services cannot be fenced, or this node's own fence agent fails its
    /// test.
    Fence,
    /// A service could not be stopped on this node.
    Unclean,
}

impl TakeoverAlert {
    pub const ALL: [Self; 5] = [Self::Etcd, Self::Path, Self::Unguarded, Self::Fence, Self::Unclean];

    /// Returns the code used in JSON output and notify scripts.
    pub fn code(self) -> &'static str {
        match self {
            Self::Etcd => "store",
            Self::Path => "path",
            Self::Unguarded => "unguarded",
            Self::Fence => "fence",
            Self::Unclean => "unclean",
        }
    }
}

impl fmt::Display for TakeoverAlert {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Etcd => "etcd is unreachable or rejects the lease",
            Self::Path => {
                "another node holds the lease, but its adverts do not reach this node; either they are lost, or that node \
                 belongs to another cluster with the same `vrrp_takeover` name"
            }
            Self::Unguarded => "another node is MASTER without the lease",
            Self::Fence => "a node cannot be fenced",
            Self::Unclean => "a service failed to stop on this node",
        })
    }
}
