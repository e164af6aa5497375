//! Reads and writes the history file. All functions here may block.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, Read, Write};
use std::iter::once;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

use nix::unistd::geteuid;
use vrrpd_host::AtomicFile;

use super::format::{HEADER, MAX_BATCH_LEN};
use crate::daemon::process::directory::create_directory;

/// Size above which a file cannot have been written by vrrpd, in bytes.
const MAX_FILE_LEN: usize = 4 * MAX_BATCH_LEN;

/// Why the history file could not be replaced.
#[derive(Debug, thiserror::Error)]
pub(super) enum WriteError {
    /// The system provides no state directory for this daemon, as in a container with a read-only root.
    #[error("its directory is not available: {0}")]
    NoDirectory(io::Error),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Opens an existing regular file, without following a symbolic link or waiting for the other end of a FIFO.
fn open_regular(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    let file = options.custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK | libc::O_NOCTTY).open(path)?;
    if file.metadata()?.is_file() { Ok(file) } else { Err(io::Error::other("it is not a regular file")) }
}

/// Returns the content of the history file, or `None` if there is no such file.
pub(super) fn read(path: &Path) -> io::Result<Option<Vec<u8>>> {
    let file = match open_regular(path, OpenOptions::new().read(true)) {
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            return Ok(None);
        }
        opened => opened?,
    };
    if file.metadata()?.len() > MAX_FILE_LEN as u64 {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    let mut content = Vec::new();
    file.take(MAX_FILE_LEN as u64).read_to_end(&mut content)?;
    Ok(Some(content))
}

/// Appends `lines` to the file and returns its new length. Fails if the file does not have the `expected` length, which
/// means that another program has changed it.
pub(super) fn append(
    path: &Path,
    expected: usize,
    lines: impl Iterator<Item = Vec<u8>>,
    sync: bool,
) -> io::Result<usize> {
    let file = open_regular(path, OpenOptions::new().append(true))?;
    if file.metadata()?.len() != expected as u64 {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let length = write_lines(&file, lines)?;
    if sync {
        file.sync_data()?;
    }
    Ok(expected + length)
}

/// Atomically replaces whatever is at `path` with a history file of these `lines`, and returns its length.
pub(super) fn replace(path: &Path, lines: impl Iterator<Item = Vec<u8>>) -> Result<usize, WriteError> {
    let directory = path.parent().unwrap_or(Path::new("/"));
    create_directory(directory).map_err(|error| match error.kind() {
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => WriteError::NoDirectory(error),
        _ => WriteError::Io(error),
    })?;
    let new = AtomicFile::private(path).map_err(|error| {
        let is_foreign = fs::metadata(directory).is_ok_and(|found| found.uid() != geteuid().as_raw());
        if is_foreign && error.kind() == io::ErrorKind::PermissionDenied {
            WriteError::NoDirectory(error)
        } else {
            WriteError::Io(error)
        }
    })?;
    let length = write_lines(new.file(), once(HEADER.to_vec()).chain(lines))?;
    new.commit_durably()?;
    Ok(length)
}

/// Returns the number of bytes written.
fn write_lines(file: &File, lines: impl Iterator<Item = Vec<u8>>) -> io::Result<usize> {
    let (mut writer, mut length) = (BufWriter::new(file), 0);
    for line in lines {
        writer.write_all(&line)?;
        length += line.len();
    }
    writer.flush()?;
    Ok(length)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_fifo_a_link_and_a_huge_file_are_not_read_but_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let [fifo, link, huge, target] =
            ["fifo", "link", "huge", "target"].map(|name| directory.path().join(name));
        nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::S_IRWXU).unwrap();
        fs::write(&target, HEADER).unwrap();
        symlink(&target, &link).unwrap();
        File::create(&huge).unwrap().set_len(1 << 30).unwrap();
        for path in [fifo, link, huge] {
            assert!(
                read(&path).is_err() && append(&path, HEADER.len(), once(b"x\n".to_vec()), false).is_err(),
                "{path:?}"
            );
            let length = replace(&path, once(b"one\n".to_vec())).unwrap();
            append(&path, length, once(b"two\n".to_vec()), true).unwrap();
            assert_eq!(read(&path).unwrap(), Some([HEADER, b"one\ntwo\n"].concat()));
        }
        assert_eq!(fs::read(target).unwrap(), HEADER);
    }
}
