//! Newtypes for VRRP and kernel values, such as priorities, VRIDs and interface names. Every value of these
//! types is valid.
//!
//! This module performs no I/O and reads no clock.

pub mod any_bytes;
mod backoff;
mod duration;
mod instant;
mod interface;
mod interval;
mod link_local;
mod log_limit;
mod priority;
mod rank;
mod stable_hash;
mod timers;
mod vrid;
mod weight;

pub use backoff::Backoff;
pub use duration::parse_duration;
pub use instant::Instant;
pub use interface::{IfIndex, IfName, MacAddr};
pub use interval::{AdvertInterval, Centiseconds, Seconds};
pub use link_local::is_link_local;
pub use log_limit::{LeftOut, LogLimit};
pub use priority::{Priority, WirePriority};
pub use rank::Rank;
pub use stable_hash::stable_hash;
pub use timers::{master_down, skew};
pub use vrid::{Family, Version, Vrid};
pub use weight::Weight;
