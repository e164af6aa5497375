//! The exit statuses of the program. Init scripts and wrappers written for keepalived depend on these numbers.

use std::process::ExitCode;

/// An exit status of vrrpd or of one of its worker processes. Statuses are ordered by their numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Exit {
    /// The command succeeded, or the daemon was stopped by a signal or was already running.
    #[default]
    Success = 0,
    /// A command failed, one of keepalived's options is invalid, or a process failed in a way that a restart cannot fix. For
    /// `status --check` this is WARNING.
    Failure = 1,
    /// A subcommand or its arguments are invalid, or the configuration cannot run. For `status --check` this is CRITICAL.
    Usage = 2,
    /// The daemon is not running or does not respond. For `status --check` this is UNKNOWN, and a daemon that is
    /// not running is CRITICAL instead.
    Unreachable = 3,
    /// Permission denied. For `-t`, `--check-config` and `--format-config`: a file is missing or inaccessible.
    Permission = 4,
    /// `-t`, `--check-config` or `--format-config` reported a problem.
    Reported = 5,
    /// A required configuration file is missing, or `-t` found a security problem.
    NotConfigured = 6,
    /// A child process ran out of PIDs, threads, memory or descriptors (`EX_TEMPFAIL`). Only the supervisor sees this status.
    Shortage = 75,
}

impl Exit {
    /// Returns the exit status with this number, or `None` if vrrpd defines none.
    pub(crate) fn from_code(code: i32) -> Option<Self> {
        use Exit::{Failure, NotConfigured, Permission, Reported, Shortage, Success, Unreachable, Usage};
        let all = [Success, Failure, Usage, Unreachable, Permission, Reported, NotConfigured, Shortage];
        all.into_iter().find(|exit| i32::from(exit.code()) == code)
    }

    pub const fn code(self) -> u8 {
        self as u8
    }
}

/// Converts an exit status that a library crate has computed as a number. An unknown number becomes [`Exit::Failure`].
impl From<u8> for Exit {
    fn from(code: u8) -> Self {
        Self::from_code(code.into()).unwrap_or(Self::Failure)
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        exit.code().into()
    }
}
