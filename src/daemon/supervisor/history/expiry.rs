//! Removes the history files of daemons that no longer exist, such as those of deleted Neutron routers.
//!
//! Only the files with a suffix expire, since only their number is unbounded. A running daemon rewrites such a file daily.

use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::time::Duration;

use super::file;
use super::format::HEADER;
use crate::daemon::process::state_directory::HISTORY;

/// The longest time for which a running daemon leaves a file that can expire unchanged.
pub(super) const REFRESH_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// Time without a change after which a file is removed.
const MAX_AGE: Duration = REFRESH_INTERVAL.saturating_mul(30);

pub(super) fn can_expire(path: &Path) -> bool {
    let suffix = path.file_name().and_then(|name| name.as_bytes().strip_prefix(HISTORY.as_bytes()));
    suffix.is_some_and(|suffix| suffix.starts_with(b"-"))
}

/// Removes the expired files beside `own`, which has just been written. It blocks, and skips a file after any error.
pub(super) fn remove_expired(own: &Path) {
    let Some(directory) = own.parent().filter(|_| can_expire(own)) else { return };
    for path in fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()) {
        if can_expire(&path) && is_expired(&path) == Some(true) {
            drop(fs::remove_file(path));
        }
    }
}

fn is_expired(path: &Path) -> Option<bool> {
    let age = fs::symlink_metadata(path).ok()?.modified().ok()?.elapsed().ok()?;
    Some(age > MAX_AGE && file::read(path).ok()??.starts_with(HEADER))
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn only_old_history_files_with_a_suffix_are_removed() {
        let directory = tempfile::tempdir().unwrap();
        for (name, content, days, stays) in [
            ("history-deleted.pid", HEADER, 31, false),
            ("history-stopped.pid", HEADER, 29, true),
            ("history", HEADER, 31, true),
            ("history-notes", b"text".as_slice(), 31, true),
        ] {
            let path = directory.path().join(name);
            fs::write(&path, content).unwrap();
            fs::File::open(&path).unwrap().set_modified(SystemTime::now() - REFRESH_INTERVAL * days).unwrap();
            remove_expired(&directory.path().join("history-own.pid"));
            assert_eq!(path.exists(), stays, "{name}");
        }
    }
}
