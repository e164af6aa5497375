//! Drops the privileges of a checker process that manages IPVS.

use std::os::unix::fs::MetadataExt;

use caps::Capability;
use nix::unistd::geteuid;
use vrrpd_sys::kernel::Ipvs;

use crate::daemon::process::privileges::Privileges;
use crate::dump::default_directory;

/// Keeps what the configuration has `needed` and what the daemon's environment adds. Must run before any thread starts.
pub(super) fn restrict(needed: Privileges, has_log_file: bool) {
    // This loads the kernel module, which takes `CAP_SYS_MODULE`. The next attempt reports any error.
    drop(Ipvs::open());
    let has_foreign_dump_directory =
        default_directory().metadata().is_ok_and(|directory| directory.uid() != geteuid().as_raw());
    needed
        // Log rotation may create the new file for another user.
        .with(has_log_file || has_foreign_dump_directory, [Capability::CAP_DAC_OVERRIDE])
        .apply();
}
