//! The health model: the problems that keep a failover from working, or that an operator should know about.
//!
//! Each process derives its problems from its current state when the supervisor asks for them, so they cost nothing per
//! advert and cannot go stale. The supervisor merges them into one list, which every view renders.

use std::time::Duration;

mod advert_protocol;
mod code;
mod failure;
mod problem;
pub mod relations;

pub use advert_protocol::name_advert_protocol;
pub use code::{Code, Severity};
pub use failure::Failure;
pub use problem::{Object, ObjectKind, Problem, merge};

/// How long a new BFD session, VMAC interface or `init_fail` script may take to come up before it is a problem. A BFD
/// handshake needs up to three packets, at the default `idle_tx` of 1 s.
pub const STARTUP_GRACE: Duration = Duration::from_secs(5);
