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
    /// The deadline for the drain or the forwarding.
    pub until: Timestamp,
    /// The seconds left until the time in `until`, rounded up.
    pub seconds_left: u64,
    /// The number of connections still open on the old master. `None` before the first count, and on the new master.
    pub connections: Option<u64>,
    /// The old master, to which this node forwards established connections. `None` on the old master, and after an
    /// upgrade.
    pub predecessor: Option<IpAddr>,
}

impl Drain {
    pub(crate) fn of(status: DrainStatus, clock: WallClock) -> Self {
        let (role, until, connections, predecessor) = match status {
            DrainStatus::Draining { until, connections } => (DrainRole::Draining, until, connections, None),
            DrainStatus::Forwarding { until, predecessor } => {
                (DrainRole::Forwarding, until, None, predecessor)
            }
        };
        let until = clock.at(until);
        let left = (until.0 - chrono::Utc::now()).to_std().unwrap_or_default();
        Self { role, until, seconds_left: left.as_secs_f64().ceil() as u64, connections, predecessor }
    }
}
