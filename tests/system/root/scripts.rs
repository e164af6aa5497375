//! Runs the repository's shell scripts in a temporary copy, with stand-ins for the programs that they call.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

use crate::harness::script::executable;

const COPIED: [&str; 5] = ["Cargo.toml", ".ci", "examples/failover.sh", "tests/run.sh", "tests/setup"];

/// A copy of the scripts that every user may read. Its top directory comes first in `PATH`.
pub(super) struct Scripts(TempDir);

impl Scripts {
    pub(super) fn copy() -> Self {
        let directory = TempDir::new().unwrap();
        let mut cp = Command::new("cp");
        cp.args(["--recursive", "--parents"]).args(COPIED).arg(directory.path());
        assert!(cp.current_dir(env!("CARGO_MANIFEST_DIR")).status().unwrap().success());
        Self(directory)
    }

    /// Replaces a script, or a program in `PATH`, with shell commands.
    pub(super) fn replace(&self, name: &str, commands: &str) {
        fs::create_dir_all(self.0.path().join(name).parent().unwrap()).unwrap();
        executable(self.0.path(), name, commands);
    }

    /// Runs a shell command, asserts its exit status, and returns its output.
    #[track_caller]
    pub(super) fn run(&self, command: &str, status: i32) -> String {
        let script = format!("chmod -R a+rX . && export PATH=$PWD:$PATH && {{ {command}; }} 2>&1");
        let mut shell = Command::new("sh");
        for variable in ["KEEPALIVED", "CARGO_TARGET_DIR", "SUDO_UID"] {
            shell.env_remove(variable);
        }

        let output = shell.args(["-c", &script]).current_dir(&self.0).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert_eq!(output.status.code(), Some(status), "{text}");
        text
    }
}
