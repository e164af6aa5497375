//! Runs programs in a QEMU or user-mode Linux guest, for kernel features that the host may lack.

use std::path::Path;
use std::process::Command;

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
