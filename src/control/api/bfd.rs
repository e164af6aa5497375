//! The JSON form of a BFD session.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_proto::bfd::SessionStatus;

use super::common::{Timestamp, WallClock};
use super::states::BfdState;

/// The status of a `bfd_instance`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BfdSession {
    /// Name of the `bfd_instance` block.
    pub name: String,
    /// The neighbor's address.
    pub neighbor: IpAddr,
    /// The state of the session.
    pub state: BfdState,
    /// Whether the instances and real servers that track the session treat it as up.
    pub up: bool,
    /// When `up` last changed.
    pub since: Timestamp,
    /// Why the session is not in state `up`, such as the reason for the last dropped packet.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
}

impl BfdSession {
    pub(crate) fn of(status: &SessionStatus, clock: WallClock) -> Self {
        Self {
            name: status.name.clone(),
            neighbor: status.neighbor,
            state: status.state.into(),
            up: status.is_up,
            since: clock.at(status.since),
            detail: status.reason().unwrap_or_default().to_owned(),
        }
    }
}
