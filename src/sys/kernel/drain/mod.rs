//! The kernel's part of `drain_connections`: the routes by which an old master still accepts its segments, the list of
//! its connections, the nftables rules by which a new master forwards, and the socket for their signals.

mod clients;
mod connection;
mod conntrack;
mod flow;
mod inspection;
mod kept;
mod listing;
mod local_routes;
mod lookups;
mod loopback;
mod lro;
mod route_cache;
mod rules;
mod ruleset;
mod segment;
mod segment_tap;
mod signal_filter;
mod signals;
mod sockets;
mod stale_syns;
mod stalls;
mod table;
mod unanswered;

pub use clients::list_clients;
pub use inspection::count_connections;
pub use kept::KeptVips;
pub use lro::{adapter_with_fixed_lro, restore_lro};
pub use route_cache::RouteCache;
pub(super) use rules::DrainRules;
pub use rules::{DrainReport, RuleChange};
pub use signals::SignalSockets;
pub use stalls::StallWatch;
pub use table::{forwarded_vips, remove_table};
