//! The log file (`-g`). Each line is appended with one unbuffered write.

use std::fs::{File, Metadata, OpenOptions, metadata};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use super::sink::Sink;

/// A log file that is reopened when another file takes its place, as after log rotation.
pub(super) struct LogFile {
    path: PathBuf,
    open: Option<(File, Identity)>,
}

/// The device and inode number of a file.
type Identity = (u64, u64);

impl LogFile {
    pub(super) fn new(path: &Path) -> Self {
        Self { path: path.to_owned(), open: open(path).ok() }
    }
}

impl Sink for LogFile {
    fn offer(&mut self, line: &[u8]) -> bool {
        let current = metadata(&self.path).ok().map(|file| identity(&file));
        if current.is_none() || current != self.open.as_ref().map(|(_, identity)| *identity) {
            match open(&self.path) {
                // A process that has dropped its privileges can only continue with the file that it has.
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
                opened => self.open = opened.ok(),
            }
        }
        self.open.as_mut().is_some_and(|(file, _)| file.write_all(line).is_ok())
    }
}

/// Opens the log file for appending, without following a symlink, and without blocking if it is a FIFO.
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
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("log");
        let mut log = LogFile::new(&path);
        assert!(log.offer(b"one\n"));
        fs::rename(&path, directory.path().join("log.1")).unwrap();
        assert!(log.offer(b"two\n"));
        let content = |name| fs::read_to_string(directory.path().join(name)).unwrap();
        assert_eq!([content("log.1"), content("log")], ["one\n", "two\n"]);
    }

    #[test]
    fn a_line_is_never_written_through_a_link() {
        let directory = tempfile::tempdir().unwrap();
        let (path, target) = (directory.path().join("log"), directory.path().join("target"));
        std::os::unix::fs::symlink(&target, &path).unwrap();
        assert!(!LogFile::new(&path).offer(b"line\n"));
        assert!(!target.exists());
    }
}
