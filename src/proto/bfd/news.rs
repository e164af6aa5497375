//! What the processes that track sessions are told of one.

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

/// How one session is. Every session is told at the start, after a reload and to a new process, and whenever it changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct News {
    /// The name of its `bfd_instance`.
    pub name: String,
    /// It is in state Up. Init and AdminDown count as down, as for keepalived.
    pub up: bool,
    /// When this was sent.
    pub sent: Instant,
}
