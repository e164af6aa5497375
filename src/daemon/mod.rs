//! The daemon: a supervisor process, the worker processes that it starts, and the messages between them.

mod alive;
mod dumps;
mod init;
mod ipc;
mod main_process;
mod process;
mod roles;
mod startup;
mod stored;
mod subprocess;
mod supervisor;
mod systemd;
mod workers;

pub use alive::{alive, control_socket, may_be_running, running_options, vrrp_pid};
pub use main_process::reload_main_process;
pub use process::confinement::confine_command;
pub use process::signals::{block_all as block_all_signals, unblock_all as unblock_all_signals};
pub use roles::run_role;
pub use startup::run;
pub use subprocess::role::has_role;
pub use supervisor::upgrade::{PREFLIGHT_ARGUMENTS, run_preflight};
pub use workers::etcd::read_versions as read_etcd_versions;

/// Entry points for `tests/fuzz`. The daemon does not call them, so the linker leaves them out of its binary.
#[doc(hidden)]
pub mod fuzz {
    pub use super::supervisor::fuzz::*;
    pub use super::workers::fuzz::*;
}
