//! The subcommands with which an operator queries and controls a daemon.

pub(crate) mod control_commands;
pub(crate) mod control_process;
mod doctor;
mod history;
mod large_clusters;
mod maintenance;
mod status_commands;
mod switchover;
