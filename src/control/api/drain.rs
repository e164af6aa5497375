//! The progress of `drain_connections` in an instance's status.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use vrrpd_proto::drain::DrainStatus;

use super::common::{Timestamp, WallClock};
use super::states::DrainRole;

/// What an instance does for the TCP connections that began before the last move of its VIPs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drain {
    /// `draining` on the old master, which finishes its connections. `forwarding` on the new master, which forwards
    /// their packets.
    pub role: DrainRole,
    /// Whether `until` is a deadline. If not, it is the end of a lease that the daemon renews.
    #[serde(default = "has_limit_in_earlier_versions")]
    pub has_limit: bool,
    /// When the drain or the forwarding ends.
    pub until: Timestamp,
    /// The seconds left until the time in `until`, rounded up.
    pub seconds_left: u64,
    /// The number of connections still open on the old master. `None` before the first count, and on the new master.
    pub connections: Option<u64>,
    /// Whether the old master has yet to learn that the new one forwards.
    #[serde(default)]
    pub awaits_forwarding: bool,
    /// The old master, to which this node forwards established connections. `None` on the old master, and after an
    /// upgrade.
    pub predecessor: Option<IpAddr>,
}

impl Drain {
    pub(crate) fn of(status: DrainStatus, clock: WallClock) -> Self {
        match status {
            DrainStatus::Draining { until, has_limit, connections, is_confirmed } => Self {
                connections,
                awaits_forwarding: !is_confirmed,
                ..Self::new(DrainRole::Draining, clock.at(until), has_limit)
            },
            DrainStatus::Forwarding { until, has_limit, predecessor } => {
                Self { predecessor, ..Self::new(DrainRole::Forwarding, clock.at(until), has_limit) }
            }
        }
    }

    fn new(role: DrainRole, until: Timestamp, has_limit: bool) -> Self {
        let left = (until.0 - chrono::Utc::now()).to_std().unwrap_or_default();
        let seconds_left = left.as_secs_f64().ceil() as u64;
        Self {
            role,
            has_limit,
            until,
            seconds_left,
            connections: None,
            awaits_forwarding: false,
            predecessor: None,
        }
    }
}

/// In 2.0.0, which another node may run, every drain has a time limit.
fn has_limit_in_earlier_versions() -> bool {
    true
}
