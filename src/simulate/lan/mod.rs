//! A simulated LAN: the real engine of each host, a virtual clock, and a network that delays, loses and partitions.
//!
//! A run depends only on its configurations, its seed and the operations applied to it. It uses no sockets, processes or
//! real clock. An [`Observer`] sees every event, and [`History`] is one that records them.
//!
//! ```
//! use std::time::Duration;
//! use vrrpd_model::config::Model;
//! use vrrpd_simulate::lan::{History, Lan, wire};
//!
//! # fn main() -> Result<(), vrrpd_simulate::lan::Error> {
//! let models = [Model::default(), Model::default()];
//! let mut lan = Lan::new(wire(models)?, 1, History::default())?;
//! lan.start(0)?;
//! lan.start(1)?;
//! lan.settle(Duration::from_secs(600));
//! lan.crash(0)?;
//! lan.settle(Duration::from_secs(600));
//! for entry in lan.observer.entries() {
//!     println!("{} host {}: {:?}", entry.at, entry.host, entry.what);
//! }
//! # Ok(())
//! # }
//! ```

mod bfd;
mod error;
mod history;
mod host;
mod host_state;
mod network;
mod observer;
mod packet;
mod queue;
mod random;
mod saved;
mod services;
mod settle_time;
mod simulator;
mod store;
mod wiring;

pub use error::Error;
pub use history::{History, HistoryEntry, HostEvent};
pub use host::{Host, Interface, Machine};
pub use host_state::HostState;
pub use network::Network;
pub use observer::{Cause, Observer, Step};
pub use packet::Packet;
pub use random::Random;
pub use services::AgentBehavior;
pub(crate) use simulator::START_TIME;
pub use simulator::{AddressHolder, Lan};
pub use store::Etcd;
pub use wiring::wire;
