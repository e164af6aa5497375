//! BFD (RFC 5880): whether a path to a neighbour carries packets, known within milliseconds.
//!
//! Owns the sessions and their packets. In: the checked blocks of the file, packets, the time. Out: packets to send, what
//! changed, [`News`] for those who track a session.
//! Never here: sockets, clocks, random numbers, what follows for an address or a real server.

mod drops;
mod jitter;
mod news;
mod packet;
mod scope;
mod session;
mod sessions;

pub use news::News;
pub use packet::{Fault, LENGTH, MULTIHOP_PORT, Packet, SINGLE_HOP_PORT, State};
pub use scope::{Scope, is_link_local, needs_interface};
pub use session::{Action, Session};
pub use sessions::{Arrival, Ordered, Sessions};

#[cfg(test)]
pub(crate) mod tests;
