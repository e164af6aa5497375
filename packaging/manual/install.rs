//! Assembles the documentation that the packages ship.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::{Link, Page, html};

/// Copies the README, the examples and every file that a link leads to from the repository at `source` into
/// `destination`, and renders each page as HTML beside its Markdown. The layout is kept, so that the links still resolve.
/// The pages for developers are omitted.
pub fn install(source: &Path, destination: &Path) -> io::Result<()> {
    let mut pending = vec![PathBuf::from("README.md"), PathBuf::from("examples")];
    let mut installed = BTreeSet::new();
    while let Some(path) = pending.pop() {
        if installed.insert(path.clone()) {
            let with_path =
                |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
            pending.extend(install_one(source, destination, &path).map_err(with_path)?);
        }
    }
    Ok(())
}

/// Installs `path`, and returns the paths that it links to or contains.
fn install_one(source: &Path, destination: &Path, path: &Path) -> io::Result<Vec<PathBuf>> {
    let (from, to) = (source.join(path), destination.join(path));
    if from.is_dir() {
        let entries = fs::read_dir(from)?.map(|entry| Ok(path.join(entry?.file_name())));
        let mut paths: Vec<PathBuf> = entries.collect::<io::Result<_>>()?;
        // The Rust examples can be built only in the repository.
        paths.retain(|path| !has_extension(path, "rs"));
        return Ok(paths);
    }
    fs::create_dir_all(to.parent().unwrap_or(destination))?;
    if !has_extension(path, "md") {
        fs::copy(&from, &to)?;
        return Ok(Vec::new());
    }

    let page = Page::new(path, fs::read_to_string(from)?).packaged();
    fs::write(&to, page.text())?;
    fs::write(to.with_extension("html"), html::render(&page))?;
    let local = |link| match link {
        Link::Local { path, .. } => Some(path),
        Link::External => None,
    };
    Ok(page.links().into_iter().filter_map(local).collect())
}

fn has_extension(path: &Path, extension: &str) -> bool {
    path.extension().is_some_and(|found| found == extension)
}
