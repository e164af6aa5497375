//! Pid files, which stay locked while the daemon runs.
//!
//! Only a write lock shows that a daemon runs. Every user may read a pid file, and can therefore take a read lock on it.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::unistd::geteuid;
use tracing::warn;
use vrrpd_host::with_suffix;

/// Maximum number of bytes read from a pid file.
const MAX_LENGTH: u64 = 32;
/// How long to wait for the pid file locks of a killed daemon. The kernel releases the other resources of a process first.
pub(crate) const LOCK_RELEASE_TIMEOUT: Duration = Duration::from_millis(500);
/// Interval between attempts to take a lock.
const RETRY_INTERVAL: Duration = Duration::from_millis(5);

/// A locked pid file, removed when dropped.
pub(crate) struct PidFile {
    path: PathBuf,
    file: File,
}

/// Why a pid file could not be acquired.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PidFileError {
    /// Another process holds the lock on the pid file.
    #[error("daemon is already running ({0} is locked)")]
    AlreadyRunning(PathBuf),
    /// Another daemon is running without holding a lock on its pid file.
    #[error("daemon is already running ({path} names {program}, pid {pid})")]
    Running { path: PathBuf, program: String, pid: i32 },
    /// The pid file cannot be created or locked.
    #[error("cannot write pid file {0}: {1}")]
    Unwritable(PathBuf, #[source] io::Error),
}

impl PidFile {
    /// Creates or reuses a pid file and locks it, without writing a pid yet.
    pub(crate) fn acquire(path: &Path) -> Result<Self, PidFileError> {
        let unwritable = |error| PidFileError::Unwritable(path.to_owned(), error);
        loop {
            let mut file = open_or_create(path, 0o644).map_err(unwritable)?;
            // A read lock conflicts only with the lock of a daemon.
            lock_within(&file, libc::F_RDLCK, LOCK_RELEASE_TIMEOUT).map_err(|error| match error {
                Errno::EAGAIN | Errno::EACCES => PidFileError::AlreadyRunning(path.to_owned()),
                _ => unwritable(error.into()),
            })?;
            if lock_within(&file, libc::F_WRLCK, Duration::ZERO).is_err() {
                match replace_with_locked(&file, path) {
                    Ok(Some(new)) => file = new,
                    Ok(None) => continue,
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                        return Err(PidFileError::AlreadyRunning(path.to_owned()));
                    }
                    // A second daemon still detects this one by the pid in the file.
                    Err(error) => warn!(
                        "another process has a read lock on pid file {}, which cannot be replaced: {error}; continuing \
                         without the write lock, so `vrrpd --alive` will fail",
                        path.display()
                    ),
                }
            }
            // A daemon that exited between the open and the lock has unlinked the file.
            if is_linked_at(&file, path) {
                return Ok(Self { path: path.to_owned(), file });
            }
        }
    }

    /// Adopts a pid file inherited through an upgrade, or creates a new one if the file has been unlinked.
    pub(crate) fn inherit(path: &Path, file: OwnedFd) -> Result<Self, PidFileError> {
        let file = File::from(file);
        if is_linked_at(&file, path) { Ok(Self { path: path.to_owned(), file }) } else { Self::acquire(path) }
    }

    /// Replaces the content of the pid file with `pid`.
    pub(crate) fn write(&self, pid: u32) {
        self.write_or_warn(&format!("{pid}\n"));
    }

    /// Empties the pid file after the process has exited, so that no tool signals a reused pid.
    pub(crate) fn clear(&self) {
        self.write_or_warn("");
    }

    fn write_or_warn(&self, text: &str) {
        if let Err(error) = self.file.set_len(0).and_then(|()| self.file.write_all_at(text.as_bytes(), 0)) {
            warn!("cannot write pid file {}: {error}", self.path.display());
        }
    }
}

/// Borrows the pid file's descriptor. A duplicate of it keeps the file locked.
impl AsFd for PidFile {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}

impl Drop for PidFile {
    fn drop(&mut self) {
        if is_linked_at(&self.file, &self.path)
            && let Err(error) = fs::remove_file(&self.path)
        {
            warn!("cannot remove pid file {}: {error}", self.path.display());
        }
    }
}

fn open_or_create(path: &Path, mode: u32) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false).mode(mode);
    options.custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path)
}

/// Replaces the pid file `old`, on which another process has a read lock, with a copy that is locked before any other user
/// can open it. Returns `None` if `old` has been replaced or removed meanwhile.
///
/// # Errors
/// `WouldBlock` if another daemon is replacing the file at this moment.
fn replace_with_locked(old: &File, path: &Path) -> io::Result<Option<File>> {
    // The name is fixed, so that the lock on the copy admits one daemon at a time.
    let temporary = with_suffix(path, "new");
    let new = open_or_create(&temporary, 0o600)?;
    let metadata = new.metadata()?;
    if metadata.uid() != geteuid().as_raw() || metadata.nlink() > 1 {
        return Err(io::ErrorKind::AlreadyExists.into());
    }
    lock_within(&new, libc::F_WRLCK, LOCK_RELEASE_TIMEOUT)?;
    if !is_linked_at(&new, &temporary) {
        return Ok(None);
    }
    if !is_linked_at(old, path) {
        return fs::remove_file(&temporary).map(|()| None);
    }
    // The old pid is still needed to find an orphaned process.
    new.set_len(0)?;
    io::copy(&mut old.take(MAX_LENGTH), &mut &new)?;
    fs::rename(&temporary, path).inspect_err(|_| drop(fs::remove_file(&temporary)))?;
    // The file is in place, so a failure from here on only leaves it private.
    if let Ok(metadata) = old.metadata() {
        drop(new.set_permissions(metadata.permissions()));
        drop(fchown(&new, Some(metadata.uid()), Some(metadata.gid())));
    }
    Ok(Some(new))
}

