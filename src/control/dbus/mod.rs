//! keepalived's interface on D-Bus: an object for the daemon and one for each instance.
//!
//! In: calls of strangers, which the bus passes on; what is known of the node. Out: answers, signals, the few orders that
//! keepalived takes there.
//! Never here: carrying an order out, and a connection that could do more on the bus than this.

mod answers;
mod connect;
mod introspection;
mod message;
mod objects;
mod service;
mod wire;

pub use connect::{connect, relay};
pub(super) use objects::root;
use serde::{Deserialize, Serialize};
pub(super) use service::InstanceEvent;
pub use service::{BusAsks, serve_bus};

/// What somebody may order by a call. It takes no words of his but the name of an instance.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum BusOrder {
    /// `PrintData`.
    PrintData,
    /// `PrintStats`.
    PrintStats,
    /// `PrintStatsClear`.
    PrintStatsClear,
    /// `SendGarp` of this instance.
    Announce(String),
    /// `ReloadConfig`.
    Reload,
}
