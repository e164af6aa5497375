//! Replaces a file atomically: a reader gets the complete old or new content. A symlink is replaced, not followed.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use crate::random::random_u64;

/// The next content of a file, in a temporary file beside it. Dropping it without a commit changes nothing.
#[derive(Debug)]
pub struct AtomicFile<'a> {
    target: &'a Path,
    temporary: Temporary,
    file: File,
}

impl<'a> AtomicFile<'a> {
    /// Replaces a file that other programs read. The umask determines its mode.
    pub fn publish(target: &'a Path, content: &[u8]) -> io::Result<()> {
        // Other users may write to the directory, so they must not be able to predict the name.
        let path = with_suffix(target, &format!("{:016x}", random_u64()));
        let mut new = Self::create(target, path, &mut OpenOptions::new())?;
        new.file.write_all(content)?;
        // Closing after the rename sends `IN_CLOSE_WRITE` for the final name, which readers of dumps wait for.
        new.commit().map(drop)
    }

    /// Begins to replace a file that only its owner may read, and that has one writer at a time.
    pub fn private(target: &'a Path) -> io::Result<Self> {
        // The name is fixed, so that the temporary files of killed daemons do not accumulate.
        let path = with_suffix(target, "new");
        drop(fs::remove_file(&path));
        Self::create(target, path, OpenOptions::new().read(true).mode(0o600))
    }

    fn create(target: &'a Path, path: PathBuf, options: &mut OpenOptions) -> io::Result<Self> {
        let file = options.write(true).create_new(true).open(&path)?;
        Ok(Self { target, temporary: Temporary { path, is_renamed: false }, file })
    }

    /// Returns the temporary file, to which the caller writes the content.
    pub fn file(&self) -> &File {
        &self.file
    }

    /// Replaces the target with the temporary file, and returns that file, still open.
    pub fn commit(mut self) -> io::Result<File> {
        fs::rename(&self.temporary.path, self.target)?;
        self.temporary.is_renamed = true;
        Ok(self.file)
    }

    /// Replaces the target with the temporary file, and waits until the change would survive a power loss.
    pub fn commit_durably(self) -> io::Result<()> {
        let target = self.target;
        self.file.sync_all()?;
        self.commit()?;
        sync_parent(target)
    }
}

/// Removes a temporary file when dropped, unless it has been renamed.
#[derive(Debug)]
struct Temporary {
    path: PathBuf,
    is_renamed: bool,
}

impl Drop for Temporary {
    fn drop(&mut self) {
        if !self.is_renamed {
            drop(fs::remove_file(&self.path));
        }
    }
}

/// Waits until the creation or removal of `path` has reached the disk.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    match File::open(path.with_file_name("."))?.sync_all() {
        // Some file systems cannot sync a directory. The change then reaches the disk a little later.
        Err(error) if matches!(error.raw_os_error(), Some(libc::EINVAL | libc::EOPNOTSUPP)) => Ok(()),
        result => result,
    }
}

/// Appends a dot and `suffix` to `path`, which keeps its extension.
pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.to_owned();
    path.as_mut_os_string().push(format!(".{suffix}"));
    path
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsFd;
    use std::os::unix::fs::{PermissionsExt, symlink};
    use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

    use nix::poll::{PollFd, PollFlags, poll};
    use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};

    use super::*;

    fn replace(path: &Path, text: &str) -> io::Result<()> {
        AtomicFile::publish(path, text.as_bytes())
    }

    fn names(directory: &Path) -> Vec<String> {
        let entries = fs::read_dir(directory).unwrap();
        let mut names: Vec<String> =
            entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort_unstable();
        names
    }

    #[test]
    fn an_inotify_reader_finds_the_complete_text() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keepalived.json");
        let inotify = Inotify::init(InitFlags::IN_NONBLOCK).unwrap();
        inotify.add_watch(directory.path(), AddWatchFlags::IN_CLOSE_WRITE).unwrap();
        for text in ["first", "second"] {
            replace(&path, text).unwrap();
            // A child of another test may hold the file open, which delays the event until its `execve`.
            poll(&mut [PollFd::new(inotify.as_fd(), PollFlags::POLLIN)], 60_000u16).unwrap();
            let events = inotify.read_events().unwrap();
            let closed: Vec<_> = events.into_iter().filter_map(|event| event.name).collect();
            assert_eq!(closed, ["keepalived.json"]);
            assert_eq!(fs::read_to_string(&path).unwrap(), text);
        }
    }

    #[test]
    fn a_concurrent_reader_always_finds_a_complete_text() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keepalived.data");
        let texts = ["a", "b"].map(|letter| letter.repeat(300_000));
        replace(&path, &texts[0]).unwrap();
        let (done, reads) = (AtomicBool::new(false), AtomicUsize::new(0));
        std::thread::scope(|scope| {
            let reader = scope.spawn(|| {
                while !done.load(Ordering::Relaxed) {
                    let found = fs::read_to_string(&path).unwrap();
                    assert!(texts.contains(&found), "{} bytes", found.len());
                    reads.fetch_add(1, Ordering::Relaxed);
                }
            });
            // On a loaded host the reader may start late, so the writes continue until it has read the file.
            let is_waiting = || reads.load(Ordering::Relaxed) == 0 && !reader.is_finished();
            for turn in (0..).take_while(|turn| *turn < 200 || is_waiting()) {
                replace(&path, &texts[turn % 2]).unwrap();
            }
            done.store(true, Ordering::Relaxed);
            reader.join().unwrap();
            assert!(reads.load(Ordering::Relaxed) > 0);
        });
        assert_eq!(names(directory.path()), ["keepalived.data"]);
    }

    #[test]
    fn a_symlink_is_replaced_and_its_target_is_unchanged() {
        let directory = tempfile::tempdir().unwrap();
        let (path, target) = (directory.path().join("keepalived.data"), directory.path().join("shadow"));
        fs::write(&target, "secret").unwrap();
        symlink(&target, &path).unwrap();
        replace(&path, "dump").unwrap();
        assert_eq!(fs::read_to_string(&target).unwrap(), "secret");
        assert!(fs::symlink_metadata(&path).unwrap().is_file());
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o111, 0);
    }

    #[test]
    fn a_failed_replacement_leaves_no_temporary_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keepalived.data");
        fs::create_dir(&path).unwrap();
        replace(&path, "dump").unwrap_err();
        assert_eq!(names(directory.path()), ["keepalived.data"]);
        replace(&directory.path().join("no/directory"), "dump").unwrap_err();
    }

    #[test]
    fn a_private_file_changes_only_at_the_commit() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("history");
        fs::write(directory.path().join("history.new"), "left by a killed daemon").unwrap();
        let new = AtomicFile::private(&path).unwrap();
        new.file().write_all(b"committed").unwrap();
        assert!(!path.exists());
        new.commit_durably().unwrap();
        AtomicFile::private(&path).unwrap().file().write_all(b"dropped").unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "committed");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o077, 0);
        assert_eq!(names(directory.path()), ["history"]);
    }
}
