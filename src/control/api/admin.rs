//! The JSON type for administrative states.

use chrono::DateTime;
use serde::{Deserialize, Serialize};
use vrrpd_proto::engine::{CommandInfo, InstanceStatus};
use vrrpd_proto::vrrp::AdminState;

use super::timestamp::Timestamp;

/// An administrative state set by an operator: maintenance, the hold after a switchover, or an unmanaged
/// service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminStatus {
    /// When the operator set the state.
    pub since: Timestamp,
    /// The user who set the state.
    pub by: String,
    /// The text given with `--reason`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// When the state expires, if it does.
    pub until: Option<Timestamp>,
    /// Whether a reboot ends the state.
    pub until_boot: bool,
}

impl From<&CommandInfo> for AdminStatus {
    fn from(CommandInfo { at, by, reason, until, until_boot }: &CommandInfo) -> Self {
        Self {
            since: time(*at),
            by: by.clone(),
            reason: reason.clone(),
            until: until.map(time),
            until_boot: *until_boot,
        }
    }
}

impl AdminStatus {
    /// Returns the instance's administrative state if it is of the given kind: maintenance or switchover
    /// hold.
    pub(crate) fn of(status: &InstanceStatus, duty: AdminState) -> Option<Box<Self>> {
        let ordered = status.ordered.as_ref().filter(|ordered| ordered.duty == duty)?;
        let mut standing = Self::from(&*ordered.remark);
        // A switchover hold always ends with a reboot.
        standing.until_boot |= duty == AdminState::Hold;
        Some(Box::new(standing))
    }
}

fn time(seconds: u64) -> Timestamp {
    let seconds = i64::try_from(seconds).unwrap_or(i64::MAX);
    Timestamp(DateTime::from_timestamp(seconds, 0).unwrap_or_default())
}
