//! The `# vrrpd: allow` comments of a configuration.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// Maps a lint code to the names of the top-level blocks in which a comment allows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct AllowedLints(BTreeMap<String, BTreeSet<String>>);

impl AllowedLints {
    /// Records a comment that allows the lint `code` in the block with this name.
    pub fn allow(&mut self, code: &str, block: &str) {
        self.0.entry(code.to_owned()).or_default().insert(block.to_owned());
    }

    /// Whether a comment in the block with this name allows the lint `code`.
    pub fn allows(&self, code: &str, block: &str) -> bool {
        self.0.get(code).is_some_and(|blocks| blocks.contains(block))
    }

    /// Whether a comment in any block allows the lint `code`.
    pub fn allows_anywhere(&self, code: &str) -> bool {
        self.0.contains_key(code)
    }

    /// Whether the configuration has no such comment.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
