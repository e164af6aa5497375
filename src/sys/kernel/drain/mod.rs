//! The kernel's part of `drain_connections`: VIPs on `lo`, the ARP sysctls that hide them, the nftables rules that
//! forward segments, and the list of a node's connections.

pub(super) mod arp;
mod connections;
mod conntrack;
pub mod loopback;
mod neighbor;
mod rules;
mod ruleset;
mod table;

pub use connections::count_connections;
pub(super) use rules::DrainRules;
pub use rules::{DrainReport, RuleChange};
pub use table::{forwarded_vips, remove_table};
