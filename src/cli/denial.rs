//! Explains why the kernel has denied access to a socket of the daemon.

use std::fs;
use std::io::ErrorKind;

use nix::unistd::geteuid;

const SELINUX_MODE: &str = "/sys/fs/selinux/enforce";
const SELINUX_REMEDY: &str = "look for a denial with `ausearch -m avc`. The package vrrpd-selinux lets monitoring agents \
                              read the status; see vrrpd-selinux(7)";

/// What can have denied the access.
#[derive(Clone, Copy, Debug)]
pub(super) struct Denial {
    is_root: bool,
    is_selinux_enforcing: bool,
}

impl Denial {
    pub(super) fn of_this_process() -> Self {
        let is_selinux_enforcing = match fs::read_to_string(SELINUX_MODE) {
            Ok(mode) => mode.trim() == "1",
            // Every user may read the file, unless the policy forbids it.
            Err(error) => error.kind() == ErrorKind::PermissionDenied,
        };
        Self { is_root: geteuid().is_root(), is_selinux_enforcing }
    }

    /// Returns what to tell the user. `file_mode_advice` applies if the mode of the socket can be the cause.
    pub(super) fn advice(self, file_mode_advice: &str) -> String {
        match (self.is_root, self.is_selinux_enforcing) {
            (false, false) => file_mode_advice.to_owned(),
            (false, true) => format!("{file_mode_advice}. SELinux is enforcing, so also {SELINUX_REMEDY}"),
            (true, true) => format!("SELinux is enforcing, so {SELINUX_REMEDY}"),
            (true, false) => {
                "SELinux, AppArmor or a lack of capabilities restricts this process, although it runs as root"
                    .to_owned()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BECOME_ROOT: &str = "Run this command as root";

    #[test]
    fn root_is_told_about_selinux_and_not_to_become_root() {
        for is_selinux_enforcing in [false, true] {
            let advice = Denial { is_root: true, is_selinux_enforcing }.advice(BECOME_ROOT);
            assert!(advice.contains("SELinux") && !advice.contains(BECOME_ROOT), "{advice}");
        }
    }

    #[test]
    fn another_user_is_told_about_selinux_only_if_it_is_enforcing() {
        for is_selinux_enforcing in [false, true] {
            let advice = Denial { is_root: false, is_selinux_enforcing }.advice(BECOME_ROOT);
            assert!(advice.starts_with(BECOME_ROOT), "{advice}");
            assert_eq!(advice.contains("SELinux"), is_selinux_enforcing, "{advice}");
        }
    }
}
