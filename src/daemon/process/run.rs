//! The setup that the child processes share: logging, resource limits and the tokio runtime.

use std::io;

use tracing::error;
use vrrpd_host::resources::{blocking, shortage};
use vrrpd_sys::log::{LogHandle, LogSettings, start_log};
use vrrpd_sys::process_settings;
use vrrpd_sys::script::{disable_huge_pages, raise_open_file_limit};

use crate::cli::ProgramName;
use crate::exit::Exit;

/// Runs `work` on a single-threaded runtime and returns the exit status. `what` names the process in the log.
pub(crate) fn run_child<W: Future<Output = io::Result<()>>>(
    what: &str,
    name: ProgramName,
    log: &LogSettings,
    work: impl FnOnce(Option<LogHandle>) -> W,
) -> Exit {
    // Done first, before much memory has been allocated.
    disable_huge_pages();
    // This fails only if it is called twice in one process.
    let log = start_log(log).ok();
    let _ = nix::sys::prctl::set_name(name.process_name());
    // Each link and each check takes a socket, and systemd starts services with a limit of 1,024.
    raise_open_file_limit();
    // Pool threads start the scripts, which must inherit the daemon's original scheduling and not `vrrp_priority`.
    let level = process_settings::niceness();
    blocking::on_thread_start(move || process_settings::restore_scheduling(level));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let result = runtime.and_then(|runtime| runtime.block_on(work(log)));
    let Err(error) = result else { return Exit::Success };
    error!("the {what} is exiting: {}", shortage::describe(&error));
    match error.kind() {
        io::ErrorKind::PermissionDenied => Exit::Permission,
        _ if shortage::is_shortage(&error) => Exit::Shortage,
        _ => Exit::Failure,
    }
}
