//! BFD sockets: a receiver for each port, address family and VRF that a session needs, and a sender for each session.
//!
//! In: packets to send. Out: what was received, with how far it has come.
//! Never here: what a packet says, when one is due.

mod device;
mod receive;
mod scope;
mod send;

pub use receive::{BfdEndpoint, BfdReceiver};
pub use scope::{ScopeError, ScopeResolver};
pub use send::BfdSender;
