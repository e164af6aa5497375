//! A small LAN of network namespaces that run real daemons, for the examples and benchmarks.
//!
//! It is configured through netlink, so it needs no other programs, and it works without root where the kernel allows
//! user namespaces. The namespaces are anonymous and disappear with their last process.

mod daemon;
mod host;
pub mod observer;
pub mod switch;
mod usage;

pub use daemon::{Daemon, LIBRARIES, daemon_arguments};
pub use host::{Host, now, two_hosts};
pub use usage::{cpu_time, own_cpu_time, process_memory};
