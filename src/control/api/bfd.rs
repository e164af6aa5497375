//! Why BFD sessions are not up, as `vrrpd why` shows it for the instances and real servers that track them.

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

use super::timestamp::Timestamp;

/// A problem that keeps a BFD session from coming up. Its time is an [`Instant`] when the BFD process reports
/// it, and a [`Timestamp`] in JSON output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BfdProblem<Time = Instant> {
    /// The name of the `bfd_instance`.
    pub session: String,
    /// The reason code, such as `ttl` or `authentication`.
    pub reason: String,
    /// What is wrong, and what to do about it.
    pub detail: String,
    /// When the last packet was dropped, or when the interface problem was found.
    pub at: Time,
}

impl BfdProblem {
    pub(crate) fn with_timestamp(&self, at: Timestamp) -> BfdProblem<Timestamp> {
        let Self { session, reason, detail, .. } = self.clone();
        BfdProblem { session, reason, detail, at }
    }
}
