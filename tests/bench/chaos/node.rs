//! Controls and inspects the daemon on one host.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use vrrpd_test_support::lan::{Daemon, Host};

use super::instance::configuration;

pub(super) struct Node<'a> {
    number: usize,
    host: &'a Host,
    program: &'a Path,
    directory: &'a Path,
    daemon: Option<Daemon<'a>>,
    /// Number of log bytes that have already been returned.
    log_offset: usize,
}

impl<'a> Node<'a> {
    pub(super) fn start(
        number: usize,
        host: &'a Host,
        program: &'a Path,
        directory: &'a Path,
    ) -> io::Result<Self> {
        let mut node = Self { number, host, program, directory, daemon: None, log_offset: 0 };
        node.set_health(true)?;
        node.restart()?;
        Ok(node)
    }

    /// Kills every process on the host and starts the daemon.
    pub(super) fn restart(&mut self) -> io::Result<()> {
        self.kill();
        let text = self.configuration(false);
        self.daemon = Some(Daemon::start(self.host, self.program, self.directory, &text)?);
        self.log_offset = 0;
        Ok(())
    }

    pub(super) fn stop(&mut self) -> io::Result<()> {
        self.daemon.as_mut().map_or(Ok(()), Daemon::stop)
    }

    /// Kills every process on the host with SIGKILL.
    pub(super) fn kill(&mut self) {
        self.daemon = None;
    }

    /// Replaces the configuration with `text` and sends SIGHUP.
    pub(super) fn reload(&self, text: &str) -> io::Result<()> {
        fs::write(self.file("conf"), text)?;
        self.signal(Signal::SIGHUP)
    }

    pub(super) fn configuration(&self, swapped: bool) -> String {
        configuration(self.number, &self.health(), swapped)
    }

    /// Sends a signal to the daemon's main process.
    pub(super) fn signal(&self, signal: Signal) -> io::Result<()> {
        self.daemon.as_ref().map_or(Ok(()), |daemon| Ok(kill(daemon.pid(), signal)?))
    }

    pub(super) fn signal_all(&self, signal: Signal) -> io::Result<()> {
        self.host.processes().into_iter().try_for_each(|pid| Ok(kill(pid, signal)?))
    }

    /// Returns the pid of the VRRP process.
    pub(super) fn worker(&self) -> io::Result<Pid> {
        let text = fs::read_to_string(self.file("vrrp"))?;
        text.trim().parse().map(Pid::from_raw).map_err(io::Error::other)
    }

    /// Makes the node's health check pass or fail.
    pub(super) fn set_health(&self, good: bool) -> io::Result<()> {
        if good { fs::write(self.health(), "") } else { fs::remove_file(self.health()) }
    }

    fn health(&self) -> PathBuf {
        self.file("health")
    }

    fn file(&self, suffix: &str) -> PathBuf {
        self.directory.join(format!("{}.{suffix}", self.number + 1))
    }

    /// Counts the open descriptors of the main process and the VRRP process.
    pub(super) fn descriptors(&self) -> io::Result<usize> {
        let count = |pid: Pid| fs::read_dir(format!("/proc/{pid}/fd")).map(Iterator::count);
        let supervisor = self.daemon.as_ref().map_or(Ok(0), |daemon| count(daemon.pid()))?;
        Ok(supervisor + count(self.worker()?)?)
    }

    /// Counts the processes on the host whose parent has exited, apart from the daemon's main process.
    pub(super) fn orphans(&self) -> usize {
        let (all, first) = (self.host.processes(), self.daemon.as_ref().map(Daemon::pid));
        let parent = |pid: &Pid| {
            let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
            stat.rsplit_once(") ")?.1.split(' ').nth(1)?.parse().ok().map(Pid::from_raw)
        };
        let is_orphan =
            |pid: &&Pid| Some(**pid) != first && parent(pid).is_some_and(|parent| !all.contains(&parent));
        all.iter().filter(is_orphan).count()
    }

    /// Returns what the daemon has logged since the previous call.
    pub(super) fn take_log(&mut self) -> String {
        let log = self.daemon.as_ref().map(Daemon::log).unwrap_or_default();
        let news = log.get(self.log_offset..).unwrap_or_default().to_owned();
        self.log_offset = log.len();
        news
    }
}
