//! An AgentX subagent (RFC 2741) that serves KEEPALIVED-MIB, VRRP-MIB and VRRPV3-MIB read-only and sends their traps.
//!
//! The supervisor opens the connection to the master agent, because that needs root.

mod agent;
#[cfg(test)]
mod invariants;
mod message;
mod notifications;
mod resolve;
mod response;
mod server_traps;
mod trap;

pub use agent::Agent;
