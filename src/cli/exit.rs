//! The exit statuses of the program. Init scripts and wrappers written for keepalived depend on these numbers.

/// An exit status of vrrpd.
///
/// Two kinds of status are computed elsewhere and passed on as numbers: those that a faulty configuration
/// causes (`Reading::exit_status`), and the monitoring plugin levels of `status --check`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// The command succeeded, or the daemon was stopped by a signal or was already running.
    Success = 0,
    /// A command failed, one of keepalived's options is invalid, or a process failed in a way that a restart cannot fix.
    Failure = 1,
    /// A subcommand or its arguments are invalid. Nothing was changed.
    Usage = 2,
    /// The daemon is not running or does not respond. For `status --check` this is UNKNOWN.
    Unreachable = 3,
    /// Permission denied. For `-t`, `--check-config` and `--format-config`: a file is missing or inaccessible.
    Permission = 4,
    /// `-t`, `--check-config` or `--format-config` reported a problem.
    Reported = 5,
    /// A child process ran out of PIDs, threads, memory or descriptors (`EX_TEMPFAIL`). Only the supervisor sees this.
    Shortage = 75,
}

impl Exit {
    /// Returns the number that the process exits with.
    pub const fn code(self) -> u8 {
        self as u8
    }
}

// The daemon passes statuses between its processes as numbers.
pub const OK: u8 = Exit::Success.code();
pub const FATAL: u8 = Exit::Failure.code();
pub const PERMISSION: u8 = Exit::Permission.code();
pub const SHORTAGE: u8 = Exit::Shortage.code();
