//! Finds a running daemon, for `--alive` (container liveness probes) and for the subcommands.

use std::fs;
use std::path::PathBuf;

use nix::sys::signal::kill;
use nix::unistd::Pid;
use vrrpd_config::{Level, Request, read};
use vrrpd_model::config::GlobalDefs;

use super::process::pid_file;
use super::process::pid_paths::PidPaths;
use super::process::procfs::Stat;
use super::workers::config_reader::CommandLine;
use crate::cli::{Options, Outcome};

/// Implements `--alive`: succeeds if the pid files of the supervisor and the VRRP process are locked and name
/// running processes.
///
/// Errors in the configuration are ignored, because a half-written one must not fail the probe.
pub fn alive(options: &Options) -> Outcome {
    let paths = find_pid_files(options);
    for path in [&paths.daemon, &paths.worker] {
        if !pid_file::locked_pid(path).is_some_and(is_running) {
            return Outcome::failure(format!(
                "vrrpd is not running: {} names no running process",
                path.display()
            ));
        }
    }
    Outcome::default()
}

/// Returns the path of the running daemon's read-only control socket.
pub fn control_socket(options: &Options) -> PathBuf {
    find_pid_files(options).control_socket()
}

/// Whether a daemon may be running although its control socket is missing, as with `control off`.
pub fn may_be_running(options: &Options) -> bool {
    // The configuration may be unreadable for this user, and have `use_pid_dir`.
    let with_pid_dir = GlobalDefs { use_pid_dir: true, ..CommandLine::global_defs(options) };
    [find_pid_files(options), PidPaths::of_running(options, &with_pid_dir)].iter().any(may_be_in_use)
}

fn may_be_in_use(paths: &PidPaths) -> bool {
    pid_file::is_locked(&paths.worker) || pid_file::is_forbidden(&paths.worker)
}

/// Returns the pid files that the command line selects. If no daemon uses those, it tries the ones that `use_pid_dir`
/// selects.
fn find_pid_files(options: &Options) -> PidPaths {
    let selected = PidPaths::of_running(options, &CommandLine::global_defs(options));
    if options.vrrp_pid_file.is_some() || may_be_in_use(&selected) {
        return selected;
    }
    configured_pid_files(options).filter(may_be_in_use).unwrap_or(selected)
}

/// Reads the configuration, and returns its pid files if it has `use_pid_dir`.
fn configured_pid_files(options: &Options) -> Option<PidPaths> {
    let request = Request { vrrp_only: true, ..options.config.request(&options.file, Level::Offline) };
    let global = read(&request).model?.global;
    // `-s` selects a daemon that has this namespace, and may have another configuration.
    let namespace = &options.config.namespace;
    let is_selected = namespace.is_none() || *namespace == global.place.net_namespace;
    (global.use_pid_dir && is_selected).then(|| PidPaths::of_running(options, &global))
}

/// Returns the pid of the running daemon's VRRP process.
pub fn vrrp_pid(options: &Options) -> Option<i32> {
    pid_file::locked_pid(&find_pid_files(options).worker)
}

/// Returns the options with which the running daemon was started, with an absolute path for `-f`.
pub fn running_options(options: &Options) -> Option<Options> {
    // The VRRP pid file also selects the control socket, and its process has the daemon's command line.
    let process = Stat::running(vrrp_pid(options)?)?.id;
    let mut running = Options::of_other_process(process.arguments().into_iter().skip(1))?;
    if running.file.is_relative() {
        // A daemon in the background has changed to `/`.
        let directory = if running.dont_fork {
            fs::read_link(format!("/proc/{}/cwd", process.pid)).ok()
        } else {
            process.variable("PWD").map(PathBuf::from)
        };
        running.file = directory?.join(&running.file);
    }
    Some(running)
}

/// Whether the process exists, even if the caller lacks permission to signal it.
fn is_running(pid: i32) -> bool {
    kill(Pid::from_raw(pid), None) != Err(nix::errno::Errno::ESRCH)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{ProgramName, parse};
    use crate::daemon::process::pid_file::PidFile;
    use crate::exit::Exit;

    #[test]
    fn the_probe_succeeds_only_while_both_processes_run() {
        let directory = tempfile::tempdir().unwrap();
        let [daemon, worker] = ["daemon", "worker"].map(|name| directory.path().join(name));
        let args = ["--alive".into(), "-p".into(), daemon.clone().into(), "-r".into(), worker.clone().into()];
        let parsed = parse(ProgramName::Vrrpd, args).unwrap();
        let status = || alive(&parsed.options).status;
        assert_eq!(status(), Exit::Failure, "no daemon has run");
        let (daemon, worker) = (PidFile::acquire(&daemon).unwrap(), PidFile::acquire(&worker).unwrap());
        daemon.write(std::process::id());
        assert_eq!(status(), Exit::Failure, "no worker has started");
        worker.write(std::process::id());
        assert_eq!(status(), Exit::Success);
        // Larger than any pid that the kernel assigns.
        worker.write(i32::MAX.unsigned_abs());
        assert_eq!(status(), Exit::Failure, "the worker is dead");
        worker.write(std::process::id());
        drop(daemon);
        assert_eq!(status(), Exit::Failure, "the supervisor is gone");
    }
}
