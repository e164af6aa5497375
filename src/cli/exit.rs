//! The exit statuses that wrappers of keepalived know. Those that only problems of a configuration have stand beside them
//! (`config/verdict.rs`).

/// Stopped by a signal, already running, or nothing to complain about.
pub const OK: u8 = 0;
/// An option is wrong, or a process failed for want of something that no restart brings.
pub const FATAL: u8 = 1;
/// The words after a verb mean nothing.
pub const WRONG_WORDS: u8 = 2;
/// A permission is missing (raw sockets); for `-t` and `--check-config`: a file is missing.
pub const PERMISSION: u8 = 4;
/// `-t` and `--check-config`: something was reported, from an unknown keyword to a deprecated one.
pub const REPORTED: u8 = 5;
/// A child process lacked PIDs, threads, memory or descriptors (`EX_TEMPFAIL`). Only its supervisor sees this status.
pub const SHORTAGE: u8 = 75;
