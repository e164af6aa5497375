//! Writes the scripts that daemons run in tests.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::path::{Path, PathBuf};

use tempfile::TempDir;

/// Writes an executable shell script into `directory` and returns its path.
pub(crate) fn executable(directory: &Path, name: &str, commands: &str) -> PathBuf {
    let path = directory.join(name);
    write_executable(&path, &format!("#!/bin/sh\n{commands}\n"));
    path
}

/// Writes an executable file, and returns when no process has it open for writing.
///
/// A child that another test forks meanwhile shares the descriptor until its exec, and until then executing the file fails
/// with `ETXTBSY`. The lock is released when the last copy of the descriptor is closed.
pub(crate) fn write_executable(path: &Path, text: &str) {
    let mut file = fs::File::create(path).unwrap();
    file.lock().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    file.set_permissions(fs::Permissions::from_mode(0o755)).unwrap();
    drop(file);
    fs::File::open(path).unwrap().lock_shared().unwrap();
}

/// Makes `path` accessible only to the user `daemon`.
pub(crate) fn make_private(path: &Path) {
    const DAEMON: u32 = 1;
    fs::set_permissions(path, fs::Permissions::from_mode(0o700)).unwrap();
    chown(path, Some(DAEMON), Some(DAEMON)).unwrap();
}

/// Returns a directory that only the user `daemon` can access.
pub(crate) fn home() -> TempDir {
    let directory = TempDir::new().unwrap();
    make_private(directory.path());
    directory
}
