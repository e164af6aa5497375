//! Timeouts for etcd, which scale with the TTL: a longer lease tolerates a slower cluster.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Timeout for one etcd query at the default lease TTL and below: three endpoints at 500 ms each.
const MIN_TOTAL: Duration = Duration::from_millis(1_500);

/// The timeouts for one [etcd query](super::Query), which consists of several HTTP requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeouts {
    total: Duration,
}

impl Timeouts {
    /// Returns the etcd query timeouts for a lease with this TTL.
    pub fn for_ttl(ttl: Duration) -> Self {
        Self { total: (ttl / 4).max(MIN_TOTAL) }
    }

    /// Shortens the etcd query timeouts so that a second attempt fits into `remaining`, the time until the
    /// VIP must be released.
    #[must_use]
    pub fn within(self, remaining: Duration) -> Self {
        Self { total: self.total.min(remaining / 2).max(MIN_TOTAL) }
    }

    /// Timeout for a whole etcd query, including logins and all endpoints.
    pub fn total(self) -> Duration {
        self.total
    }

    /// Timeout for one etcd endpoint to answer a read or a keepalive.
    pub fn read(self) -> Duration {
        self.total / 3
    }

    /// Timeout for one etcd endpoint to answer a write. Acquiring the lease takes two writes.
    pub fn write(self) -> Duration {
        self.total / 2
    }

    /// Time after which the etcd client process counts as hung. It is shorter than [`Self::response`], so that the retry
    /// goes to a new process.
    pub fn hang(self) -> Duration {
        self.total + Duration::from_millis(400)
    }

    /// Time after which an etcd query without a response counts as failed.
    pub fn response(self) -> Duration {
        self.total + Duration::from_millis(500)
    }

    /// Returns by how much this etcd query timeout exceeds the timeout for the default lease TTL.
    pub fn extension(self) -> Duration {
        self.total.saturating_sub(MIN_TOTAL)
    }
}
