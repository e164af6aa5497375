//! The syntax that systemd's unit files and `.network` files share (`systemd.syntax(7)`).

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::files::names_in;

/// A `KEY=VALUE` line, with its continuation lines.
#[derive(Debug)]
pub struct Assignment {
    pub line: u32,
    pub key: String,
    pub value: String,
}

/// Parses a file. Sections are ignored, because each key of interest belongs to only one.
pub fn assignments(text: &str) -> Vec<Assignment> {
    let (mut found, mut is_continued) = (Vec::<Assignment>::new(), false);
    let lines = (1..).zip(text.lines().map(str::trim));
    for (line, text) in lines.filter(|(_, text)| !text.starts_with(['#', ';'])) {
        let content = text.trim_end_matches('\\').trim_end();
        if let Some(last) = found.last_mut().filter(|_| is_continued) {
            last.value.extend([if last.value.is_empty() { "" } else { " " }, content]);
        } else if let Some((key, value)) = content.split_once('=') {
            found.push(Assignment { line, key: key.trim().to_owned(), value: value.trim().to_owned() });
        }
        is_continued = text.ends_with('\\');
    }
    found
}

/// Returns the drop-in files of these directories in the order in which they apply. A file hides those of the same name
/// in later directories.
pub fn drop_ins(directories: impl IntoIterator<Item = PathBuf>) -> Vec<PathBuf> {
    let mut files = BTreeMap::new();
    for directory in directories {
        for file in names_in(&directory).into_iter().filter(|file| file.ends_with(".conf")) {
            files.entry(file).or_insert_with_key(|file| directory.join(file));
        }
    }
    files.into_values().collect()
}
