//! The configuration files that both vrrpd and keepalived read: our own corpus and keepalived's samples.

use std::fs;
use std::path::{Path, PathBuf};

/// The directory in which keepalived's package installs its samples.
const SAMPLES: &str = "/usr/share/doc/keepalived/samples";

/// A configuration file.
pub(crate) struct File {
    /// The file's id: `DIRECTORY/NAME` for the corpus, or `samples/NAME` for a sample of keepalived.
    pub(crate) id: String,
    /// The subdirectory of the test's `/etc/keepalived` in which relative includes are resolved.
    pub(crate) directory: String,
    pub(crate) text: String,
}

/// Returns the directory of the corpus, which also holds the files that it includes and its scripts.
pub(crate) fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/configurations")
}

/// Returns the files of the corpus, sorted by id.
pub(crate) fn own() -> Vec<File> {
    let mut files = Vec::new();
    for theme in entries(&directory()).into_iter().filter(|path| path.is_dir()) {
        let configurations =
            entries(&theme).into_iter().filter(|path| path.extension().is_some_and(|e| e == "conf"));
        files.extend(configurations.map(|path| file(&name(&theme), &path, path.file_stem())));
    }
    files
}

/// Returns keepalived's sample configurations.
pub(crate) fn samples() -> Vec<File> {
    let samples =
        entries(Path::new(SAMPLES)).into_iter().filter(|path| name(path).starts_with("keepalived.conf"));
    samples.map(|path| file("samples", &path, path.file_name())).collect()
}

fn file(directory: &str, path: &Path, shown: Option<&std::ffi::OsStr>) -> File {
    let text = fs::read(path).unwrap();
    File {
        id: format!("{directory}/{}", shown.unwrap().to_string_lossy()),
        directory: directory.to_owned(),
        text: String::from_utf8(text).unwrap(),
    }
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap_or_else(|error| panic!("{}: {error}", directory.display()));
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

fn name(path: &Path) -> String {
    path.file_name().unwrap().to_string_lossy().into_owned()
}
