//! Finds the nodes for which `--check-config` and `--simulate` read their files.

use std::path::Path;

use vrrpd_config::{FileSource, Request, TooManyIds, config_ids};

use super::input_files::NodeFile;

/// The name of the second node of a file with only one ID. No ID can contain a space.
const UNNAMED_NODE: &str = "the unnamed node";

/// A node for which a configuration is read.
pub(super) struct ConfigNode<'a> {
    name: String,
    config_id: String,
    /// Whether the node is read as with `-i`. That holds if the command line or an `@ID` condition names it.
    has_explicit_id: bool,
    file: &'a Path,
    /// Whether other nodes use the same file, so that a problem must name its nodes.
    shares_file: bool,
}

impl<'a> ConfigNode<'a> {
    pub(super) fn new(id: &str, has_explicit_id: bool, file: &'a Path) -> Self {
        Self { name: id.to_owned(), config_id: id.to_owned(), has_explicit_id, file, shares_file: false }
    }

    /// Returns one node for each of `files`.
    pub(super) fn of_each(files: &'a [NodeFile]) -> Vec<Self> {
        let mut nodes = Vec::new();
        for file in files {
            let users = files.iter().filter(|other| other.path().as_os_str() == file.path().as_os_str());
            nodes.push(Self {
                shares_file: users.count() > 1,
                ..Self::new(file.name(), file.has_explicit_name(), file.path())
            });
        }
        nodes
    }

    /// Returns the node of a single file without `NAME=`. Such a file may describe the whole cluster.
    pub(super) fn of_only_file(files: &'a [NodeFile]) -> Option<Self> {
        match files {
            [only] if !only.has_explicit_name() => Some(Self::new(only.name(), false, only.path())),
            _ => None,
        }
    }

    /// Returns the nodes that the `@ID` conditions in this node's file name, or this node if there are none.
    pub(super) fn expand(&self, request: &Request<'_>, source: &FileSource) -> Result<Vec<Self>, TooManyIds> {
        let ids = config_ids(request, source)?;
        if ids.is_empty() {
            return Ok(vec![Self::new(&self.config_id, self.has_explicit_id, self.file)]);
        }

        let sharing = |id: &str| Self { shares_file: true, ..Self::new(id, true, self.file) };
        let mut nodes: Vec<Self> = ids.iter().map(|id| sharing(id)).collect();
        if let [id] = &ids[..] {
            // The ID also replaces `$_INSTANCE`, so this node's own ID is the best choice.
            let config_id = if self.config_id == *id { format!("not-{id}") } else { self.config_id.clone() };
            nodes.push(Self { config_id, ..sharing(UNNAMED_NODE) });
        }
        Ok(nodes)
    }

    /// Returns `request` with this node's ID.
    pub(super) fn select<'r>(&'r self, request: Request<'r>) -> Request<'r> {
        Request { config_id: &self.config_id, has_explicit_id: self.has_explicit_id, ..request }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn config_id(&self) -> &str {
        &self.config_id
    }

    pub(super) fn file(&self) -> &'a Path {
        self.file
    }

    /// Returns the name with which problems are labelled, if the file alone does not identify the node.
    pub(super) fn label(&self) -> Option<&str> {
        self.shares_file.then_some(&self.name)
    }
}
