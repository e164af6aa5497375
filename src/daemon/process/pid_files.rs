//! The pid files of all of the daemon's processes. They are locked before anything is touched that a running daemon may own.

use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_sys::kernel;

use super::other_daemon::{OtherDaemon, Role};
use super::pid_file::{LOCK_RELEASE_TIMEOUT, PidFile, PidFileError};
use super::pid_paths::PidPaths;
use super::shm_owner::ShmOwner;
use super::signals;
use crate::cli::Options;
use crate::daemon::systemd;

/// How long to wait for the exit of another daemon under systemd, which stops keepalived and starts vrrpd at the same time.
const OTHER_DAEMON_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval between checks whether another daemon has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The locked pid files of the supervisor and the VRRP process. The order of the fields is the order of their removal.
pub(crate) struct PidFiles {
    /// Marks this daemon as the owner of its files in `/dev/shm`. This field must be dropped before the pid files,
    /// whose locks keep the next daemon from starting.
    _shm_owner: Option<ShmOwner>,
    /// Whether this daemon writes the checker pid file. A VRRP-only daemon (`-P`) does not: its checker process
    /// only runs `lvs_sync_daemon`, and the pid file belongs to another daemon.
    writes_checker: bool,
    vrrp: Arc<PidFile>,
    /// The checker process's pid file as inherited in an upgrade; `None` once it has been taken for use.
    checker: Option<PidFile>,
    /// The supervisor's pid file. It is removed after the others, because it shows that the daemon as a whole
    /// is running.
    daemon: PidFile,
    directories: PidDirectories,
}

/// Removes the directories of the pid files when dropped.
struct PidDirectories(PidPaths);

impl Drop for PidDirectories {
    fn drop(&mut self) {
        self.0.remove_directories();
    }
}

impl PidFiles {
    /// Creates and locks the daemon's pid files. Fails if another daemon already runs a process that `options` enable.
    pub(crate) fn acquire(paths: PidPaths, options: &Options) -> Result<Self, PidFileError> {
        // Checked first, because a pid file that has been acquired is removed on failure.
        let timeout = if systemd::is_listening() { OTHER_DAEMON_TIMEOUT } else { LOCK_RELEASE_TIMEOUT };
        wait_for_other_daemon(&paths, options, timeout)?;
        paths.create_directories();
        let directories = PidDirectories(paths);
        let daemon = PidFile::acquire(&directories.0.daemon)?;
        let vrrp = PidFile::acquire(&directories.0.worker)?;
        Ok(Self::new(directories, [daemon, vrrp], None, options))
    }

    /// Adopts the locked pid files that the previous binary has handed over in an upgrade.
    pub(crate) fn inherit(
        paths: PidPaths,
        [daemon, vrrp]: [OwnedFd; 2],
        checker: Option<OwnedFd>,
        options: &Options,
    ) -> Result<Self, PidFileError> {
        // The previous binary may have removed the directories.
        paths.create_directories();
        let directories = PidDirectories(paths);
        let daemon = PidFile::inherit(&directories.0.daemon, daemon)?;
        let vrrp = PidFile::inherit(&directories.0.worker, vrrp)?;
        let checker = checker.map(|file| PidFile::inherit(&directories.0.others[0], file)).transpose()?;
        Ok(Self::new(directories, [daemon, vrrp], checker, options))
    }

    fn new(
        directories: PidDirectories,
        [daemon, vrrp]: [PidFile; 2],
        checker: Option<PidFile>,
        options: &Options,
    ) -> Self {
        let _shm_owner = ShmOwner::register(&directories.0.worker);
        let writes_checker = Role::Checker.is_enabled(options);
        let checker = checker.filter(|_| writes_checker);
        Self { _shm_owner, writes_checker, vrrp: Arc::new(vrrp), checker, daemon, directories }
    }

    /// Returns the pid files of the supervisor and the VRRP process, in that order.
    pub(crate) fn descriptors(&self) -> [BorrowedFd<'_>; 2] {
        [self.daemon.as_fd(), self.vrrp.as_fd()]
    }

