//! A dummy service that records whether it was started while it was running on the other node.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// A demo service, represented by its state directory. Both nodes use that directory like a shared disk.
pub(super) struct Service(PathBuf);

impl Service {
    pub(super) fn new(directory: &Path) -> io::Result<Self> {
        let shared = directory.join("service");
        fs::create_dir(&shared)?;
        Ok(Self(shared))
    }

    /// Writes the resource agent of `node` and returns its path. The agent uses `mkdir` as an atomic lock.
    pub(super) fn agent(&self, node: usize) -> io::Result<String> {
        let (shared, path) = (self.0.display(), self.0.join(format!("agent-{node}")));
        let text = format!(
            "#!/bin/sh\ncd {shared}\ncase $1 in\n\
             start) [ -e runs/{node} ] || {{ mkdir runs 2> /dev/null || echo {node} >> twice; : > runs/{node}; }} ;;\n\
             stop) [ ! -e runs/{node} ] || rm runs/{node} && rmdir runs 2> /dev/null; : ;;\n\
             monitor) [ -e runs/{node} ] || exit 7 ;;\n\
             *) exit 3 ;;\nesac\n"
        );
        fs::write(&path, text)?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?;
        Ok(path.display().to_string())
    }

    /// Returns whether the service has run on both nodes at once since the previous call.
    pub(super) fn ran_twice(&self) -> bool {
        fs::remove_file(self.0.join("twice")).is_ok()
    }
}
