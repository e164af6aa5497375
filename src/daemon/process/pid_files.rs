//! The pid files of both processes: taken before anything is touched that a running daemon may hold.

use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::Path;
use std::time::Duration;

use tracing::{info, warn};
use vrrpd_sys::kernel;

use super::other_daemon::{OtherDaemon, Role};
use super::pid_file::{LAST_BREATH, PidFile, PidFileError};
use super::pid_paths::PidPaths;
use super::shm_owner::ShmOwner;
use super::signals;
use crate::cli::Options;
use crate::daemon::systemd;

/// How long a keepalived may take to end that a service manager stops in favour of us: it starts us at the same time.
const HANDOVER: Duration = Duration::from_secs(10);
/// Between two looks at it.
const LOOK: Duration = Duration::from_millis(20);

/// The pid files of both processes.
pub(in crate::daemon) struct PidFiles {
    /// Dropped first, while the locks still keep the next daemon from starting.
    _shm_owner: Option<ShmOwner>,
    /// False with `-P`, where the checker process only runs `lvs_sync_daemon` and the pid file belongs to another daemon.
    writes_checkers: bool,
    worker: PidFile,
    /// That of the process that balances, once there was one.
    checkers: Option<PidFile>,
    /// The same of the process that speaks BFD.
    bfd: Option<PidFile>,
    /// After that, so that it is dropped later: it says that the daemon as a whole runs.
    daemon: PidFile,
    /// Their directories go last.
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
    /// Locks the pid files, unless a running daemon owns the pid file of a process that `options` enable.
    pub(in crate::daemon) fn take(paths: PidPaths, options: &Options) -> Result<Self, PidFileError> {
        // First, for what is taken is removed in the end.
        let timeout = if systemd::started_us() { HANDOVER } else { LAST_BREATH };
        until_nobody_runs(&paths, options, timeout)?;
        paths.create_directories();
        let directories = PidDirectories(paths);
        let daemon = PidFile::take(&directories.0.daemon)?;
        let worker = PidFile::take(&directories.0.worker)?;
        Ok(Self::new(directories, [daemon, worker], None, options))
    }

    fn new(
        directories: PidDirectories,
        [daemon, worker]: [PidFile; 2],
        checkers: Option<PidFile>,
        options: &Options,
    ) -> Self {
        let _shm_owner = ShmOwner::register(&directories.0.worker);
        let writes_checkers = Role::Checker.is_enabled(options);
        let checkers = checkers.filter(|_| writes_checkers);
        Self { _shm_owner, writes_checkers, worker, checkers, bfd: None, daemon, directories }
    }

    /// Those that the program before this one held: that of the daemon, of its worker, and of the process that balances.
    pub(in crate::daemon) fn left_open(
        paths: PidPaths,
        [daemon, worker]: [OwnedFd; 2],
        checkers: Option<OwnedFd>,
        options: &Options,
    ) -> Result<Self, PidFileError> {
        // That program may have removed them.
        paths.create_directories();
        let directories = PidDirectories(paths);
        let daemon = PidFile::left_open(&directories.0.daemon, daemon)?;
        let worker = PidFile::left_open(&directories.0.worker, worker)?;
        let checkers = checkers.map(|file| PidFile::left_open(&directories.0.others[0], file)).transpose()?;
        Ok(Self::new(directories, [daemon, worker], checkers, options))
    }

    /// Them, in that order.
    pub(in crate::daemon) fn open(&self) -> ([BorrowedFd<'_>; 2], Option<BorrowedFd<'_>>) {
        ([self.daemon.as_fd(), self.worker.as_fd()], self.checkers.as_ref().map(AsFd::as_fd))
    }

    pub(in crate::daemon) fn note_daemon(&mut self) {
        self.daemon.write(std::process::id());
    }

    pub(in crate::daemon) fn note(&mut self, worker: Option<u32>) {
        match worker {
            Some(pid) => self.worker.write(pid),
            None => self.worker.clear(),
        }
    }

    /// The same for the process that balances. Without its file it balances all the same.
    pub(in crate::daemon) fn note_checkers(&mut self, pid: Option<u32>) {
        if self.writes_checkers {
            note(&mut self.checkers, &self.directories.0.others[0], pid);
        }
    }

    /// The same for the process that speaks BFD.
    pub(in crate::daemon) fn note_bfd(&mut self, pid: Option<u32>) {
        note(&mut self.bfd, &self.directories.0.others[1], pid);
    }

    /// Where they are.
    pub(in crate::daemon) fn paths(&self) -> &PidPaths {
        &self.directories.0
    }
}

fn note(file: &mut Option<PidFile>, path: &Path, pid: Option<u32>) {
    let Some(pid) = pid else { return *file = None };
    if file.is_none() {
        match PidFile::take(path) {
            Ok(taken) => *file = Some(taken),
            Err(error) => warn!("{error}"),
        }
    }
    file.iter_mut().for_each(|file| file.write(pid));
}

fn until_nobody_runs(paths: &PidPaths, options: &Options, timeout: Duration) -> Result<(), PidFileError> {
    let until = kernel::now() + timeout;
    let mut told = timeout == LAST_BREATH;
    while let Some((path, other)) = who_runs(paths, options) {
        if kernel::now() >= until {
            return Err(PidFileError::Running(path.to_owned(), other));
        }
        if !std::mem::replace(&mut told, true) {
            info!("{} still runs (pid {}); waiting for its end", other.program, other.pid);
        }
        signals::rest(LOOK);
    }
    Ok(())
}

fn who_runs<'p>(paths: &'p PidPaths, options: &Options) -> Option<(&'p Path, OtherDaemon)> {
    let [checkers, bfd] = &paths.others;
    let named = [
        (&paths.daemon, Role::Daemon),
        (&paths.worker, Role::Vrrp),
        (checkers, Role::Checker),
        (bfd, Role::Bfd),
    ];
    let mut enabled = named.into_iter().filter(|(_, role)| role.is_enabled(options));
    enabled.find_map(|(path, role)| Some((path.as_path(), OtherDaemon::named_in(path, role)?)))
}
