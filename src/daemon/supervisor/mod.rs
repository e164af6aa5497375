//! The process that the others belong to: it has the configuration read, keeps its children alive, and passes on what
//! operators want.
//!
//! In: signals, a configuration that was read, what the children report. Out: orders for them; the end of the daemon.
//! Never here: rules of VRRP, waiting for anybody.

mod agentx_socket;
mod bare;
mod begin;
mod bfd;
mod bus_orders;
pub(super) mod candidate;
mod checkers;
pub(super) mod command_line;
pub(super) mod configuration;
mod connections;
mod control;
mod doors;
mod duties;
pub(super) mod fallback;
pub(super) mod global_script;
mod handover;
pub(super) mod heritage;
pub(super) mod inventory;
pub(super) mod json;
mod known_interfaces;
mod leftovers;
mod moment;
mod orders;
pub(super) mod predecessor;
pub(super) mod reader;
pub(super) mod reload;
pub(super) mod reload_marker;
mod reload_steps;
pub(super) mod scheduled_reload;
mod server_orders;
mod steering;
mod stop;
pub(super) mod supervise;
mod upgrade;
pub(super) mod vrrp;

pub(super) use begin::Beginning;
pub(super) use supervise::Supervisor;
