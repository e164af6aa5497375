//! The result of a move of the VIPs.

use serde::{Deserialize, Serialize};

use super::common::Timestamp;
use super::states::MoveState;

/// The last move of an instance that this node has verified, after a command or an automatic switchover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastMove {
    /// The result so far.
    pub verification: MoveState,
    /// When the last observation for that result was made.
    pub at: Option<Timestamp>,
    /// The first lines of the command's output, if the move has failed. Otherwise it is empty.
    pub message: String,
}
