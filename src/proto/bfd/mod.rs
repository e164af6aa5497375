//! BFD (RFC 5880), which detects within milliseconds whether the path to a neighbor works.

mod drops;
mod jitter;
mod packet;
mod scope;
mod session;
mod sessions;
mod status;

pub use packet::{Diagnostic, LENGTH, MULTIHOP_PORT, Packet, PacketError, SINGLE_HOP_PORT, State};
pub use scope::{Arrival, Scope, is_ipv6_link_local, needs_interface};
pub use session::{Action, Session};
pub use sessions::{SessionAction, SessionUpdate, Sessions};
pub use status::{SessionError, SessionStatus};

#[cfg(test)]
pub(crate) mod tests;
