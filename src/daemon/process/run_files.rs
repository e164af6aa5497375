//! Runtime files that outlive all processes of the daemon, so that the next daemon can recover from a crash.
//!
//! They are kept next to the VRRP pid file, whose lock protects them. If that is on a disk they are kept in
//! `/dev/shm`, because the VRRP process writes one of them and must not block on disk I/O. Files that another
//! user could have written are rejected.

use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::statfs::{TMPFS_MAGIC, statfs};
use nix::unistd::geteuid;
use serde::{Deserialize, Serialize};
use vrrpd_host::{AtomicFile, with_suffix};

use super::pid_file::lock_within;

/// Mount point of POSIX shared memory.
pub(super) const SHARED_MEMORY: &str = "/dev/shm";
/// Name prefix of the runtime files that are kept in [`SHARED_MEMORY`] instead of beside the pid file.
pub(super) const PREFIX: &str = "vrrpd-";
/// Maximum size of a runtime file that is read; far above what any configuration needs.
const MAX_SIZE: u64 = 1 << 30;

/// The path of a file on a tmpfs that a later process or daemon may read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RunFile(pub(super) PathBuf);

impl fmt::Display for RunFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.display().fmt(f)
    }
}

impl RunFile {
    /// Returns the runtime file with this extension for the given VRRP pid file, or `None` if no tmpfs is
    /// available.
    pub(crate) fn beside(pid_file: &Path, extension: &str) -> Option<Self> {
        let directory = pid_file.parent()?;
        let name = with_suffix(pid_file, extension);
        if is_tmpfs(directory) {
            return Some(Self(name));
        }
        let flat = name.to_str()?.trim_start_matches('/').replace('/', "-");
        is_tmpfs(Path::new(SHARED_MEMORY))
            .then(|| Self(Path::new(SHARED_MEMORY).join(format!("{PREFIX}{flat}"))))
    }

    /// Returns the path of this runtime file with its extension replaced by `extension`.
    pub(crate) fn sibling(&self, extension: &str) -> Self {
        Self(self.0.with_extension(extension))
    }

    /// Reads the runtime file. Returns `None` if it does not exist.
    ///
    /// # Errors
    /// The file cannot be read, or another user could have written it.
    pub(crate) fn read(&self) -> io::Result<Option<Vec<u8>>> {
        let file = match self.open() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        let mut text = Vec::new();
        file.take(MAX_SIZE).read_to_end(&mut text)?;
        Ok(Some(text))
    }

    /// Waits at most `timeout` until no process holds the lock that [`Self::replace`] took on the file.
    /// Returns the file if it is still locked then.
    pub(crate) fn still_held_after(&self, timeout: Duration) -> Option<File> {
        let file = self.open().ok()?;
        lock_within(&file, libc::F_RDLCK, timeout).is_err().then_some(file)
    }

    /// Replaces the runtime file atomically. The returned file is locked for as long as any process has it open.
    pub(crate) fn replace(&self, text: &[u8]) -> io::Result<File> {
        self.replace_with(|mut file| file.write_all(text))
    }

    /// Replaces the runtime file atomically with what `write` writes, for content that is too large to build in memory.
    pub(crate) fn replace_with(&self, write: impl FnOnce(&File) -> io::Result<()>) -> io::Result<File> {
        let new = AtomicFile::private(&self.0)?;
        write(new.file())?;
        lock_within(new.file(), libc::F_WRLCK, Duration::ZERO)?;
        new.commit()
    }

    /// Opens the runtime file for reading, unless another user could have written or write-locked it.
    fn open(&self) -> io::Result<File> {
        let file =
            OpenOptions::new().read(true).custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(&self.0)?;
        let metadata = file.metadata()?;
        let ours = metadata.is_file() && metadata.uid() == geteuid().as_raw() && metadata.mode() & 0o022 == 0;
        if !ours || metadata.nlink() != 1 || metadata.len() > MAX_SIZE {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        Ok(file)
    }

    pub(crate) fn open_for_append(&self) -> io::Result<File> {
        OpenOptions::new().append(true).custom_flags(libc::O_NOFOLLOW).open(&self.0)
    }

    /// Removes the runtime file, ignoring errors.
    pub(crate) fn remove(&self) {
        // A file that cannot be removed soon becomes too old to be used.
        drop(fs::remove_file(&self.0));
    }
}

pub(super) fn is_tmpfs(directory: &Path) -> bool {
    statfs(directory).is_ok_and(|metadata| metadata.filesystem_type() == TMPFS_MAGIC)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn only_a_private_regular_file_is_read() {
        let directory = tempfile::tempdir_in(SHARED_MEMORY).unwrap();
        let pid_file = directory.path().join("vrrp.pid");
        let file = RunFile::beside(&pid_file, "state").unwrap();
        assert_eq!(file.0, directory.path().join("vrrp.pid.state"));
        assert_eq!(file.read().unwrap(), None);
        file.replace(b"first").unwrap();
        file.replace(b"second").unwrap();
        assert_eq!(file.read().unwrap().as_deref(), Some(&b"second"[..]));

        let _locked = file.replace(b"locked").unwrap();
        assert!(file.still_held_after(Duration::ZERO).is_some());
        fs::set_permissions(&file.0, fs::Permissions::from_mode(0o622)).unwrap();
        assert!(file.still_held_after(Duration::ZERO).is_none(), "the lock may be another user's");
        assert!(file.read().is_err(), "others may write it");
        file.replace(b"third").unwrap();
        fs::hard_link(&file.0, directory.path().join("other")).unwrap();
        assert!(file.read().is_err(), "it has another name");
        file.remove();
        symlink(directory.path().join("other"), &file.0).unwrap();
        assert!(file.read().is_err(), "a link");
        // The symlink is replaced, not followed.
        file.replace(b"fourth").unwrap();
        assert_eq!(fs::read(directory.path().join("other")).unwrap(), b"third");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2);
    }

    #[test]
    fn runtime_files_of_a_pid_file_on_disk_are_in_shared_memory() {
        let file = RunFile::beside(Path::new("/etc/some/vrrp.pid"), "state").unwrap();
        assert_eq!(file.0, Path::new("/dev/shm/vrrpd-etc-some-vrrp.pid.state"));
    }
}
