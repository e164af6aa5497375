//! Installs and removes routes and policy rules through synchronous netlink requests, and detects their
//! removal by other processes.

mod default_route;
mod installed;
mod lookup;
mod rejections;
mod removed_addresses;
mod restoration;
mod tables;
mod watch;

pub use default_route::{DefaultRouteWatch, default_routes, lacks_default_route};
pub use rejections::RejectedRouting;
pub use restoration::AddressChange;
pub use tables::{RoutingError, RoutingTables};
pub use watch::RemovedRouting;
