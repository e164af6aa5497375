//! Records which files a configuration was read from, so that a later edit is detected without parsing them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::hash::{BuildHasher, Hash};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Serialize};

use super::file::{Disk, Files, Unreadable};
use super::limits::MAX_BYTES;

/// The files and include patterns of a configuration, as they were when it was read.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Sources {
    /// Hashes of each file's metadata and content.
    files: BTreeMap<OsString, (u64, u64)>,
    /// A hash of the paths that each pattern matched.
    patterns: BTreeMap<String, u64>,
    /// The entries of `files` that could not be read.
    skipped: BTreeMap<OsString, SkipReason>,
}

/// Why a file of a configuration was not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SkipReason {
    /// The file has an execute bit.
    Executable,
    /// The path leads to a directory or a special file.
    NotRegular,
    /// The file is missing, or has a read error that rejects the configuration anyway.
    Other,
}

impl SkipReason {
    fn of(error: &Unreadable) -> Self {
        match error {
            Unreadable::Executable => Self::Executable,
            Unreadable::Directory | Unreadable::NotRegular => Self::NotRegular,
            _ => Self::Other,
        }
    }
}

impl Sources {
    /// Iterates over the paths of the files.
    pub fn files(&self) -> impl Iterator<Item = &Path> {
        self.files.keys().map(Path::new)
    }

    /// Returns the files that were skipped for `reason`, although the `earlier` configuration has their content.
    pub fn skipped_since(&self, earlier: &Self, reason: SkipReason) -> Vec<&Path> {
        let mut paths = Vec::new();
        for (path, skipped_for) in &self.skipped {
            let was_read = earlier.files.contains_key(path) && !earlier.skipped.contains_key(path);
            if was_read && *skipped_for == reason {
                paths.push(Path::new(path));
            }
        }
        paths
    }

    /// Whether a file has another content now, or a pattern matches other files. It may block.
    pub fn is_edited(&self) -> bool {
        let differs = |(path, (metadata, content)): (&OsString, &(u64, u64))| {
            let path = Path::new(path);
            metadata_hash(path) != *metadata && hash(&Disk.read_executable(path, MAX_BYTES)) != *content
        };
        self.files.iter().any(differs)
            || self.patterns.iter().any(|(one, paths)| hash(&Disk.matching(one)) != *paths)
    }
}

fn hash<T: Hash, E>(result: &Result<T, E>) -> u64 {
    FxBuildHasher.hash_one(result.as_ref().ok())
}

fn metadata_hash(path: &Path) -> u64 {
    hash(&path.metadata().map(|file| (file.ino(), file.len(), file.ctime(), file.ctime_nsec())))
}

/// The real file system, with a record of what has been read.
#[derive(Default)]
pub(crate) struct RecordingDisk(RefCell<Sources>);

impl RecordingDisk {
    pub(crate) fn into_sources(self) -> Sources {
        self.0.into_inner()
    }

    fn record(
        &self,
        path: &Path,
        read: impl FnOnce() -> Result<Vec<u8>, Unreadable>,
    ) -> Result<Vec<u8>, Unreadable> {
        let (metadata, content) = (metadata_hash(path), read());
        let mut sources = self.0.borrow_mut();
        sources.files.insert(path.into(), (metadata, hash(&content)));
        match &content {
            // An executable main file is read at the second attempt.
            Ok(_) => sources.skipped.remove(path.as_os_str()),
            Err(error) => sources.skipped.insert(path.into(), SkipReason::of(error)),
        };
        content
    }
}

impl Files for RecordingDisk {
    fn read(&self, path: &Path, left: u64) -> Result<Vec<u8>, Unreadable> {
        self.record(path, || Disk.read(path, left))
    }

    fn read_executable(&self, path: &Path, left: u64) -> Result<Vec<u8>, Unreadable> {
        self.record(path, || Disk.read_executable(path, left))
    }

    fn matching(&self, pattern: &str) -> Result<Vec<PathBuf>, Unreadable> {
        let paths = Disk.matching(pattern);
        self.0.borrow_mut().patterns.insert(pattern.to_owned(), hash(&paths));
        paths
    }

    fn exists(&self, path: &Path) -> bool {
        Disk.exists(path)
    }
}
