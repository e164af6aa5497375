//! Opening a configuration file without being caught by what is not one, and reading it whole or not at all.

use std::fs::{File, Metadata, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use glob::{MatchOptions, glob_with};

/// Where files come from.
pub(crate) trait Files {
    /// The bytes of a file; `left` is how many may still be read of all files together.
    fn read(&self, path: &Path, left: u64) -> Result<Vec<u8>, Unreadable>;
    /// Like [`Self::read`], but also reads a file that has an execute bit.
    fn read_executable(&self, path: &Path, left: u64) -> Result<Vec<u8>, Unreadable> {
        self.read(path, left)
    }
    /// The files that a shell pattern names, sorted.
    ///
    /// # Errors
    /// When a folder is there and cannot be searched: what it holds may be wanted.
    fn matching(&self, pattern: &str) -> Result<Vec<PathBuf>, Unreadable>;
    /// Whether something is there by this name.
    fn exists(&self, path: &Path) -> bool;
}

/// How shell patterns are matched.
pub(super) const MATCHING: MatchOptions =
    MatchOptions { require_literal_leading_dot: true, require_literal_separator: true, case_sensitive: true };

/// The files of this host.
pub(crate) struct Disk;

impl Files for Disk {
    fn read(&self, path: &Path, left: u64) -> Result<Vec<u8>, Unreadable> {
        read(path, left, judge)
    }
    fn read_executable(&self, path: &Path, left: u64) -> Result<Vec<u8>, Unreadable> {
        read(path, left, judge_ignoring_mode)
    }
    fn matching(&self, pattern: &str) -> Result<Vec<PathBuf>, Unreadable> {
        // What is no pattern matches nothing.
        let Ok(found) = glob_with(pattern, MATCHING) else { return Ok(Vec::new()) };
        let mut paths = Vec::new();
        for path in found {
            match path.map_err(|error| Unreadable::from(io::Error::from(error))) {
                Ok(path) => paths.push(path),
                Err(error) if error.loses_text() => return Err(error),
                Err(_) => {}
            }
        }
        Ok(paths)
    }
    fn exists(&self, path: &Path) -> bool {
        path.exists()
    }
}

/// Larger files are refused.
const LARGEST: u64 = 64 << 20;
/// How often a file is read that changes meanwhile, and the pause before it is read again: whoever writes has a second.
const TRIES: usize = 20;
const PAUSE: Duration = Duration::from_millis(50);

/// Why a file was not read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unreadable {
    #[error("no such file")]
    Missing,
    /// The name leads nowhere.
    #[error("{0}")]
    Nowhere(io::Error),
    /// Something is there, but not to be had.
    #[error("{0}")]
    Failed(io::Error),
    #[error("it is a directory")]
    Directory,
    #[error("it is not a regular file")]
    NotRegular,
    #[error("it is executable")]
    Executable,
    #[error("it has {0} bytes, more than {LARGEST}")]
    TooLarge(u64),
    #[error("all files together have more than {0} bytes")]
    TooMuch(u64),
    #[error("there are more than {0} files")]
    TooMany(usize),
    #[error("it is being written at this moment")]
    Changing,
}

impl Unreadable {
    /// Whether there is text that was meant to be read: without it the others are not the configuration.
    ///
    /// What is not there or is no plain file is passed over by keepalived, and people rely on that.
    pub(crate) const fn loses_text(&self) -> bool {
        match self {
            Self::Missing | Self::Nowhere(_) | Self::Directory | Self::NotRegular | Self::Executable => false,
            Self::Failed(_) | Self::TooLarge(_) | Self::TooMuch(_) | Self::TooMany(_) | Self::Changing => {
                true
            }
        }
    }
}

impl From<io::Error> for Unreadable {
    fn from(error: io::Error) -> Self {
        match error.raw_os_error() {
            Some(libc::ENOENT) => Self::Missing,
            Some(libc::ELOOP | libc::ENOTDIR | libc::ENAMETOOLONG) => Self::Nowhere(error),
            _ => Self::Failed(error),
        }
    }
}

/// Reads a file whose metadata `judge` accepts.
fn read(
    path: &Path,
    left: u64,
    judge: fn(&Metadata) -> Result<(), Unreadable>,
) -> Result<Vec<u8>, Unreadable> {
    for _ in 0..TRIES {
        judge(&std::fs::metadata(path)?)?;
        let mut file: File =
            OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK | libc::O_CLOEXEC).open(path)?;
        let before = file.metadata()?;
        judge(&before)?;
        if before.len() > left {
            return Err(Unreadable::TooMuch(super::MOST_BYTES));
        }
        // With room to see that nothing follows.
        let mut bytes = Vec::with_capacity(usize::try_from(before.len()).unwrap_or_default() + 1);
        (&mut file).take(LARGEST + 1).read_to_end(&mut bytes)?;
        let read = bytes.len() as u64;
        if read > LARGEST {
            return Err(Unreadable::TooLarge(read));
        }
        if is_whole(&before, &file.metadata()?, read) {
            return Ok(bytes);
        }
        std::thread::sleep(PAUSE);
    }
    Err(Unreadable::Changing)
}

/// Whether nobody wrote to a file while so many bytes of it were read.
fn is_whole(before: &Metadata, after: &Metadata, read: u64) -> bool {
    let written = |about: &Metadata| (about.len(), about.mtime(), about.mtime_nsec());
    written(before) == written(after) && read >= after.len()
}

fn judge(file: &Metadata) -> Result<(), Unreadable> {
    if file.is_file() && file.permissions().mode() & 0o111 != 0 {
        return Err(Unreadable::Executable);
    }
    judge_ignoring_mode(file)
}

fn judge_ignoring_mode(file: &Metadata) -> Result<(), Unreadable> {
    if file.is_dir() {
        return Err(Unreadable::Directory);
    }
    if !file.is_file() {
        return Err(Unreadable::NotRegular);
    }
    if file.len() > LARGEST {
        return Err(Unreadable::TooLarge(file.len()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_file_is_opened() {
        let folder = tempfile::tempdir().unwrap();
        let pipe = folder.path().join("pipe");
        nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRUSR).unwrap();
        let program = folder.path().join("program");
        std::fs::write(&program, "x").unwrap();
        std::fs::set_permissions(&program, PermissionsExt::from_mode(0o700)).unwrap();
        assert!(matches!(Disk.read(&pipe, LARGEST), Err(Unreadable::NotRegular)));
        assert!(matches!(Disk.read(Path::new("/dev/null"), LARGEST), Err(Unreadable::NotRegular)));
        assert!(matches!(Disk.read(folder.path(), LARGEST), Err(Unreadable::Directory)));
        assert!(matches!(Disk.read(&program, LARGEST), Err(Unreadable::Executable)));
        assert!(matches!(Disk.read(&folder.path().join("none"), LARGEST), Err(Unreadable::Missing)));
    }

    #[test]
    fn a_file_that_changed_while_it_was_read_is_not_whole() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let about = |text: &str, seconds| {
            std::fs::write(file.path(), text).unwrap();
            let time = std::time::UNIX_EPOCH + Duration::from_secs(seconds);
            file.as_file().set_modified(time).unwrap();
            file.as_file().metadata().unwrap()
        };
        let (first, same, later, longer) =
            (about("abc", 1), about("abc", 1), about("abc", 2), about("abcd", 1));
        assert!(is_whole(&first, &same, 3));
        assert!(!is_whole(&first, &same, 2), "the end was cut off");
        assert!(!is_whole(&first, &later, 3) && !is_whole(&first, &longer, 3));
    }
}
