//! Interprets the file arguments of `--check-config` and `--simulate`: standard input, node names and `--root`.

use std::collections::HashSet;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use vrrpd_config::FileSource;
use vrrpd_model::text::{visible, visible_path};

/// The argument that selects standard input instead of a file.
pub(super) const STDIN: &str = "-";

/// Two configuration files given to `--cluster` or `--simulate` would result in the same node name.
#[derive(Debug, thiserror::Error)]
#[error("duplicate node name `{}`; name one of the nodes with NAME={}", visible(name), visible_path(file))]
pub(super) struct DuplicateName {
    name: String,
    file: PathBuf,
}

/// The argument of `--root` is not a directory.
#[derive(Debug, thiserror::Error)]
#[error("--root: `{}` is not a directory", visible_path(.0))]
pub(super) struct InvalidRoot(PathBuf);

/// A node of a cluster and its configuration file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeFile {
    name: String,
    path: PathBuf,
    has_explicit_name: bool,
}

impl NodeFile {
    /// Parses `NAME=FILE`, or `FILE` for a node that is named after the file's stem.
    fn parse(arg: &OsStr) -> Self {
        if let Some((name, file)) = arg.to_str().and_then(|arg| arg.split_once('='))
            && !name.is_empty()
            && !Path::new(arg).exists()
        {
            return Self { name: name.to_owned(), path: input_path(file.as_ref()), has_explicit_name: true };
        }
        let stem =
            if arg == STDIN { OsStr::new("stdin") } else { Path::new(arg).file_stem().unwrap_or_default() };
        Self { name: stem.to_string_lossy().into_owned(), path: input_path(arg), has_explicit_name: false }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the node was given as `NAME=FILE`.
    pub(super) fn has_explicit_name(&self) -> bool {
        self.has_explicit_name
    }
}

/// Returns the path under which a [`FileSource`] finds a file argument.
pub(super) fn input_path(arg: &OsStr) -> PathBuf {
    if arg == STDIN { FileSource::STDIN.into() } else { arg.into() }
}

/// Validates the argument of `--root`. Below a mistyped directory, every include pattern would match nothing.
pub(super) fn validate_root(root: Option<&Path>) -> Result<(), InvalidRoot> {
    match root {
        Some(path) if !path.is_dir() => Err(InvalidRoot(path.to_owned())),
        _ => Ok(()),
    }
}

/// Assigns a node name to each configuration file. The name comes from a `NAME=FILE` argument, else from the
/// file's stem, or from its directory if several files have the same stem.
pub(super) fn name_nodes(args: &[OsString]) -> Result<Vec<NodeFile>, DuplicateName> {
    let mut nodes: Vec<NodeFile> = args.iter().map(|arg| NodeFile::parse(arg)).collect();
    let stems: Vec<_> = nodes.iter().map(|node| node.path.file_stem().map(OsStr::to_owned)).collect();
    let mut names = HashSet::new();
    for (node, stem) in nodes.iter_mut().zip(&stems) {
        let is_ambiguous = !node.has_explicit_name && stems.iter().filter(|other| *other == stem).count() > 1;
        if is_ambiguous && let Some(directory) = node.path.parent().and_then(Path::file_name) {
            node.name = directory.to_string_lossy().into_owned();
        }
        if !names.insert(node.name.clone()) {
            let file =
                if node.path == Path::new(FileSource::STDIN) { STDIN.into() } else { node.path.clone() };
            return Err(DuplicateName { name: node.name.clone(), file });
        }
    }
    Ok(nodes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_named_explicitly_or_after_their_file_or_directory() {
        let names = |args: &[&str]| {
            let nodes = name_nodes(&args.iter().map(OsString::from).collect::<Vec<_>>());
            nodes.map(|nodes| nodes.into_iter().map(|node| node.name).collect::<Vec<_>>().join(" "))
        };
        assert_eq!(names(&["a.conf", "x/b.conf"]).unwrap(), "a b");
        assert_eq!(names(&["lb1/keepalived.conf", "lb2/keepalived.conf"]).unwrap(), "lb1 lb2");
        assert_eq!(names(&["one=keepalived.conf", "two=keepalived.conf"]).unwrap(), "one two");
        assert!(names(&["a.conf", "a.conf"]).is_err());
    }
}
