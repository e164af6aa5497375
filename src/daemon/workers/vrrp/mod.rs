//! The process that speaks VRRP: one thread that runs the engine and carries out what it orders.
//!
//! In: a configuration, what the kernel, children and signals tell. Out: adverts, addresses, hooks; reports for the supervisor.
//! Never here: reading a configuration, waiting for anybody while adverts are due.

pub(in crate::daemon) mod auto_priority;
pub(in crate::daemon) mod backlog;
pub(in crate::daemon) mod complaints;
pub(in crate::daemon) mod executor;
mod orders;
mod orphans;
pub(in crate::daemon) mod outbox;
mod cancel;
pub(in crate::daemon) mod privileges;
mod quiet;
mod reload;
mod reports;
mod rollback;
mod row;
mod spare_memory;
mod stop;
mod etcd_clients;
mod takeover_file;
mod tokens;
mod round_robin;
pub(in crate::daemon) mod wake;
mod watches;
mod job;
pub(in crate::daemon) mod worker;

pub(in crate::daemon) use worker::run;
