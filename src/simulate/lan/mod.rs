//! A LAN in memory: the real engine of each host, one virtual clock, a network that delays, loses and cuts.
//!
//! In: a checked `Model` for each host, a seed, and what is to happen to them. Out: who holds an address and since when,
//! and what happened, as a [`History`] or to a [`Witness`] that sees every single event.
//! Never here: sockets, the kernel, processes, a real clock, chance that the seed does not determine.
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
//! for happening in lan.witness.happenings() {
//!     println!("{} host {}: {:?}", happening.at, happening.host, happening.what);
//! }
//! # Ok(())
//! # }
//! ```

mod carry_out;
mod error;
mod faults;
mod fences;
mod history;
mod host;
mod lan;
mod network;
mod packet;
mod patience;
mod random;
mod saved;
mod services;
mod sessions;
mod store;
mod wiring;
mod witness;

pub use error::Error;
pub use history::History;
pub use history::{Happening, What};
pub use host::{Host, Interface, Life, Machine};
pub use lan::Holder;
pub use lan::Lan;
pub use network::Network;
pub use packet::Packet;
pub use random::Random;
pub use services::Habit;
pub use store::Store;
pub use wiring::wire;
pub use witness::{Cause, Step, Witness};
