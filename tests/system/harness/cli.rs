//! Runs vrrpd subcommands against a daemon in the test network.

use std::process::Command;

use crate::harness::node::Node;

/// Runs a vrrpd subcommand against the daemon of `node`. Returns its exit status and its combined output,
/// without the progress line, whose presence depends on timing.
pub(crate) fn run_command(node: &Node, text: &[&str]) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
    let output = command.arg("-r").arg(node.directory().join("vrrp.pid")).args(text).output().unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    let stderr: String =
        stderr.split_inclusive('\n').filter(|line| !line.starts_with("Waiting for ")).collect();
    (output.status.code(), stdout + &stderr)
}
