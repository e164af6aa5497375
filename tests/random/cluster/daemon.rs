//! Starts, reloads and stops keepalived or vrrpd with a private `/run`, so that both use their default paths.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use vrrpd_test_support::command::run;
use vrrpd_test_support::namespace::{Namespace, enter_private_mounts};

use super::journal::Journal;
use crate::clock::wait_until;

const START_TIMEOUT: Duration = Duration::from_secs(30);
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Daemon {
    program: PathBuf,
    /// The directory that is mounted on the daemon's `/run`.
    directory: PathBuf,
    mount_namespace: File,
    log: File,
    child: Option<Child>,
}

impl Daemon {
    pub(super) fn new(program: &Path, directory: &Path, network: &Namespace) -> io::Result<Self> {
        let mount_namespace = network.inside(|| {
            enter_private_mounts();
            run("mount", &["--bind", &directory.to_string_lossy(), "/run"]);
            run("mount", &["-t", "tmpfs", "tmpfs", "/dev/shm"]);
            run("mount", &["-t", "sysfs", "sysfs", "/sys"]);
            File::open("/proc/thread-self/ns/mnt")
        })?;
        let log = File::options().create(true).append(true).open(directory.join("log"))?;
        Ok(Self { program: program.into(), directory: directory.into(), mount_namespace, log, child: None })
    }

    /// Starts the daemon and waits for its first notify script, before which SIGHUP might terminate it.
    pub(super) fn start(&mut self, network: &Namespace) -> io::Result<()> {
        let scripts_before = Journal::read(&self.directory).scripts_started();
        let mut command = Command::new(&self.program);
        command.args(["-n", "-l", "-D", "-G", "-f", "/run/keepalived.conf"]);
        command.env("TMPDIR", "/run").env("STATE_DIRECTORY", "/run");
        command.stdin(Stdio::null()).stdout(self.log.try_clone()?).stderr(self.log.try_clone()?);
        self.child = Some(network.inside(|| {
            // A thread cannot change its mount namespace while it shares its root directory with other threads.
            unshare(CloneFlags::CLONE_FS)?;
            setns(&self.mount_namespace, CloneFlags::CLONE_NEWNS)?;
            command.spawn()
        })?);

        // A daemon that fails to start is a result for the judge, and no error of the test.
        wait_until(START_TIMEOUT, || {
            !self.is_running() || Journal::read(&self.directory).scripts_started() > scripts_before
        });
        Ok(())
    }

    pub(super) fn stop(&mut self) -> io::Result<()> {
        self.signal(Signal::SIGTERM)?;
        if wait_until(STOP_TIMEOUT, || !self.is_running()) {
            return Ok(());
        }
        Err(io::Error::other(format!("{} still runs {STOP_TIMEOUT:?} after SIGTERM", self.program.display())))
    }

    /// Replaces the configuration, and reloads the daemon if it is running.
    pub(super) fn configure(&mut self, configuration: &str) -> io::Result<()> {
        // The daemon may still be reading the file for the previous reload.
        let draft = self.directory.join("draft.conf");
        fs::write(&draft, configuration)?;
        fs::rename(draft, self.directory.join("keepalived.conf"))?;
        self.signal(Signal::SIGHUP)
    }

    pub(super) fn is_running(&mut self) -> bool {
        self.child.as_mut().is_some_and(|child| matches!(child.try_wait(), Ok(None)))
    }

    pub(super) fn annotate_log(&mut self, text: &str) -> io::Result<()> {
        self.log.write_all(format!("== {text}\n").as_bytes())
    }

    /// Returns the daemon's output, followed by the journal of its notify scripts.
    pub(super) fn log(&self) -> io::Result<String> {
        let log = fs::read(self.directory.join("log"))?;
        let journal = fs::read_to_string(self.directory.join("journal"))?;
        Ok(format!("{}== notifications\n{journal}", String::from_utf8_lossy(&log)))
    }

    fn signal(&mut self, signal: Signal) -> io::Result<()> {
        if self.is_running()
            && let Some(child) = &self.child
        {
            kill(Pid::from_raw(child.id().cast_signed()), signal)?;
        }
        Ok(())
    }
}
