//! Runs vrrpd subcommands and API requests against a daemon in the test network.

use std::io::{self, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::harness::node::Node;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs a vrrpd subcommand against the daemon of `node`. Returns its exit status and its combined output,
/// without the progress line, whose presence depends on timing.
pub(crate) fn run_command(node: &Node, text: &[&str]) -> (Option<i32>, String) {
    combine(command_for(node, text).output().unwrap())
}

fn combine(output: Output) -> (Option<i32>, String) {
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    let stderr: String =
        stderr.split_inclusive('\n').filter(|line| !line.starts_with("Waiting for ")).collect();
    (output.status.code(), stdout + &stderr)
}

/// Starts a vrrpd subcommand against the daemon of `node`, and discards its output.
pub(crate) fn spawn_command(node: &Node, text: &[&str]) -> Child {
    command_for(node, text).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
}

/// A vrrpd subcommand that runs while the test continues. Its output must fit into a pipe.
pub(crate) struct RunningCommand(Child);

impl RunningCommand {
    pub(crate) fn start(node: &Node, text: &[&str]) -> Self {
        let subcommand = command_for(node, text);
        // Tests that a shell has started in the background inherit an ignored SIGINT.
        let mut command = Command::new("env");
        command.arg("--default-signal=INT").arg(subcommand.get_program()).args(subcommand.get_args());
        Self(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
    }

    pub(crate) fn is_running(&mut self) -> bool {
        self.0.try_wait().unwrap().is_none()
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.0.id().cast_signed()), signal).unwrap();
    }

    /// Waits for the exit, and returns the same as [`run_command`].
    pub(crate) fn finish(self) -> (Option<i32>, String) {
        combine(self.0.wait_with_output().unwrap())
    }
}

pub(crate) fn command_for(node: &Node, text: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_vrrpd"));
    command.arg("-r").arg(node.directory().join("vrrp.pid")).args(text);
    command
}

pub(crate) fn read_socket(node: &Node) -> PathBuf {
    node.directory().join("vrrp.pid.d/read.sock")
}

/// Requests `path` from a daemon's read socket and returns the body, at a fraction of the cost of a subcommand.
pub(crate) fn get(socket: &Path, path: &str) -> io::Result<String> {
    let mut stream = UnixStream::connect(socket)?;
    stream.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
    stream.write_all(format!("GET {path} HTTP/1.1\r\nHost: vrrpd\r\n\r\n").as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let (_head, body) = response.split_once("\r\n\r\n").ok_or(io::ErrorKind::InvalidData)?;
    Ok(body.to_owned())
}
