//! Runs a daemon just long enough to write its dump.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ChildStderr, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::compat::differential::lab::ID;

/// Timeout for a daemon to start, write its dump and stop.
const TIMEOUT_SECONDS: &str = "60";

/// The daemon exited without writing a dump.
pub(super) struct NoDump {
    pub(super) log: String,
}

/// Returns the `keepalived.data` that `program` writes for `file`, followed by `keepalived_bfd.data` if
/// `with_bfd` is set.
pub(super) fn dump_of(program: &Path, file: &Path, with_bfd: bool) -> Result<String, NoDump> {
    let directory = tempfile::tempdir().unwrap();
    let mut child = start(program, file, directory.path());
    let log = dump_and_stop(child.stderr.take().unwrap(), directory.path(), with_bfd);
    child.wait().unwrap();
    let texts = ["keepalived.data", "keepalived_bfd.data"]
        .map(|name| fs::read_to_string(directory.path().join(name)));
    let texts: Vec<String> = texts.into_iter().filter_map(Result::ok).collect();
    if texts.is_empty() { Err(NoDump { log }) } else { Ok(texts.concat()) }
}

/// Follows the log, sends SIGUSR1 after startup and SIGTERM once the dump has begun, and returns the log.
///
/// Pending signals are delivered in numerical order, so the dump is complete before the daemon stops.
fn dump_and_stop(stderr: ChildStderr, directory: &Path, with_bfd: bool) -> String {
    let printed = if with_bfd { "Printing BFD data" } else { "Printing VRRP data" };
    let mut steps =
        [("Startup complete", Signal::SIGUSR1), (printed, Signal::SIGTERM)].into_iter().peekable();
    let mut log = String::new();
    for line in BufReader::new(stderr).lines().map_while(Result::ok) {
        if let Some((_, signal)) = steps.next_if(|(awaited, _)| line.contains(awaited)) {
            send_signal(directory, signal);
        }
        log.push_str(&line);
        log.push('\n');
    }
    log
}

fn start(program: &Path, file: &Path, directory: &Path) -> Child {
    let mut command = Command::new("timeout");
    command.args(["-s", "KILL", TIMEOUT_SECONDS]).arg(program).args(["-n", "-l", "-i", ID, "-f"]).arg(file);
    for (option, name) in [("-p", "pid"), ("-r", "vrrp"), ("-c", "checkers"), ("-b", "bfd")] {
        command.arg(option).arg(directory.join(name));
    }
    command.env("TMPDIR", directory).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap()
}

fn send_signal(directory: &Path, signal: Signal) {
    let text = fs::read_to_string(directory.join("pid")).unwrap();
    kill(Pid::from_raw(text.trim().parse().unwrap()), signal).unwrap();
}
