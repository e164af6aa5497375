//! The processes: a supervisor that reads the configuration, and a worker that runs the engine.
//!
//! Owns start, stop, reload, signals, pid files, restart of a dead worker, and the worker's event loop.
//! In: checked options, configuration files, signals. Out: an exit status.
//! Never here: rules of VRRP, words of the configuration, how a kernel call is made.

mod alive;
mod dumps;
mod init;
mod ipc;
mod process;
mod startup;
mod supervisor;
mod systemd;
mod workers;

pub use alive::{alive, control_socket};
pub use process::role::{has_role, run_role};
pub use process::signals::{hold_back as hold_signals_back, let_through as let_signals_through};
pub use startup::run;
pub use supervisor::candidate::{CANDIDATE_ROLE, run_candidate};
