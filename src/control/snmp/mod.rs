//! An AgentX subagent (RFC 2741) that serves KEEPALIVED-MIB, VRRP-MIB and VRRPV3-MIB read-only and sends their traps.
//!
//! The supervisor opens the connection to the master agent, because that needs root.

mod agent;
mod interfaces;
#[cfg(test)]
mod invariants;
mod message;
mod notifications;
mod objects;
mod resolve;
mod response;
mod server_traps;
mod tables;
mod trap;
mod value;
mod variable;

pub use agent::Agent;
pub(crate) use interfaces::Links;
pub(crate) use notifications::{TrapEvent, group_changed};
pub(crate) use objects::Objects;
pub(crate) use tables::objects;
pub(crate) use value::Oid;
