//! A file of log lines (`-g`), each written as a whole and at once.

use std::fs::{File, Metadata, OpenOptions, metadata};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use nix::poll::PollTimeout;

use super::lossy::Outlet;

/// A file that is opened anew when somebody has put another one in its place, as those who rotate logs do.
pub(super) struct LogFile {
    path: PathBuf,
    open: Option<(File, Identity)>,
}

/// What tells a file from another one of its name.
type Identity = (u64, u64);

impl LogFile {
    pub(super) fn new(path: &Path) -> Self {
        Self { path: path.to_owned(), open: open(path).ok() }
    }
}

impl Outlet for LogFile {
    fn offer(&mut self, line: &[u8]) -> bool {
        let there = metadata(&self.path).ok().map(|file| identity(&file));
        if there.is_none() || there != self.open.as_ref().map(|(_, identity)| *identity) {
            self.open = open(&self.path).ok();
        }
        self.open.as_mut().is_some_and(|(file, _)| file.write_all(line).is_ok())
    }

    /// A file always has room, or will not have any soon.
    fn wait(&self, _: PollTimeout) {}
}

/// Never through a link, nor a pipe that would make us wait.
fn open(path: &Path) -> io::Result<(File, Identity)> {
    let mut options = OpenOptions::new();
    let options = options.append(true).create(true).mode(0o644);
    let file = options.custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path)?;
    let identity = identity(&file.metadata()?);
    Ok((file, identity))
}

fn identity(file: &Metadata) -> Identity {
    (file.dev(), file.ino())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_file_that_was_rotated_away_gets_no_more_lines() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        let mut log = LogFile::new(&path);
        assert!(log.offer(b"one\n"));
        fs::rename(&path, folder.path().join("log.1")).unwrap();
        assert!(log.offer(b"two\n"));
        let content = |name| fs::read_to_string(folder.path().join(name)).unwrap();
        assert_eq!([content("log.1"), content("log")], ["one\n", "two\n"]);
    }

    #[test]
    fn a_line_is_never_written_through_a_link() {
        let folder = tempfile::tempdir().unwrap();
        let (path, target) = (folder.path().join("log"), folder.path().join("target"));
        std::os::unix::fs::symlink(&target, &path).unwrap();
        assert!(!LogFile::new(&path).offer(b"line\n"));
        assert!(!target.exists());
    }
}
