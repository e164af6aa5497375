//! Real daemons in network namespaces, by feature, with keepalived as the peer in both roles.

mod balancing;
pub(crate) mod commands;
pub(crate) mod manual;
pub(crate) mod monitoring;
mod network;
pub(crate) mod notify;
pub(crate) mod process;
pub(crate) mod reload;
pub(crate) mod takeover;
pub(crate) mod tracking;
mod vrrp;
