//! Files that say which process runs, locked while it does.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use tracing::warn;

use super::other_daemon::OtherDaemon;

/// More than any number of a process has digits.
const MOST_READ: u64 = 32;
/// How long a daemon that was killed may hold its locks: the kernel takes everything else from it first.
pub(in crate::daemon) const LAST_BREATH: Duration = Duration::from_millis(500);
/// Between two looks at a lock.
const LOOK: Duration = Duration::from_millis(5);

/// A pid file of ours; removed when dropped.
pub(in crate::daemon) struct PidFile {
    path: PathBuf,
    file: File,
}

/// Why there is none.
#[derive(Debug, thiserror::Error)]
pub(in crate::daemon) enum PidFileError {
    /// Another process holds the lock.
    #[error("daemon is already running ({0} is locked)")]
    AlreadyRunning(PathBuf),
    /// Another daemon runs that holds no lock.
    #[error("daemon is already running ({0} names {program}, pid {pid})", program = .1.program, pid = .1.pid)]
    Running(PathBuf, OtherDaemon),
    /// The file cannot be made.
    #[error("cannot write pid file {0}: {1}")]
    Unwritable(PathBuf, #[source] io::Error),
}

impl PidFile {
    /// Takes the file for this process tree; a stale one is overwritten. No process is written into it yet.
    pub(in crate::daemon) fn take(path: &Path) -> Result<Self, PidFileError> {
        let unwritable = |error| PidFileError::Unwritable(path.to_owned(), error);
        loop {
            let file = OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(false)
                .mode(0o644)
                .custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK)
                .open(path)
                .map_err(unwritable)?;
            match lock_within(&file, libc::F_WRLCK, LAST_BREATH) {
                Ok(()) => {}
                Err(Errno::EAGAIN | Errno::EACCES) => {
                    return Err(PidFileError::AlreadyRunning(path.to_owned()));
                }
                Err(error) => return Err(unwritable(error.into())),
            }
            // A daemon that ended between our open and our lock has removed the file that we hold.
            if is_still_there(&file, path) {
                return Ok(Self { path: path.to_owned(), file });
            }
        }
    }

    /// The one that the program before this one held, or another one when it has gone from its place.
    pub(in crate::daemon) fn left_open(path: &Path, file: OwnedFd) -> Result<Self, PidFileError> {
        let file = File::from(file);
        if is_still_there(&file, path) { Ok(Self { path: path.to_owned(), file }) } else { Self::take(path) }
    }

    /// Writes the process into it.
    pub(in crate::daemon) fn write(&mut self, pid: u32) {
        self.tell(&format!("{pid}\n"));
    }

    /// The process is gone: its number may soon be that of another one, which nobody is to signal.
    pub(in crate::daemon) fn clear(&mut self) {
        self.tell("");
    }

    fn tell(&mut self, text: &str) {
        if let Err(error) = self.replace(text) {
            warn!("cannot write pid file {}: {error}", self.path.display());
        }
    }

    fn replace(&mut self, text: &str) -> io::Result<()> {
        use std::io::Seek;
        self.file.set_len(0)?;
        self.file.rewind()?;
        self.file.write_all(text.as_bytes())
    }
}

/// Whoever has it holds the lock.
impl AsFd for PidFile {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}

impl Drop for PidFile {
    fn drop(&mut self) {
        if is_still_there(&self.file, &self.path)
            && let Err(error) = fs::remove_file(&self.path)
        {
            warn!("cannot remove pid file {}: {error}", self.path.display());
        }
    }
}

/// The process that is named in the file, whether or not it runs.
pub(in crate::daemon) fn named(path: &Path) -> Option<i32> {
    number_in(open(path)?)
}

/// The same if somebody holds the file.
pub(in crate::daemon) fn holder(path: &Path) -> Option<i32> {
    named(path).filter(|_| is_locked(path))
}

/// Whether any process holds a lock on the file.
pub(in crate::daemon) fn is_locked(path: &Path) -> bool {
    let mut held = whole_file(libc::F_WRLCK);
    open(path).is_some_and(|file| fcntl(&file, FcntlArg::F_OFD_GETLK(&mut held)).is_ok())
        && i32::from(held.l_type) != libc::F_UNLCK
}

/// To be read, without a wait for whoever writes to what is no file.
fn open(path: &Path) -> Option<File> {
    OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(path).ok()
}

fn number_in(file: File) -> Option<i32> {
    let mut text = String::new();
    file.take(MOST_READ).read_to_string(&mut text).ok()?;
    text.trim().parse().ok().filter(|pid| *pid > 0)
}

/// Tries for so long.
pub(in crate::daemon) fn lock_within(file: &File, kind: i32, patience: Duration) -> nix::Result<()> {
    let until = Instant::now() + patience;
    loop {
        match lock(file, kind) {
            Err(Errno::EAGAIN | Errno::EACCES) if Instant::now() < until => thread::sleep(LOOK),
            answer => return answer,
        }
    }
}

/// The kind of lock that keepalived takes, so that each sees the other's.
fn lock(file: &File, kind: i32) -> nix::Result<()> {
    fcntl(file, FcntlArg::F_OFD_SETLK(&whole_file(kind))).map(drop)
}

fn whole_file(kind: i32) -> libc::flock {
    libc::flock { l_type: kind as i16, l_whence: libc::SEEK_SET as i16, l_start: 0, l_len: 0, l_pid: 0 }
}

fn is_still_there(file: &File, path: &Path) -> bool {
    match (file.metadata(), fs::symlink_metadata(path)) {
        (Ok(ours), Ok(there)) => (ours.dev(), ours.ino()) == (there.dev(), there.ino()),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_daemon_is_told_that_it_is_the_second() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pid");
        let mut first = PidFile::take(&path).unwrap();
        first.write(42);
        assert!(matches!(PidFile::take(&path), Err(PidFileError::AlreadyRunning(_))));
        assert_eq!(fs::read_to_string(&path).unwrap(), "42\n");
        assert_eq!(holder(&path), Some(42));
        drop(first);
        assert!(!path.exists());
        PidFile::take(&path).unwrap();
    }

    #[test]
    fn a_stale_file_is_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("pid");
        fs::write(&path, "123456789\n").unwrap();
        assert_eq!(holder(&path), None, "nobody holds it");
        PidFile::take(&path).unwrap().write(7);
        assert!(!path.exists());
    }

    #[test]
    fn what_is_no_file_names_nobody_and_holds_nobody_up() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("fifo");
        nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRUSR).unwrap();
        assert_eq!([named(&path), holder(&path), named(dir.path())], [None; 3]);
    }

    #[test]
    fn links_and_missing_folders_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("link");
        std::os::unix::fs::symlink(dir.path().join("target"), &path).unwrap();
        for path in [path, dir.path().join("none/pid")] {
            assert!(matches!(PidFile::take(&path), Err(PidFileError::Unwritable(..))), "{path:?}");
        }
    }
}
