//! The etcd lease that permits a node to hold a VIP.
//!
//! [`Lease`] decides which query to send and until when the VIP may stay. [`etcd`] translates queries into etcd's API.

mod candidacy;
pub mod etcd;
mod machine;
mod probe;
mod query;
mod state;
mod timeouts;

pub use machine::{BlockedBy, Intent, Lease};
pub use probe::{EtcdProbe, EtcdProbeError};
pub use query::{Challenge, Challenger, FencingRecord, LeaseId, Query, QueryId, QueryReply, Response};
pub use timeouts::Timeouts;
