//! The supervisor's child processes (VRRP, checker, BFD and control), and the routing of messages between them.

mod agentx_socket;
mod bfd;
mod bfd_buffers;
mod bfd_reports;
mod bus_commands;
mod checker;
mod checker_child;
mod checker_config;
mod connections;
mod control;
mod listeners;
mod metrics_listeners;
mod needs;
mod probe_checks;
mod router;
mod seccomp_monitor;
mod server_commands;
mod server_overrides;
mod undo_log;
mod vrrp;

pub(super) use bfd::BfdProcess;
pub(super) use checker::CheckerProcess;
pub(super) use control::ControlProcess;
pub(super) use router::{Children, ChildrenEvent};
pub(super) use seccomp_monitor::SeccompMonitor;
pub(super) use server_overrides::OverrideFile;
pub(super) use undo_log::StoredUndoLog;
pub(super) use vrrp::{AfterExit, VrrpProcess};
