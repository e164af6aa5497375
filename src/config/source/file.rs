//! Reads configuration files completely or not at all, without blocking on FIFOs or devices.

use std::fs::{File, Metadata, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use glob::{MatchOptions, glob_with};

use super::limits::MAX_BYTES;

/// A source of configuration files: the file system, or memory in tests.
pub(crate) trait Files {
    /// Reads a configuration file. `left` is the number of bytes that remain of the total size limit for all
    /// files.
    fn read(&self, path: &Path, left: u64) -> Result<Vec<u8>, Unreadable>;
    /// Like [`Self::read`], but also reads a file that has an execute bit.
    fn read_executable(&self, path: &Path, left: u64) -> Result<Vec<u8>, Unreadable> {
        self.read(path, left)
    }
    /// Lists the files that match a glob pattern, sorted.
    ///
    /// # Errors
    /// A directory exists but cannot be searched, so matching files may be missed.
    fn matching(&self, pattern: &str) -> Result<Vec<PathBuf>, Unreadable>;
    /// Whether `path` exists.
    fn exists(&self, path: &Path) -> bool;
    /// Returns the directory below which absolute includes are resolved, unless it is `/`.
    fn root(&self) -> Option<&Path> {
        None
    }
}

/// The options for glob matching.
pub(super) const MATCHING: MatchOptions =
    MatchOptions { require_literal_leading_dot: true, require_literal_separator: true, case_sensitive: true };

/// The real file system.
pub(crate) struct Disk;

impl Files for Disk {
    fn read(&self, path: &Path, left: u64) -> Result<Vec<u8>, Unreadable> {
        read(path, left, check_metadata)
    }
    fn read_executable(&self, path: &Path, left: u64) -> Result<Vec<u8>, Unreadable> {
        read(path, left, check_metadata_ignoring_mode)
    }
    fn matching(&self, pattern: &str) -> Result<Vec<PathBuf>, Unreadable> {
        // An invalid pattern matches nothing.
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

/// Reads a file under the same restrictions as the daemon.
///
/// # Errors
/// The daemon would not read the file.
pub fn read_file(path: &Path) -> Result<Vec<u8>, Unreadable> {
    Disk.read(path, MAX_BYTES)
}

/// Maximum size of one configuration file in bytes.
pub(super) const MAX_FILE_BYTES: u64 = 64 << 20;
/// Maximum attempts to read a configuration file that is being modified. They give its writer one second.
const MAX_ATTEMPTS: usize = 20;
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Why a configuration file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Unreadable {
    #[error("no such file")]
    Missing,
    /// The path cannot be resolved, for example because of a symbolic link loop.
    #[error("{0}")]
    Unresolvable(io::Error),
    /// The file exists, but reading it failed.
    #[error("{0}")]
    Failed(io::Error),
    #[error("is a directory")]
    Directory,
    #[error("not a regular file")]
    NotRegular,
    #[error("the file is executable")]
    Executable,
    #[error("the file is too large ({0} bytes; the limit is {MAX_FILE_BYTES})")]
    TooLarge(u64),
    #[error("the configuration files exceed {0} bytes in total")]
    TooMuch(u64),
    #[error("the configuration has more than {0} files")]
    TooMany(usize),
    #[error("the file is still being written")]
    Changing,
}

impl Unreadable {
    /// Whether this read error leaves the configuration incomplete.
    ///
    /// A missing or special file does not: keepalived skips those, and existing configurations rely on that.
    pub(crate) const fn loses_text(&self) -> bool {
        match self {
            Self::Missing | Self::Unresolvable(_) | Self::Directory | Self::NotRegular | Self::Executable => {
                false
            }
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
            Some(libc::ELOOP | libc::ENOTDIR | libc::ENAMETOOLONG) => Self::Unresolvable(error),
            _ => Self::Failed(error),
        }
    }
}

/// Reads a file if the function `accept` approves its metadata.
fn read(
    path: &Path,
    left: u64,
    accept: fn(&Metadata) -> Result<(), Unreadable>,
) -> Result<Vec<u8>, Unreadable> {
    for _ in 0..MAX_ATTEMPTS {
        accept(&std::fs::metadata(path)?)?;
        let mut file: File =
            OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK | libc::O_CLOEXEC).open(path)?;
        let before = file.metadata()?;
        accept(&before)?;
        if before.len() > left {
            return Err(Unreadable::TooMuch(MAX_BYTES));
        }
        // One extra byte lets the end of the file be detected without reallocating.
        let mut bytes = Vec::with_capacity(usize::try_from(before.len()).unwrap_or_default() + 1);
        (&mut file).take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
        let read = bytes.len() as u64;
        if read > MAX_FILE_BYTES {
            return Err(Unreadable::TooLarge(read));
        }
        if is_whole(&before, &file.metadata()?, read) {
            return Ok(bytes);
        }
        std::thread::sleep(RETRY_DELAY);
    }
    Err(Unreadable::Changing)
}

/// Whether a file was read completely and was not modified meanwhile. `read` is the number of bytes obtained.
fn is_whole(before: &Metadata, after: &Metadata, read: u64) -> bool {
    let written = |stat: &Metadata| (stat.len(), stat.mtime(), stat.mtime_nsec());
    written(before) == written(after) && read >= after.len()
}

fn check_metadata(file: &Metadata) -> Result<(), Unreadable> {
    if file.is_file() && file.permissions().mode() & 0o111 != 0 {
        return Err(Unreadable::Executable);
    }
    check_metadata_ignoring_mode(file)
}

fn check_metadata_ignoring_mode(file: &Metadata) -> Result<(), Unreadable> {
    if file.is_dir() {
        return Err(Unreadable::Directory);
    }
    if !file.is_file() {
        return Err(Unreadable::NotRegular);
    }
    if file.len() > MAX_FILE_BYTES {
        return Err(Unreadable::TooLarge(file.len()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_file_is_opened() {
        let directory = tempfile::tempdir().unwrap();
        let pipe = directory.path().join("pipe");
        nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRUSR).unwrap();
        let program = directory.path().join("program");
        std::fs::write(&program, "x").unwrap();
        std::fs::set_permissions(&program, PermissionsExt::from_mode(0o700)).unwrap();
        assert!(matches!(Disk.read(&pipe, MAX_FILE_BYTES), Err(Unreadable::NotRegular)));
        assert!(matches!(Disk.read(Path::new("/dev/null"), MAX_FILE_BYTES), Err(Unreadable::NotRegular)));
        assert!(matches!(Disk.read(directory.path(), MAX_FILE_BYTES), Err(Unreadable::Directory)));
        assert!(matches!(Disk.read(&program, MAX_FILE_BYTES), Err(Unreadable::Executable)));
        assert!(matches!(
            Disk.read(&directory.path().join("none"), MAX_FILE_BYTES),
            Err(Unreadable::Missing)
        ));
    }

    #[test]
    fn a_file_that_changed_while_it_was_read_is_not_whole() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let stat = |text: &str, seconds| {
            std::fs::write(file.path(), text).unwrap();
            let time = std::time::UNIX_EPOCH + Duration::from_secs(seconds);
            file.as_file().set_modified(time).unwrap();
            file.as_file().metadata().unwrap()
        };
        let (first, same, later, longer) = (stat("abc", 1), stat("abc", 1), stat("abc", 2), stat("abcd", 1));
        assert!(is_whole(&first, &same, 3));
        assert!(!is_whole(&first, &same, 2), "the end was cut off");
        assert!(!is_whole(&first, &later, 3) && !is_whole(&first, &longer, 3));
    }
}
