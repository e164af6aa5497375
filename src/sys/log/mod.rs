//! The daemon's log. Tracing events become lines in syslog, on stderr and in a file. Logging never blocks:
//! lines that cannot be written at once are dropped and counted.

mod console;
mod facility;
mod line;
mod log_file;
mod logger;
mod relay;
mod sink;
mod stamp;
mod syslog;
mod threaded;

pub use facility::Facility;
pub use logger::{DeferredLog, LogHandle, LogSettings, LogThread, start_log};
pub use relay::LogRelay;
