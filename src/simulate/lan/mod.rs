//! A simulated LAN: the real engine of each host, a virtual clock, and a network that delays, loses and partitions.
//!
//! A run depends only on its configurations, its seed and the operations applied to it. It uses no sockets, processes or
//! real clock. An [`Observer`] sees every event, and a [`Client`] shows whether a VIP is reachable.

mod bfd;
mod client;
mod clients;
mod error;
mod frame;
mod host;
mod host_state;
mod neighbors;
mod network;
mod notify_scripts;
mod observer;
mod packet;
mod queue;
mod random;
mod saved;
mod segments;
mod services;
mod settle_time;
mod simulator;
mod store;
mod switch;
mod tcp;
mod wiring;

pub use client::{Client, RequestOutcome};
pub use error::Error;
pub use host::{Host, Interface, Machine};
pub use host_state::HostState;
pub use network::{Flow, LossModel, Network};
pub use notify_scripts::{ScriptBehavior, ScriptEffect};
pub use observer::{Cause, Observer, Step};
pub use packet::Packet;
pub use random::Random;
pub use services::AgentBehavior;
pub(crate) use settle_time::longest_wait;
pub(crate) use simulator::START_TIME;
pub use simulator::{AddressHolder, Lan};
pub use store::Etcd;
pub use tcp::{Connection, SegmentOutcome};
pub use wiring::wire;
