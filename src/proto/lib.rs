//! The protocols and policies of vrrpd as state machines: VRRP, BFD, tracking, takeover and load balancing.
//!
//! A state machine takes the current time and an event, and returns actions for its caller to execute. This crate opens no
//! socket or file, reads no clock and starts no thread, so the simulator runs the same code as the daemon.

pub mod balancer;
pub mod bfd;
pub mod drain;
pub mod engine;
pub mod health;
pub mod notify;
pub mod packet;
pub mod takeover;
pub mod tickle;
pub mod track;
pub mod vrrp;

#[doc(hidden)]
pub use packet::invariants::check as check_packet_invariants;
