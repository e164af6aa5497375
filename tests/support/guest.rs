//! Runs programs in a QEMU or user-mode Linux guest, for kernel features that the host may lack.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// The kinds of guest that `tests/guest/run.sh` boots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Machine {
    UserModeLinux,
    Qemu,
}

/// Returns a command that boots a guest and runs `scenario` on the current executable.
///
/// Each of `programs` is installed in the guest under the given name. See `tests/guest/run.sh`.
pub fn scenario(machine: Machine, scenario: &str, programs: &[(&str, &Path)]) -> Command {
    let mut command = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../guest/run.sh"));
    if machine == Machine::Qemu {
        command.arg("--qemu");
    }
    for (name, path) in programs {
        command.arg("--with").arg(format!("{name}={}", path.display()));
    }
    command.arg(std::env::current_exe().unwrap()).arg(scenario);
    command
}

/// Returns a command that runs its arguments under user-mode Linux. See `tests/guest/uml.sh`.
pub fn uml() -> Command {
    Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../guest/uml.sh"))
}

/// Returns a command that runs its arguments on the kernel of a Debian suite. See `tests/guest/on_kernel.sh`.
pub fn on_kernel(suite: &str) -> Command {
    let mut command = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../guest/on_kernel.sh"));
    command.arg(suite);
    command
}

/// Returns a command that runs its arguments in new namespaces, or in a guest if they need IPVS.
///
/// No process that the command starts outlives it.
pub fn isolation(needs_ipvs: bool, timeout: Duration) -> Command {
    let seconds = timeout.as_secs().to_string();
    if needs_ipvs {
        let mut command = uml();
        command.env("GUEST_LIMIT", seconds);
        return command;
    }
    let mut command = Command::new("unshare");
    command.args(["--net", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc"]);
    command.args(["timeout", "--foreground", &seconds]);
    command
}
