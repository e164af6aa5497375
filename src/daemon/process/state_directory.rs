//! Chooses the paths of the files that should survive a reboot: the maintenance file and the history.
//!
//! The paths are a stored format. A version that looked elsewhere after an upgrade or a rollback would end maintenance.

use std::path::{Path, PathBuf};

use nix::unistd::{AccessFlags, access, geteuid};
use vrrpd_host::with_suffix;

use crate::cli::Options;

const DEFAULT: &str = "/var/lib/vrrpd";
const MAINTENANCE: &str = "maintenance";
pub(crate) const HISTORY: &str = "history";
/// Limit on the characters of a pid file's path that become part of the history file's name.
const MAX_HISTORY_SUFFIX: usize = 120;

/// Returns the path of the maintenance file for the daemon with this VRRP pid file.
pub(crate) fn maintenance_path(pid_file: &Path) -> PathBuf {
    maintenance_in(state_directory().as_deref(), pid_file)
}

/// Returns the path of the history file for the daemon with this VRRP pid file. `STATE_DIRECTORY` overrides its
/// directory.
pub(crate) fn history_path(pid_file: &Path) -> PathBuf {
    // Without root, earlier versions did not create the state directory for the history.
    let has_old_file = history_in(None, pid_file).exists();
    let default = state_directory().filter(|directory| directory.exists() || !has_old_file);
    history_in(from_environment().into_iter().next().or(default).as_deref(), pid_file)
}

/// Whether a reboot deletes the file at `path`.
pub(crate) fn is_volatile(path: &Path) -> bool {
    ["/run", "/var/run"].iter().any(|directory| path.starts_with(directory))
}

/// Returns `/var/lib/vrrpd`. If the daemon's user may not write to it, returns the directory of systemd's
/// `StateDirectory=`, or `None`.
fn state_directory() -> Option<PathBuf> {
    let mut candidates = std::iter::once(PathBuf::from(DEFAULT)).chain(from_environment());
    candidates.find(|directory| geteuid().is_root() || is_writable(directory))
}

/// Returns the directories in `STATE_DIRECTORY`, which systemd sets for `StateDirectory=`.
fn from_environment() -> Vec<PathBuf> {
    let listed = std::env::var_os("STATE_DIRECTORY").unwrap_or_default();
    std::env::split_paths(&listed).filter(|directory| directory.is_absolute()).collect()
}

/// Whether this process may write to `directory`, or may create it.
fn is_writable(directory: &Path) -> bool {
    let existing = directory.ancestors().find(|path| path.exists());
    existing.is_some_and(|path| access(path, AccessFlags::W_OK | AccessFlags::X_OK).is_ok())
}

/// The maintenance file is next to the pid file, unless that is under `/run` and there is a state `directory`.
fn maintenance_in(directory: Option<&Path>, pid_file: &Path) -> PathBuf {
    match directory.filter(|_| is_volatile(pid_file)) {
        Some(directory) => directory.join(file_name(MAINTENANCE, pid_file, usize::MAX)),
        None => with_suffix(pid_file, "d").join(MAINTENANCE),
    }
}

/// The history stays after every stop, so it is next to the pid file only if there is no state `directory`.
fn history_in(directory: Option<&Path>, pid_file: &Path) -> PathBuf {
    match directory {
        Some(directory) => directory.join(file_name(HISTORY, pid_file, MAX_HISTORY_SUFFIX)),
        None => with_suffix(pid_file, HISTORY),
    }
}

/// Daemons share the state directory, so `name` gets the end of a non-default pid file's path as a suffix.
fn file_name(name: &str, pid_file: &Path, max_suffix: usize) -> String {
    if pid_file == Path::new(Options::VRRP_PID_FILE) {
        return name.to_owned();
    }
    let flat = pid_file.display().to_string().trim_start_matches('/').replace('/', "-");
    let suffix: String = flat.chars().skip(flat.chars().count().saturating_sub(max_suffix)).collect();
    format!("{name}-{suffix}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_daemon_has_its_own_state_files() {
        let default = Some(Path::new(DEFAULT));
        for (directory, pid_file, expected) in [
            (default, "/run/vrrp.pid", "/var/lib/vrrpd/maintenance"),
            (default, "/run/keepalived/vrrp_a.pid", "/var/lib/vrrpd/maintenance-run-keepalived-vrrp_a.pid"),
            (default, "/srv/a/vrrp.pid", "/srv/a/vrrp.pid.d/maintenance"),
            (None, "/run/vrrp/vrrp.pid", "/run/vrrp/vrrp.pid.d/maintenance"),
        ] {
            assert_eq!(maintenance_in(directory, Path::new(pid_file)), Path::new(expected));
        }
        for (directory, pid_file, expected) in [
            (default, "/run/vrrp.pid", "/var/lib/vrrpd/history"),
            (default, "/run/keepalived/vrrp_a.pid", "/var/lib/vrrpd/history-run-keepalived-vrrp_a.pid"),
            (None, "/home/a/vrrp.pid", "/home/a/vrrp.pid.history"),
        ] {
            assert_eq!(history_in(directory, Path::new(pid_file)), Path::new(expected));
        }
    }
}
