//! Seccomp filters for the processes that parse network input.
//!
//! A system call that a filter does not allow fails with `ENOSYS`, and the process continues. The process reports the
//! call on a socket that every descendant of the main process inherits; see [`Reports`].

#[cfg(all(any(target_arch = "x86_64", target_arch = "aarch64"), target_pointer_width = "64"))]
mod filter;
mod profile;
mod report;

use nix::errno::Errno;

pub use profile::Profile;
pub use report::{Report, Reports, report_socket, set_report_socket};

/// The `seccompiler` crate cannot compile filters for other architectures, such as 32-bit ARM.
#[cfg(not(all(any(target_arch = "x86_64", target_arch = "aarch64"), target_pointer_width = "64")))]
mod filter {
    use super::{Errno, Profile};

    pub(super) fn check_support() -> Result<(), Errno> {
        Err(Errno::ENOSYS)
    }

    pub(super) fn install(_: Profile) -> Result<(), Errno> {
        check_support()
    }
}

/// Checks that the kernel supports seccomp filters, without installing one.
pub fn check_support() -> Result<(), Errno> {
    filter::check_support()
}

/// Restricts this process permanently to the system calls of `profile`, and sets `no_new_privs`.
///
/// Call it after changing the user, the capabilities and the scheduling, which the filter forbids, and before starting a
/// thread. If the kernel refuses the filter, the process continues without it and the main process logs a warning.
pub fn install(profile: Profile) {
    if let Err(error) = filter::install(profile) {
        Report::Unavailable(error).send();
    }
}
