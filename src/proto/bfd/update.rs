//! The session status that the BFD process sends to the processes that track sessions.

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

/// The status of one BFD session. It is sent on every change, at startup, after a reload and to a restarted
/// process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionUpdate {
    /// The name of the session's `bfd_instance`.
    pub name: String,
    /// Whether the session counts as up. Init and AdminDown count as down, as in keepalived.
    pub up: bool,
    /// When the BFD process sent the update.
    pub sent: Instant,
}
