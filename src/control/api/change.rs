//! The JSON type for state changes.

use serde::{Deserialize, Serialize};

use super::timestamp::Timestamp;

/// A state change of an instance, a real server or a virtual server's quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// Time of the change.
    pub at: Timestamp,
    /// Name of the instance or virtual server.
    pub name: String,
    /// The real server whose state changed, or `None` for a change of an instance or a quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub real_server: Option<String>,
    /// The previous state, or `None` for the first known change.
    pub from: Option<String>,
    /// The new state.
    pub to: String,
    /// The machine-readable code for the cause of the change.
    pub reason: String,
    /// Details of the reason, for the operator.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
}
