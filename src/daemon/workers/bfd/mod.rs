//! The BFD process. It has a thread to itself, so that 10 ms sessions stay up while thousands of instances
//! change state or health checks run.
//!
//! Its sockets and session states are kept where a standby process finds them. It publishes session states
//! directly to the VRRP and checker processes, without involving the supervisor.

mod publisher;
mod reporter;
mod scopes;
mod session_store;
mod sockets;
mod worker;

pub(super) use session_store::SessionStore;
pub(crate) use worker::run;
