//! Names the nodes whose configuration files are given to `--cluster` or `--simulate`.

use std::collections::HashSet;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use vrrpd_model::text::{visible, visible_path};

/// Two configuration files given to `--cluster` or `--simulate` would result in the same node name.
#[derive(Debug, thiserror::Error)]
#[error("duplicate node name `{}`; name one of the nodes with NAME={}", visible(name), visible_path(file))]
pub(super) struct DuplicateName {
    name: String,
    file: PathBuf,
}

/// Assigns a node name to each configuration file. The name comes from a `NAME=FILE` argument, else from the
/// file's stem, or from its directory if several files have the same stem.
pub(super) fn name_nodes(args: &[OsString]) -> Result<Vec<(String, PathBuf)>, DuplicateName> {
    let split = |arg: &OsString| {
        let parts = arg.to_str().filter(|_| !Path::new(arg).exists()).and_then(|arg| arg.split_once('='));
        match parts {
            Some((name, file)) if !name.is_empty() => (Some(name.to_owned()), PathBuf::from(file)),
            _ => (None, PathBuf::from(arg)),
        }
    };
    let files: Vec<(Option<String>, PathBuf)> = args.iter().map(split).collect();
    let text =
        |name: Option<&OsStr>| name.map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    let stems: Vec<String> = files.iter().map(|(_, file)| text(file.file_stem())).collect();
    let nodes = files.into_iter().zip(&stems).map(|((name, file), stem)| {
        let is_shared = stems.iter().filter(|other| *other == stem).count() > 1;
        let directory = text(file.parent().and_then(Path::file_name));
        let own = if is_shared && !directory.is_empty() { directory } else { stem.clone() };
        (name.unwrap_or(own), file)
    });
    let nodes: Vec<(String, PathBuf)> = nodes.collect();
    let mut seen = HashSet::new();
    match nodes.iter().find(|(name, _)| !seen.insert(name)) {
        Some((name, file)) => Err(DuplicateName { name: name.clone(), file: file.clone() }),
        None => Ok(nodes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_named_explicitly_or_after_their_file_or_directory() {
        let names = |args: &[&str]| {
            let nodes = name_nodes(&args.iter().map(OsString::from).collect::<Vec<_>>());
            nodes.map(|nodes| nodes.into_iter().map(|(name, _)| name).collect::<Vec<_>>().join(" "))
        };
        assert_eq!(names(&["a.conf", "x/b.conf"]).unwrap(), "a b");
        assert_eq!(names(&["lb1/keepalived.conf", "lb2/keepalived.conf"]).unwrap(), "lb1 lb2");
        assert_eq!(names(&["one=keepalived.conf", "two=keepalived.conf"]).unwrap(), "one two");
        assert!(names(&["a.conf", "a.conf"]).is_err());
    }
}
