//! Reads the files of the repository.

use std::fs;
use std::path::{Path, PathBuf};

pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Returns the text of `file`, which is relative to the root.
pub(crate) fn read(file: impl AsRef<Path>) -> String {
    let path = root().join(file);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Returns the paths that match the glob `pattern`, in alphabetical order. Both are relative to the root.
pub(crate) fn find(pattern: &str) -> Vec<PathBuf> {
    let escaped_root = glob::Pattern::escape(root().to_str().unwrap());
    let paths = glob::glob(&format!("{escaped_root}/{pattern}")).unwrap();
    paths.map(|path| path.unwrap().strip_prefix(root()).unwrap().to_owned()).collect()
}

/// Returns the Rust files in the directories that match `pattern`, except those that hold only tests.
pub(crate) fn product_sources(pattern: &str) -> Vec<PathBuf> {
    let mut paths = find(&format!("{pattern}/*.rs"));
    paths.retain(|path| !path.with_extension("").iter().any(|component| component == "tests"));
    paths
}
