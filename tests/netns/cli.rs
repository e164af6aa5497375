//! Runs vrrpd subcommands against a daemon in the test network.

use std::process::Command;

use crate::node::Node;

/// Runs a vrrpd subcommand against the daemon of `node`. Returns its exit status and its combined output.
pub(crate) fn run_command(node: &Node, text: &[&str]) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
    let output = command.arg("-r").arg(node.directory().join("vrrp.pid")).args(text).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8(text).unwrap())
}
