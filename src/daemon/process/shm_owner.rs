//! Removal of the files that dead daemons left in `/dev/shm`.
//!
//! A daemon whose pid file is on a disk keeps its [run files](super::run_files) in `/dev/shm`. They must survive a crash,
//! but nothing removes them when the daemon is killed for good, as OpenStack does with a deleted router. So each such
//! daemon writes an owner file, which lists the paths without which it cannot be restarted: the directory of its pid file
//! and its named network namespace. Every daemon that starts removes the files of owners that have lost one of them.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tracing::{debug, info};

use super::pid_file::is_locked;
use super::run_files::{PREFIX, RunFile, SHARED_MEMORY, is_tmpfs};

/// File name extension of an owner file.
const OWNER: &str = "owner";
/// File name extensions of a daemon's runtime files, except for the file that records their owner.
const KINDS: [&str; 5] = ["state", "takeovers", "inventory", "servers", "balancing"];

/// The content of an owner file, from which other daemons decide whether a daemon's files in `/dev/shm` are
/// stale.
#[derive(Serialize, Deserialize)]
struct Record {
    /// Device and inode of the daemon's root directory. They identify daemons of other containers, which may share
    /// `/dev/shm` but whose paths cannot be checked.
    root: (u64, u64),
    /// Paths that must exist for the daemon to be restarted.
    requires: Vec<PathBuf>,
}

/// The file that marks this daemon as the owner of its files in `/dev/shm`. It is locked while the daemon
/// runs.
pub(super) struct ShmOwner {
    file: RunFile,
    _lock: File,
}

impl ShmOwner {
    /// Writes the file that marks the worker with this pid file as the owner of its runtime files in `/dev/shm`.
    /// Returns `None` if they are kept elsewhere.
    pub(super) fn register(pid_file: &Path) -> Option<Self> {
        let directory = pid_file.parent().filter(|directory| !is_tmpfs(directory))?;
        let file = RunFile::beside(pid_file, OWNER)?;
        let requires = [directory.to_owned()].into_iter().chain(namespace_mount()).collect();
        let written = root().and_then(|root| file.replace(&serde_json::to_vec(&Record { root, requires })?));
        let _lock = written.inspect_err(|error| debug!("cannot write {file}: {error}")).ok()?;
        Some(Self { file, _lock })
    }
}

impl Drop for ShmOwner {
    /// Removes the owner file, unless other runtime files outlive a clean shutdown, as real server overrides
    /// do.
    fn drop(&mut self) {
        if !KINDS.iter().any(|kind| self.file.0.with_extension(kind).exists()) {
            self.file.remove();
        }
    }
}

/// Removes from `/dev/shm` the runtime files of all daemons that are not running and cannot be restarted.
pub(crate) fn remove_abandoned_files() {
    let Ok(entries) = fs::read_dir(SHARED_MEMORY) else { return };
    let entries = entries.flatten().filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX));
    for owner in entries.map(|entry| entry.path()).filter(|path| path.extension() == Some(OWNER.as_ref())) {
        let Some(missing) = missing_path(&owner) else { continue };
        let (files, missing) = (owner.with_extension("*"), missing.display());
        info!("Removing {}: its daemon is not running, and {missing} no longer exists", files.display());
        for kind in KINDS.into_iter().chain([OWNER]) {
            RunFile(owner.with_extension(format!("{kind}.new"))).remove();
            RunFile(owner.with_extension(kind)).remove();
        }
    }
}

/// Returns a path that the daemon with this owner file needs for a restart and that no longer exists. Returns `None` if that
/// daemon is running or its owner file cannot be trusted.
fn missing_path(owner: &Path) -> Option<PathBuf> {
    // The state file stays locked during an upgrade, and after a rollback to a release without owner files.
    if is_locked(owner) || is_locked(&owner.with_extension("state")) {
        return None;
    }
    let record: Record = serde_json::from_slice(&RunFile(owner.to_owned()).read().ok()??).ok()?;
    if record.root != root().ok()? {
        return None;
    }
    record.requires.into_iter().find(|path| matches!(path.try_exists(), Ok(false)))
}

fn root() -> io::Result<(u64, u64)> {
    fs::metadata("/").map(|root| (root.dev(), root.ino()))
}

/// Returns the path under which `ip netns` has mounted the network namespace of this thread.
fn namespace_mount() -> Option<PathBuf> {
    let name = fs::read_link("/proc/thread-self/ns/net").ok()?;
    let mounts = fs::read_to_string("/proc/self/mountinfo").ok()?;
    mounts.lines().find_map(|line| {
        // Fields 4 and 5 of proc_pid_mountinfo(5). A path with escaped characters does not exist as written.
        let mut fields = line.split(' ').skip(3).map(Path::new);
        let (source, mount_point) = (fields.next()?, fields.next()?);
        (source == name && mount_point.exists()).then(|| mount_point.to_owned())
    })
}
