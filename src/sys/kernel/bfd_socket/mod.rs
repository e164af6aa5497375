//! BFD sockets: a receiver for each port, address family and VRF that a session needs, and a sender for each
//! session.

mod capabilities;
mod receive;
mod scope;
mod send;

pub use capabilities::bfd_capabilities;
pub use receive::{BfdEndpoint, BfdReceiver};
pub use scope::{ScopeError, ScopeResolver};
pub use send::BfdSender;
