//! The supervisor, which is the daemon's main process. It keeps the worker processes running and handles signals, reloads,
//! upgrades and operator commands. It never blocks on a worker, so a hung one can always be replaced or stopped.

mod children;
mod commands;
mod event_loop;
pub(super) mod fuzz;
pub(super) mod global_script;
mod health;
mod history;
mod kernel_model;
mod node_alerts;
pub(super) mod recovery;
pub(super) mod reload;
mod reload_policy;
mod service_status;
#[cfg(test)]
mod tests;
pub(super) mod upgrade;

pub(super) use event_loop::{Logs, Startup, Supervisor};
