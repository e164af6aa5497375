//! Files that outlive all processes, so that a daemon that starts again knows what its predecessor left.
//!
//! They stand beside the pid file of the worker, whose lock makes them ours, or in `/dev/shm` where that is on a disk:
//! the worker writes one of them and must not wait for a disk. No other user's file is believed.

use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::statfs::{TMPFS_MAGIC, statfs};
use nix::unistd::geteuid;
use serde::{Deserialize, Serialize};

use super::pid_file::lock_within;

/// Where shared memory has its names.
pub(super) const SHARED_MEMORY: &str = "/dev/shm";
/// Starts the name of every file that is kept in [`SHARED_MEMORY`] instead of beside its pid file.
pub(super) const PREFIX: &str = "vrrpd-";
/// More than the addresses of any configuration take.
const LONGEST: u64 = 1 << 30;

/// A file that a successor may find.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::daemon) struct RunFile(pub(super) PathBuf);

impl fmt::Display for RunFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.display().fmt(f)
    }
}

impl RunFile {
    /// The file for `what` of the worker with this pid file; `None` when there is no memory that would keep it.
    pub(in crate::daemon) fn beside(pid_file: &Path, what: &str) -> Option<Self> {
        let folder = pid_file.parent()?;
        let mut name = pid_file.as_os_str().to_owned();
        name.push(format!(".{what}"));
        let name = PathBuf::from(name);
        if is_memory(folder) {
            return Some(Self(name));
        }
        let flat = name.to_str()?.trim_start_matches('/').replace('/', "-");
        is_memory(Path::new(SHARED_MEMORY))
            .then(|| Self(Path::new(SHARED_MEMORY).join(format!("{PREFIX}{flat}"))))
    }

    /// The file for `what` of the same worker.
    pub(in crate::daemon) fn sibling(&self, what: &str) -> Self {
        Self(self.0.with_extension(what))
    }

    /// What a predecessor wrote; `None` when there is nothing.
    ///
    /// # Errors
    /// It is not a file that only we could have written.
    pub(in crate::daemon) fn read(&self) -> io::Result<Option<Vec<u8>>> {
        let flags = libc::O_NOFOLLOW | libc::O_NONBLOCK;
        let file = match OpenOptions::new().read(true).custom_flags(flags).open(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        let about = file.metadata()?;
        let ours = about.is_file() && about.uid() == geteuid().as_raw() && about.mode() & 0o022 == 0;
        if !ours || about.nlink() != 1 || about.len() > LONGEST {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let mut text = Vec::new();
        file.take(LONGEST).read_to_end(&mut text)?;
        Ok(Some(text))
    }

    /// Waits at most `timeout` for the exit of all processes that hold the file from [`Self::replace`]. Returns the file if it
    /// is still held then.
    pub(in crate::daemon) fn still_held_after(&self, timeout: Duration) -> Option<File> {
        let flags = libc::O_NOFOLLOW | libc::O_NONBLOCK;
        let file = OpenOptions::new().read(true).custom_flags(flags).open(&self.0).ok()?;
        lock_within(&file, libc::F_RDLCK, timeout).is_err().then_some(file)
    }

    /// Puts a new file in its place, held by whoever inherits it: whoever reads finds the old text or the new one, whole.
    pub(in crate::daemon) fn replace(&self, text: &[u8]) -> io::Result<File> {
        self.replace_by(|mut file| file.write_all(text))
    }

    /// The same for a text that is too long to be made in one piece.
    pub(in crate::daemon) fn replace_by(
        &self,
        write: impl FnOnce(&File) -> io::Result<()>,
    ) -> io::Result<File> {
        let mut new = self.0.clone().into_os_string();
        new.push(".new");
        // Of a predecessor that was killed here.
        drop(fs::remove_file(&new));
        let file = OpenOptions::new().read(true).write(true).create_new(true).mode(0o600).open(&new)?;
        write(&file)?;
        lock_within(&file, libc::F_WRLCK, Duration::ZERO)?;
        fs::rename(&new, &self.0)?;
        Ok(file)
    }

    /// To write behind what stands there.
    pub(in crate::daemon) fn at_its_end(&self) -> io::Result<File> {
        OpenOptions::new().append(true).custom_flags(libc::O_NOFOLLOW).open(&self.0)
    }

    /// Nobody has to know anything any more.
    pub(in crate::daemon) fn remove(&self) {
        // What cannot be removed is too old to be believed soon.
        drop(fs::remove_file(&self.0));
    }
}

pub(super) fn is_memory(folder: &Path) -> bool {
    statfs(folder).is_ok_and(|about| about.filesystem_type() == TMPFS_MAGIC)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn only_our_own_file_is_believed() {
        let folder = tempfile::tempdir_in(SHARED_MEMORY).unwrap();
        let pid_file = folder.path().join("vrrp.pid");
        let file = RunFile::beside(&pid_file, "state").unwrap();
        assert_eq!(file.0, folder.path().join("vrrp.pid.state"));
        assert_eq!(file.read().unwrap(), None);
        file.replace(b"first").unwrap();
        file.replace(b"second").unwrap();
        assert_eq!(file.read().unwrap().as_deref(), Some(&b"second"[..]));

        fs::set_permissions(&file.0, fs::Permissions::from_mode(0o622)).unwrap();
        assert!(file.read().is_err(), "others may write it");
        file.replace(b"third").unwrap();
        fs::hard_link(&file.0, folder.path().join("other")).unwrap();
        assert!(file.read().is_err(), "it has another name");
        file.remove();
        symlink(folder.path().join("other"), &file.0).unwrap();
        assert!(file.read().is_err(), "a link");
        // It is replaced, not written through.
        file.replace(b"fourth").unwrap();
        assert_eq!(fs::read(folder.path().join("other")).unwrap(), b"third");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2);
    }

    #[test]
    fn a_pid_file_on_a_disk_has_its_companions_in_memory() {
        let file = RunFile::beside(Path::new("/etc/some/vrrp.pid"), "state").unwrap();
        assert_eq!(file.0, Path::new("/dev/shm/vrrpd-etc-some-vrrp.pid.state"));
    }
}
