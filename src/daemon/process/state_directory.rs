//! Chooses the directory of the files that should survive a reboot, such as the maintenance file.

use std::path::{Path, PathBuf};

use nix::unistd::{AccessFlags, access, geteuid};

use crate::cli::Options;

/// The state directory of a daemon whose VRRP pid file is under `/run`.
const DEFAULT: &str = "/var/lib/vrrpd";

/// Returns the path of the state file `name` for the daemon with this VRRP pid file.
pub(super) fn state_file(pid_file: &Path, name: &str) -> PathBuf {
    path_in(writable_directory().as_deref(), pid_file, name)
}

/// Whether a reboot deletes the file at `path`.
pub(crate) fn is_volatile(path: &Path) -> bool {
    ["/run", "/var/run"].iter().any(|directory| path.starts_with(directory))
}

/// Returns `/var/lib/vrrpd`. If the daemon's user may not write to it, returns the directory of systemd's
/// `StateDirectory=`, or `None`.
fn writable_directory() -> Option<PathBuf> {
    let default = PathBuf::from(DEFAULT);
    if geteuid().is_root() {
        return Some(default);
    }
    let from_systemd = std::env::var_os("STATE_DIRECTORY").unwrap_or_default();
    let mut candidates = std::iter::once(default).chain(std::env::split_paths(&from_systemd));
    candidates.find(|directory| directory.is_absolute() && is_writable(directory))
}

/// Whether this process may write to `directory`, or may create it.
fn is_writable(directory: &Path) -> bool {
    let existing = directory.ancestors().find(|path| path.exists());
    existing.is_some_and(|path| access(path, AccessFlags::W_OK | AccessFlags::X_OK).is_ok())
}

/// The file is next to the pid file, unless that is under `/run` and there is a state `directory`.
fn path_in(directory: Option<&Path>, pid_file: &Path, name: &str) -> PathBuf {
    match directory.filter(|_| is_volatile(pid_file)) {
        Some(directory) if pid_file == Path::new(Options::VRRP_PID_FILE) => directory.join(name),
        Some(directory) => {
            let flat = pid_file.display().to_string().trim_start_matches('/').replace('/', "-");
            directory.join(format!("{name}-{flat}"))
        }
        None => {
            let mut directory = pid_file.to_owned().into_os_string();
            directory.push(".d");
            PathBuf::from(directory).join(name)
        }
    }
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
            assert_eq!(path_in(directory, Path::new(pid_file), "maintenance"), Path::new(expected));
        }
    }
}
