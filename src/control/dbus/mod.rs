//! keepalived's D-Bus interface: one object for the daemon and one for each instance.
//!
//! Incoming calls are untrusted. Commands are only forwarded to the supervisor, which executes them.

mod connect;
mod dispatch;
mod introspection;
mod message;
mod objects;
mod service;
mod wire;

pub use connect::{connect, relay};
pub use dispatch::BusCommand;
pub use service::{BusRequest, serve_bus};
