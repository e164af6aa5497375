//! Reads script files and lists directories for configuration checks. Unreadable ones are treated as empty.

use std::fs;
use std::io::Read;
use std::path::Path;

/// Maximum number of bytes read from a script.
const MAX_SOURCE_BYTES: u64 = 1 << 20;

/// Returns the first [`MAX_SOURCE_BYTES`] bytes of a program's file, or an empty string if it cannot be read.
pub(crate) fn source_of(program: &Path) -> String {
    let mut text = Vec::new();
    let _ = fs::File::open(program).and_then(|file| file.take(MAX_SOURCE_BYTES).read_to_end(&mut text));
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
