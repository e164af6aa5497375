//! The kernel's part of `drain_connections`: the routes by which an old master still accepts its segments, the list of
//! its connections, the nftables rules by which a new master forwards, and the socket for their signals.

mod connection;
mod conntrack;
mod inspection;
mod kept;
mod local_routes;
mod lookups;
mod loopback;
mod rules;
mod ruleset;
mod signal_filter;
mod signals;
mod sockets;
mod table;

pub use inspection::count_connections;
pub use kept::KeptVips;
pub(super) use rules::DrainRules;
pub use rules::{DrainReport, RuleChange};
pub use signals::SignalSockets;
pub use table::{forwarded_vips, remove_table};
