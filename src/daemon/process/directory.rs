//! Creates the directories of the daemon's sockets and state files.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::Path;

const MODE: u32 = 0o755;

/// Creates `directory` and its missing parents, so that every user can enter them.
pub(crate) fn create_directory(directory: &Path) -> io::Result<()> {
    if let Some(parent) = directory.parent().filter(|parent| parent.is_absolute() && !parent.exists()) {
        create_directory(parent)?;
    }
    match fs::DirBuilder::new().mode(MODE).create(directory) {
        // The daemon's default umask removes the search permission, even the owner's.
        Ok(()) => fs::set_permissions(directory, Permissions::from_mode(MODE)),
        Err(_) if directory.is_dir() => Ok(()),
        Err(error) => Err(error),
    }
}
