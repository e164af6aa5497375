//! What people and programs read of the daemon: its log.
//!
//! In: tracing events, levels, where to write; snapshots. Out: lines in syslog, on stderr and in a file, at once or
//! counted as lost; dumps.
//! Never here: waiting for a reader, decisions about what happened.

mod aside;
mod console;
mod facility;
mod line;
mod log;
mod log_file;
mod lossy;
mod stamp;
mod syslog;

pub use facility::Facility;
pub use log::{HeldLog, LogAside, LogHandle, LogSettings, start_log};
