//! keepalived's D-Bus interface: one object for the daemon and one for each instance.
//!
//! Incoming calls are untrusted. Commands are only forwarded to the supervisor, which executes them.

mod connect;
mod dispatch;
mod event;
mod introspection;
mod message;
mod objects;
mod path;
mod service;
mod wire;

pub use connect::{connect, relay};
pub use dispatch::BusCommand;
pub(crate) use event::InstanceEvent;
pub(crate) use path::root;
pub use service::{BusRequest, serve_bus};
