//! The files of a configuration that is checked before it is installed: in a repository, or on standard input.

use std::cell::{OnceCell, RefCell};
use std::collections::HashSet;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use super::file::{Disk, Files, MAX_FILE_BYTES, Unreadable};
use super::limits::MAX_BYTES;

/// The file system, with standard input as an additional file and an optional root directory for includes.
#[derive(Debug, Default)]
pub struct FileSource {
    root: Option<PathBuf>,
    /// Standard input is kept, because a configuration is read once for each node.
    stdin: OnceCell<io::Result<Vec<u8>>>,
    read_paths: RefCell<HashSet<PathBuf>>,
}

impl FileSource {
    /// The path that stands for standard input. Its relative includes start at the working directory.
    pub const STDIN: &str = "<stdin>";

    /// Creates a source that resolves absolute includes below `root`.
    pub fn new(root: Option<PathBuf>) -> Self {
        Self { root, ..Self::default() }
    }

    /// Returns the content of a file.
    ///
    /// # Errors
    /// The file is missing, unreadable, too large or not a regular file.
    pub fn content(&self, path: &Path) -> Result<Vec<u8>, Unreadable> {
        self.read_executable(path, MAX_BYTES)
    }

    /// Returns the number of distinct files that have been read.
    pub fn files_read(&self) -> usize {
        self.read_paths.borrow().len()
    }

    fn read_with(
        &self,
        path: &Path,
        from_disk: impl FnOnce() -> Result<Vec<u8>, Unreadable>,
    ) -> Result<Vec<u8>, Unreadable> {
        let bytes = if path == Path::new(Self::STDIN) { self.stdin()? } else { from_disk()? };
        self.read_paths.borrow_mut().insert(path.to_owned());
        Ok(bytes)
    }

    fn stdin(&self) -> Result<Vec<u8>, Unreadable> {
        match self.stdin.get_or_init(read_stdin) {
            Ok(bytes) if bytes.len() as u64 > MAX_FILE_BYTES => Err(Unreadable::TooLarge(bytes.len() as u64)),
            Ok(bytes) => Ok(bytes.clone()),
            Err(error) => Err(Unreadable::Failed(io::Error::new(error.kind(), error.to_string()))),
        }
    }
}

fn read_stdin() -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    io::stdin().lock().take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

impl Files for FileSource {
    fn read(&self, path: &Path, left: u64) -> Result<Vec<u8>, Unreadable> {
        self.read_with(path, || Disk.read(path, left))
    }

    fn read_executable(&self, path: &Path, left: u64) -> Result<Vec<u8>, Unreadable> {
        self.read_with(path, || Disk.read_executable(path, left))
    }

    fn matching(&self, pattern: &str) -> Result<Vec<PathBuf>, Unreadable> {
        Disk.matching(pattern)
    }

    fn exists(&self, path: &Path) -> bool {
        Disk.exists(path)
    }

    fn root(&self) -> Option<&Path> {
        self.root.as_deref()
    }
}
