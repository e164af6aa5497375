//! Starts and controls a vrrpd or keepalived on a [`Host`].

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::host::{Host, now};

/// Name of the optional directory, next to a daemon's program, with private copies of its libraries.
pub const LIBRARIES: &str = "libraries";
/// The first argument with which [`Daemon::start_embedded`] runs the current executable.
const DAEMON: &str = "daemon";

/// Returns the arguments for `vrrpd::main` if this process is part of a daemon from [`Daemon::start_embedded`].
pub fn daemon_arguments() -> Option<impl Iterator<Item = OsString>> {
    let mut arguments: Vec<OsString> = std::env::args_os().collect();
    match arguments.get(1)?.to_str()? {
        // The daemon's workers repeat its command line.
        DAEMON => drop(arguments.remove(1)),
        // Helper processes such as `__script` have a command line of their own.
        role if role.starts_with("__") => {}
        _ => return None,
    }
    Some(arguments.into_iter())
}

/// A running daemon. Dropping it kills every process on its host.
pub struct Daemon<'a> {
    host: &'a Host,
    child: Child,
    /// When the process was spawned, which is after its configuration was written.
    pub began: Instant,
    configuration: PathBuf,
    checker_pid_file: PathBuf,
    log: PathBuf,
}

impl<'a> Daemon<'a> {
    /// Starts `program` on `host`. Its configuration, log, pid files and dumps are written to `directory`.
    pub fn start(host: &'a Host, program: &Path, directory: &Path, configuration: &str) -> io::Result<Self> {
        Self::spawn(host, Command::new(program), directory, configuration)
    }

    /// Starts a vrrpd on `host` by running the current executable, whose `main` must handle [`daemon_arguments`].
    pub fn start_embedded(host: &'a Host, directory: &Path, configuration: &str) -> io::Result<Self> {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg(DAEMON);
        Self::spawn(host, command, directory, configuration)
    }

    fn spawn(
        host: &'a Host,
        mut command: Command,
        directory: &Path,
        configuration: &str,
    ) -> io::Result<Self> {
        let file = |suffix: &str| directory.join(format!("{}.{suffix}", host.number()));
        fs::write(file("conf"), configuration)?;
        command.args(["-n", "-l", "-D", "-G", "-f"]).arg(file("conf"));
        for (option, suffix) in [("-p", "pid"), ("-r", "vrrp"), ("-c", "checkers"), ("-b", "bfd")] {
            command.arg(option).arg(file(suffix));
        }
        // Dumps are written to TMPDIR, and the history to STATE_DIRECTORY.
        command.env("TMPDIR", directory).env("STATE_DIRECTORY", directory);
        let libraries = Path::new(command.get_program()).with_file_name(LIBRARIES);
        command.envs(libraries.exists().then_some(("LD_LIBRARY_PATH", libraries)));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(File::create(file("log"))?);
        let began = Instant::now();
        let child = host.inside(move || command.spawn())?;
        Ok(Self {
            host,
            child,
            began,
            configuration: file("conf"),
            checker_pid_file: file("checkers"),
            log: file("log"),
        })
    }

    /// Runs a subcommand such as `status` against a daemon from [`Self::start_embedded`].
    pub fn subcommand(&self, arguments: &[&str]) -> io::Result<Output> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args([DAEMON, "-r"]).arg(self.configuration.with_extension("vrrp")).args(arguments);
        self.host.inside(move || command.output())
    }

    /// Returns the pid of the main process.
    pub fn pid(&self) -> Pid {
        Pid::from_raw(self.child.id().cast_signed())
    }

    /// Returns the pid file by which vrrpd's subcommands find this daemon.
    pub fn vrrp_pid_file(&self) -> PathBuf {
        self.checker_pid_file.with_extension("vrrp")
    }

    /// Returns the pid of the checker process.
    pub fn checker(&self) -> io::Result<Pid> {
        let pid = fs::read_to_string(&self.checker_pid_file)?.trim().parse().map_err(io::Error::other)?;
        Ok(Pid::from_raw(pid))
    }

    /// Replaces the configuration file, for a later [`Self::reload`].
    pub fn configure(&self, configuration: &str) -> io::Result<()> {
        fs::write(&self.configuration, configuration)
    }

    /// Sends SIGHUP.
    pub fn reload(&self) -> io::Result<()> {
        Ok(kill(self.pid(), Signal::SIGHUP)?)
    }

    /// Sends SIGTERM and waits for the daemon to exit. Fails if it has exited before.
    pub fn stop(&mut self) -> io::Result<()> {
        if let Some(status) = self.child.try_wait()? {
            return Err(
                self.with_log(&io::Error::other(format!("the daemon has exited by itself: {status}")))
            );
        }
        kill(self.pid(), Signal::SIGTERM)?;
        self.child.wait().map(|_status| ())
    }

    /// Like [`Self::stop`], but also fails if a worker process has been restarted, which invalidates a measurement.
    pub fn finish(&mut self) -> io::Result<()> {
        let log = self.log();
        for worker in ["VRRP", "Healthcheck"] {
            if log.matches(&format!("Starting {worker} child process")).count() > 1 {
                return Err(
                    self.with_log(&io::Error::other(format!("the {worker} process has been restarted")))
                );
            }
        }
        self.stop()
    }

    /// Kills every process on the host at once, and returns the time at which that was done.
    pub fn kill(&mut self) -> Duration {
        self.host.kill_all();
        let killed = now();
        let _status = self.child.wait();
        killed
    }

    pub fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Appends the daemon's log to an error.
    pub fn with_log(&self, error: &io::Error) -> io::Error {
        io::Error::other(format!("{error}\nlog of the daemon:\n{}", self.log()))
    }
}

impl Drop for Daemon<'_> {
    fn drop(&mut self) {
        self.kill();
    }
}