    /// Writes the pid of this process to the daemon's pid file.
    pub(crate) fn write_daemon_pid(&self) {
        self.daemon.write(std::process::id());
    }

    /// Returns the pid file for the VRRP process.
    pub(crate) fn vrrp(&self) -> ChildPidFile {
        ChildPidFile { storage: Storage::Permanent(self.vrrp.clone()), pid: None }
    }

    /// Returns the pid file for the checker process, including the lock that an upgrade has handed over.
    pub(crate) fn take_checker(&mut self) -> ChildPidFile {
        if !self.writes_checker {
            return ChildPidFile::default();
        }
        let storage = Storage::Temporary(self.paths().others[0].clone(), self.checker.take());
        ChildPidFile { storage, pid: None }
    }

    /// Returns the pid file for the BFD process.
    pub(crate) fn bfd(&self) -> ChildPidFile {
        ChildPidFile { storage: Storage::Temporary(self.paths().others[1].clone(), None), pid: None }
    }

    pub(crate) fn paths(&self) -> &PidPaths {
        &self.directories.0
    }
}

/// The pid file of a supervised child process; the default value stands for no pid file. It must be dropped before
/// [`PidFiles`], which removes the directory.
#[derive(Default)]
pub(crate) struct ChildPidFile {
    storage: Storage,
    /// The PID that was last written to the child's pid file.
    pid: Option<u32>,
}

#[derive(Default)]
enum Storage {
    #[default]
    None,
    /// A pid file that stays locked even while no child runs, because its lock protects the daemon's runtime
    /// files.
    Permanent(Arc<PidFile>),
    /// A pid file that exists only while the child runs. If it cannot be created, the child runs without it.
    Temporary(PathBuf, Option<PidFile>),
}

impl ChildPidFile {
    /// Writes the pid of the child to its pid file, or clears the file if no child runs.
    /// Does nothing if the pid is unchanged.
    pub(crate) fn update(&mut self, pid: Option<u32>) {
        if std::mem::replace(&mut self.pid, pid) == pid {
            return;
        }
        match (&mut self.storage, pid) {
            (Storage::None, _) => {}
            (Storage::Permanent(file), Some(pid)) => file.write(pid),
            (Storage::Permanent(file), None) => file.clear(),
            (Storage::Temporary(_, Some(file)), Some(pid)) => file.write(pid),
            (Storage::Temporary(path, file), Some(pid)) => match PidFile::acquire(path) {
                Ok(acquired) => file.insert(acquired).write(pid),
                Err(error) => warn!("{error}"),
            },
            (Storage::Temporary(_, file), None) => *file = None,
        }
    }

    pub(crate) fn as_fd(&self) -> Option<BorrowedFd<'_>> {
        match &self.storage {
            Storage::None => None,
            Storage::Permanent(file) => Some(file.as_fd()),
            Storage::Temporary(_, file) => file.as_ref().map(AsFd::as_fd),
        }
    }
}

fn wait_for_other_daemon(paths: &PidPaths, options: &Options, timeout: Duration) -> Result<(), PidFileError> {
    let deadline = kernel::now() + timeout;
    let mut should_log = timeout != LOCK_RELEASE_TIMEOUT;
    while let Some((path, OtherDaemon { pid, program })) = find_other_daemon(paths, options) {
        if kernel::now() >= deadline {
            return Err(PidFileError::Running { path: path.to_owned(), program, pid });
        }
        if std::mem::take(&mut should_log) {
            info!("Waiting for the previous {program} process (pid {pid}) to exit");
        }
        signals::interruptible_sleep(POLL_INTERVAL);
    }
    Ok(())
}

fn find_other_daemon<'p>(paths: &'p PidPaths, options: &Options) -> Option<(&'p Path, OtherDaemon)> {
    let [checker, bfd] = &paths.others;
    let files = [
        (&paths.daemon, Role::Daemon),
        (&paths.worker, Role::Vrrp),
        (checker, Role::Checker),
        (bfd, Role::Bfd),
    ];
    let mut enabled = files.into_iter().filter(|(_, role)| role.is_enabled(options));
    enabled.find_map(|(path, role)| Some((path.as_path(), OtherDaemon::named_in(path, role)?)))
}