/// Returns the pid in a pid file, whether or not that process runs.
pub(crate) fn read_pid(path: &Path) -> Option<i32> {
    let text = io::read_to_string(open(path)?.take(MAX_LENGTH)).ok()?;
    text.trim().parse().ok().filter(|pid| *pid > 0)
}

/// Returns the pid in a pid file if a process has locked that file.
pub(crate) fn locked_pid(path: &Path) -> Option<i32> {
    read_pid(path).filter(|_| is_locked(path))
}

/// Whether a process holds a write lock on the file, as a running daemon does.
pub(crate) fn is_locked(path: &Path) -> bool {
    let mut held = whole_file(libc::F_RDLCK);
    open(path).is_some_and(|file| fcntl(&file, FcntlArg::F_OFD_GETLK(&mut held)).is_ok())
        && i32::from(held.l_type) != libc::F_UNLCK
}

/// Whether this process lacks the permission to find out if the file is locked.
pub(crate) fn is_forbidden(path: &Path) -> bool {
    try_open(path).is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
}

fn open(path: &Path) -> Option<File> {
    try_open(path).ok()
}

/// Opens a pid file for reading, without blocking if the path is a FIFO.
fn try_open(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(path)
}

/// Tries to lock a whole file until `timeout` has passed. It takes an open file description lock, as keepalived does, so that
/// each daemon detects the other.
pub(crate) fn lock_within(file: &File, kind: i32, timeout: Duration) -> nix::Result<()> {
    let deadline = Instant::now() + timeout;
    loop {
        match fcntl(file, FcntlArg::F_OFD_SETLK(&whole_file(kind))).map(drop) {
            Err(Errno::EAGAIN | Errno::EACCES) if Instant::now() < deadline => thread::sleep(RETRY_INTERVAL),
            result => return result,
        }
    }
}

/// Describes a lock of this `kind` on a whole file.
pub(crate) fn whole_file(kind: i32) -> libc::flock {
    libc::flock { l_type: kind as i16, l_whence: libc::SEEK_SET as i16, l_start: 0, l_len: 0, l_pid: 0 }
}

fn is_linked_at(file: &File, path: &Path) -> bool {
    match (file.metadata(), fs::symlink_metadata(path)) {
        (Ok(ours), Ok(linked)) => (ours.dev(), ours.ino()) == (linked.dev(), linked.ino()),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_daemon_cannot_acquire_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pid");
        let first = PidFile::acquire(&path).unwrap();
        first.write(42);
        assert!(matches!(PidFile::acquire(&path), Err(PidFileError::AlreadyRunning(_))));
        assert_eq!(fs::read_to_string(&path).unwrap(), "42\n");
        assert_eq!(locked_pid(&path), Some(42));
        drop(first);
        assert!(!path.exists());
        PidFile::acquire(&path).unwrap();
    }

    #[test]
    fn a_read_lock_neither_blocks_a_start_nor_counts_as_a_daemon() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pid");
        fs::write(&path, "42\n").unwrap();
        let reader = File::open(&path).unwrap();
        lock_within(&reader, libc::F_RDLCK, Duration::ZERO).unwrap();
        assert_eq!(locked_pid(&path), None);
        let _acquired = PidFile::acquire(&path).unwrap();
        assert_eq!(locked_pid(&path), Some(42));
        assert_eq!(fs::metadata(&path).unwrap().mode(), reader.metadata().unwrap().mode());
        assert!(matches!(PidFile::acquire(&path), Err(PidFileError::AlreadyRunning(_))));
        // A daemon that had opened the old file too must not replace the new one.
        assert!(replace_with_locked(&reader, &path).unwrap().is_none());
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_stale_file_is_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pid");
        fs::write(&path, "123456789\n").unwrap();
        assert_eq!(locked_pid(&path), None, "the file is not locked");
        PidFile::acquire(&path).unwrap().write(7);
        assert!(!path.exists());
    }

    #[test]
    fn a_fifo_or_directory_yields_no_pid_and_does_not_block() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("fifo");
        nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRUSR).unwrap();
        assert_eq!([read_pid(&path), locked_pid(&path), read_pid(dir.path())], [None; 3]);
    }

    #[test]
    fn symlinks_and_missing_directories_are_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("link");
        std::os::unix::fs::symlink(dir.path().join("target"), &path).unwrap();
        for path in [path, dir.path().join("none/pid")] {
            assert!(matches!(PidFile::acquire(&path), Err(PidFileError::Unwritable(..))), "{path:?}");
        }
    }
}
