//! Reads the files and directories that a configuration refers to, without blocking on a FIFO or reading a device.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// Maximum number of bytes read from a script.
const MAX_SOURCE_BYTES: u64 = 1 << 20;
/// Maximum size in bytes of a system configuration file, such as a systemd unit or `/etc/protocols`.
const MAX_TEXT_BYTES: u64 = 16 << 20;

/// Opens a regular file for reading.
///
/// # Errors
/// The file cannot be opened, or is a directory, FIFO, socket or device.
pub fn open_regular(path: &Path) -> io::Result<File> {
    let check = |metadata: fs::Metadata| {
        if metadata.is_file() { Ok(()) } else { Err(io::Error::other("not a regular file")) }
    };
    // Opening a device can have side effects, so check first. The file may be replaced in between, so check again.
    check(fs::metadata(path)?)?;
    let file = OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(path)?;
    check(file.metadata()?)?;
    Ok(file)
}

/// Reads a regular file of at most `max_bytes` bytes.
///
/// # Errors
/// The file cannot be read, is not a regular file, or is too large.
pub fn read_regular(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    let check = |size: u64| {
        if size <= max_bytes {
            Ok(())
        } else {
            Err(io::Error::other(format!("larger than {max_bytes} bytes")))
        }
    };
    let file = open_regular(path)?;
    check(file.metadata()?.len())?;
    let mut bytes = Vec::new();
    file.take(max_bytes.saturating_add(1)).read_to_end(&mut bytes)?;
    check(bytes.len() as u64)?;
    Ok(bytes)
}

/// Returns the text of a system configuration file, or an empty string if it cannot be read.
pub(crate) fn text_of(path: &Path) -> String {
    String::from_utf8_lossy(&read_regular(path, MAX_TEXT_BYTES).unwrap_or_default()).into_owned()
}

/// Returns the first [`MAX_SOURCE_BYTES`] bytes of a program's file, or an empty string if it cannot be read.
pub(crate) fn source_of(program: &Path) -> String {
    let mut text = Vec::new();
    let _ = open_regular(program).and_then(|file| file.take(MAX_SOURCE_BYTES).read_to_end(&mut text));
    String::from_utf8_lossy(&text).into_owned()
}

/// Returns the lines of a script that are not comments.
pub(crate) fn code_lines(source: &str) -> impl Iterator<Item = &str> {
    source.lines().filter(|line| !line.trim_start().starts_with('#'))
}

/// Lists the file names in a directory. Returns an empty list if it cannot be read.
pub(crate) fn names_in(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().into_string().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_regular_file_within_the_limit_is_read() {
        let directory = tempfile::tempdir().unwrap();
        let (pipe, file) = (directory.path().join("pipe"), directory.path().join("file"));
        nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRUSR).unwrap();
        fs::write(&file, "abc").unwrap();
        let error = |path: &Path| read_regular(path, 2).unwrap_err().to_string();
        assert_eq!(error(&pipe), "not a regular file");
        assert_eq!(error(directory.path()), "not a regular file");
        assert_eq!(error(&file), "larger than 2 bytes");
        assert_eq!(read_regular(&file, 3).unwrap(), b"abc");
        assert_eq!((text_of(&pipe), source_of(&pipe)), Default::default());
    }
}
