//! The election of one virtual router (RFC 9568 §6, RFC 3768 §6).
//!
//! In: packets, deadlines and circumstances of one instance, each with the time it happened. Out: [`Action`]s, in the
//! order to do them.
//! Never here: sockets, clocks, the kernel's addresses, when a sync group lets an instance claim (see `engine`).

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

/// The states that people and hooks know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum State {
    /// Not decided yet: tracked scripts have not had their first result.
    Init,
    /// Another router serves, or nobody does yet.
    Backup,
    /// This router serves the addresses.
    Master,
    /// Something that the instance needs is missing.
    Fault,
}

/// keepalived's word for it.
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
