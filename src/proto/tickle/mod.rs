//! Resets the TCP connections of clients that only wait, after the node with their sockets has lost the VIP unannounced.
//!
//! A *tickle* is a segment with wrong sequence numbers. The client answers it with an ACK that has the right ones, and the
//! master's kernel answers that ACK with a valid reset. A connection that the master has is not affected.
//!
//! | Question | Module |
//! |--|--|
//! | Which connections does another node have? | `list` |
//! | Has that node stopped answering polls? | `node_watch` |
//! | May this node send tickles for a VIP now? | `queue` |
//! | In which order, and how fast? | `pacer` |

mod connection;
mod list;
mod node_watch;
mod pacer;
mod queue;

use std::time::Duration;

pub use connection::{Connection, Tickle, encode_segment};
pub use list::{ConnectionList, InvalidList, VipClients};
pub use node_watch::NodeWatch;
pub use pacer::Pacer;
pub use queue::{Round, TickleQueue, VipState};

/// For how long a node must be silent before its connections are reset. They survive a shorter stall.
pub const SILENCE_TIME: Duration = Duration::from_secs(10);
