//! The daemon's processes: startup, privileges, signals, crashes and resource limits.

mod accounts;
mod clean_up;
mod crashes;
mod default_file;
mod exhaustion;
mod host_limits;
mod hung_disk;
mod options;
mod pid_files;
pub(crate) mod privileges;
mod resident_code;
pub(crate) mod settings;
mod signals;
mod start;
mod stderr;
mod system_service;
mod worker;
