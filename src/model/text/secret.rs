//! Text that unprivileged users must not see.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// Text that may contain a password, such as the output of a script. It has no `Display`, and `Debug` omits it.
///
/// It is serialized in full, for the daemon's own processes and private files.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Secret(Arc<str>);

impl Secret {
    /// Marks `text` as secret.
    pub fn new(text: impl Into<Arc<str>>) -> Self {
        Self(text.into())
    }

    /// Returns the text, for the log or a privileged client.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("<secret>")
    }
}
