//! The identity and the public state of a VRRP instance.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Identifies an instance or a sync group. An ID is not reused after a reload has removed its instance or
/// group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InstanceId(pub u32);

/// The state of a VRRP instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum State {
    /// The instance has not joined the election, for example because a tracked script has no result yet.
    Init,
    /// The instance monitors the master, or waits for one.
    Backup,
    /// The instance sends adverts and holds the VIPs.
    Master,
    /// An interface or a tracked object has failed, so the instance cannot be MASTER.
    Fault,
}

/// Formats the state as keepalived does.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Init => "INIT",
            Self::Backup => "BACKUP",
            Self::Master => "MASTER",
            Self::Fault => "FAULT",
        })
    }
}
