//! The result of a move of the VIPs.

use serde::{Deserialize, Serialize};

use super::common::Timestamp;
use super::states::MoveState;

/// The last move of an instance that this node has verified, after a command or an automatic switchover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastMove {
    /// Whether a client probe has had an answer from the new master.
    pub verification: MoveState,
    /// When vrrpd last examined the client probes for this move.
    pub at: Option<Timestamp>,
    /// The first lines of the command's output if the move has failed, and otherwise empty.
    pub message: String,
}
