//! The VRRP election of one virtual router (RFC 9568 §6, RFC 3768 §6).
//!
//! An [`Instance`] takes packets, timer expiries and its external conditions, and returns [`Action`]s in the
//! order to perform them. It does no I/O, and knows nothing of other instances: the engine decides when a
//! sync group may become MASTER.

mod accept_mode;
mod action;
mod announce;
mod authenticity;
mod circumstances;
mod claimed;
mod conflict;
mod counters;
mod defence;
mod duty;
mod grouped;
mod hear;
mod holding;
mod instance;
mod last_heard;
mod leased;
mod phase;
mod reason;
mod rejected;
mod remarks;
mod replay_marks;
mod routing;
mod say;
mod stalled;
mod successor;
mod trouble;
mod withheld;

use std::fmt;

pub use action::{Action, Announcement, InterfaceAddress, Notice, NoticeKind, Subject, Transmission};
pub use authenticity::Memory;
pub use circumstances::{Circumstances, Fault, Path, WayOut};
pub use conflict::{Conflict, Difference};
pub use counters::Counters;
pub use duty::Duty;
pub use grouped::StepDown;
pub use holding::HeldResources;
pub use instance::Instance;
pub use reason::Reason;
pub use rejected::{Mistake, Rejection};
pub use routing::{InterfaceRoute, Routing};
use serde::{Deserialize, Serialize};
pub use successor::Past;
pub use trouble::Trouble;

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
