//! Finds out whether keepalived is running.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use nix::unistd::geteuid;

/// Whether keepalived runs in the network namespace of the calling thread.
pub(super) fn is_running() -> bool {
    let own_namespace = fs::read_link("/proc/thread-self/ns/net").ok();
    let Ok(entries) = fs::read_dir("/proc") else { return false };
    for entry in entries.flatten() {
        let process = entry.path();
        if is_keepalived(&process)
            && !is_vrrpd(&process)
            && may_be_in_namespace(&process, own_namespace.as_deref())
        {
            return true;
        }
    }
    false
}

/// Checks both the name and the program, because `process_names` changes the name, and only root can read the link.
fn is_keepalived(process: &Path) -> bool {
    fs::read(process.join("comm")).is_ok_and(|name| name == b"keepalived\n")
        || fs::read_link(process.join("exe")).is_ok_and(|program| program.ends_with("keepalived"))
}

/// Whether the process runs this binary, which may be installed under the name `keepalived`.
fn is_vrrpd(process: &Path) -> bool {
    let Ok(program) = fs::read_link(process.join("exe")) else { return false };
    std::env::current_exe().is_ok_and(|own| own == program)
}

fn may_be_in_namespace(process: &Path, namespace: Option<&Path>) -> bool {
    match fs::read_link(process.join("ns/net")) {
        Ok(actual) => Some(actual.as_path()) == namespace,
        Err(error) => error.kind() == ErrorKind::PermissionDenied && !geteuid().is_root(),
    }
}
