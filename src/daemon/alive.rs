//! Questions to a running daemon: whether it runs (`--alive`, for the probes of containers), how it is.

use std::path::PathBuf;

use nix::sys::signal::kill;
use nix::unistd::Pid;

use super::process::pid_file;
use super::process::pid_paths::PidPaths;
use super::supervisor::command_line::CommandLine;
use crate::cli::{Options, Outcome, exit};

/// Alive are a supervisor that holds its pid file and the worker that it wrote down. The configuration is not read: one
/// that somebody is writing just now says nothing about the daemon.
pub fn alive(options: &Options) -> Outcome {
    let global = CommandLine::alone(options);
    let paths = PidPaths::of_running(options, &global);
    for path in [&paths.daemon, &paths.worker] {
        if !pid_file::holder(path).is_some_and(runs) {
            let err = format!("no daemon runs that is named in {}\n", path.display());
            return Outcome { err, status: exit::FATAL, ..Outcome::default() };
        }
    }
    Outcome::default()
}

/// Returns the path of the running daemon's read-only control socket.
pub fn control_socket(options: &Options) -> PathBuf {
    PidPaths::of_running(options, &CommandLine::alone(options)).control_socket()
}

/// A process that we may not signal runs too.
fn runs(pid: i32) -> bool {
    kill(Pid::from_raw(pid), None) != Err(nix::errno::Errno::ESRCH)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{ProgramName, parse};
    use crate::daemon::process::pid_file::PidFile;

    #[test]
    fn a_probe_tells_a_daemon_that_runs_from_one_that_does_not() {
        let directory = tempfile::tempdir().unwrap();
        let [daemon, worker] = ["daemon", "worker"].map(|name| directory.path().join(name));
        let words =
            ["--alive".into(), "-p".into(), daemon.clone().into(), "-r".into(), worker.clone().into()];
        let asked = parse(ProgramName::Vrrpd, words).unwrap();
        let status = || alive(&asked.options).status;
        assert_eq!(status(), exit::FATAL, "nobody has ever run");
        let (mut daemon, mut worker) = (PidFile::take(&daemon).unwrap(), PidFile::take(&worker).unwrap());
        daemon.write(std::process::id());
        assert_eq!(status(), exit::FATAL, "no worker has started");
        worker.write(std::process::id());
        assert_eq!(status(), exit::OK);
        // More than any kernel gives out.
        worker.write(i32::MAX.unsigned_abs());
        assert_eq!(status(), exit::FATAL, "the worker is dead");
        worker.write(std::process::id());
        drop(daemon);
        assert_eq!(status(), exit::FATAL, "the supervisor is gone");
    }
}
