//! BFD sockets: a receiver for each port, address family and VRF that a session needs, and a sender for each
//! session.

mod receive;
mod scope;
mod send;

pub use receive::{BfdEndpoint, BfdReceiver};
pub use scope::{ScopeError, ScopeResolver};
pub use send::BfdSender;
