//! Installs and removes routes and policy rules through synchronous netlink requests, and detects their
//! removal by other processes.

mod installed;
mod lookup;
mod rejections;
mod removed_addresses;
mod restoration;
mod tables;
mod watch;

pub use rejections::RejectedRouting;
pub use restoration::AddressChange;
pub use tables::{RoutingError, RoutingTables};
pub use watch::RemovedRouting;
