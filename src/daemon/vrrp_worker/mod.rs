//! The process that speaks VRRP: one thread that runs the engine and carries out what it orders.
//!
//! In: a configuration, what the kernel, children and signals tell. Out: adverts, addresses, hooks; reports for the supervisor.
//! Never here: reading a configuration, waiting for anybody while adverts are due.

pub(super) mod auto_priority;
pub(super) mod backlog;
pub(super) mod complaints;
pub(super) mod executor;
pub(super) mod instances;
mod orders;
mod orphans;
pub(super) mod outbox;
pub(super) mod pointless;
pub(super) mod privileges;
pub(super) mod protocol;
mod quiet;
mod reload;
mod reports;
mod rollback;
mod row;
mod spare_memory;
pub(super) mod state_file;
mod state_records;
mod stop;
mod stores;
mod takeover_file;
mod tokens;
pub(super) mod turns;
pub(super) mod wake;
mod watches;
mod work;
pub(super) mod worker;

pub(super) use worker::run;
