//! The result of a move of the VIPs.

use serde::{Deserialize, Serialize};

use super::common::Timestamp;
use super::states::MoveState;

/// The last move of an instance that this node has verified, after a command or an automatic switchover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastMove {
    /// What the client probes have shown about the move so far.
    pub verification: MoveState,
    /// When the last observation for `verification` was made.
    pub at: Option<Timestamp>,
    /// The first lines of the command's output if the move has failed, and otherwise empty.
    pub message: String,
}
