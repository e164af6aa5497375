//! Chooses the configuration file when the command line names none.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use vrrpd_model::text::visible_path;

/// The configuration file that applies without `-f`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DefaultFile {
    /// The file of the distributions' keepalived.
    #[default]
    Etc,
    /// The file of a keepalived that was built with the default prefix, as in several container images.
    UsrLocal,
}

/// Why the file in `/usr/local` is not used. A user who can write the configuration can run scripts as root.
#[derive(Debug, thiserror::Error)]
enum Untrusted {
    #[error("users other than root can write to {}", visible_path(.0))]
    Writable(PathBuf),
    #[error("its permissions cannot be read: {0}")]
    Unreadable(#[from] io::Error),
}

impl DefaultFile {
    /// Returns the file in `/etc`, unless only the other one exists and can be trusted.
    pub(super) fn choose() -> Self {
        Self::try_choose().unwrap_or_default()
    }

    /// Explains why the file in `/usr/local` is not chosen, if only that file exists.
    pub(super) fn refusal() -> Option<String> {
        let reason = Self::try_choose().err()?;
        Some(format!(
            "Ignoring {}, because {reason}. Correct the owner and mode, or select the file with -f",
            Self::UsrLocal.path().display()
        ))
    }

    fn try_choose() -> Result<Self, Untrusted> {
        let fallback = Self::UsrLocal.path();
        if !is_missing(Self::Etc.path()) || !fallback.is_file() {
            return Ok(Self::Etc);
        }

        check_only_root_can_write(fallback)?;
        Ok(Self::UsrLocal)
    }

    pub(crate) fn path(self) -> &'static Path {
        Path::new(match self {
            Self::Etc => "/etc/keepalived/keepalived.conf",
            Self::UsrLocal => "/usr/local/etc/keepalived/keepalived.conf",
        })
    }

    /// Returns the path of the file in the directory tree `root`.
    pub(super) fn below(self, root: &Path) -> PathBuf {
        root.join(self.path().strip_prefix("/").unwrap_or(self.path()))
    }
}

/// A dangling link or an inaccessible file is not missing: it is an error that another file must not hide.
fn is_missing(path: &Path) -> bool {
    fs::symlink_metadata(path).is_err_and(|error| error.kind() == ErrorKind::NotFound)
}

/// Checks each component of an absolute path, and of the targets of its symbolic links. The path must exist, so that
/// the links form no loop.
fn check_only_root_can_write(path: &Path) -> Result<(), Untrusted> {
    const GROUP_OR_OTHERS_WRITE: u32 = 0o022;

    let mut parent = PathBuf::new();
    for component in path.components() {
        let entry = parent.join(component);
        let metadata = fs::symlink_metadata(&entry)?;
        if metadata.is_symlink() {
            check_only_root_can_write(&parent.join(fs::read_link(&entry)?))?;
        } else if metadata.uid() != 0 || metadata.mode() & GROUP_OR_OTHERS_WRITE != 0 {
            return Err(Untrusted::Writable(entry));
        }
        parent = entry;
    }
    Ok(())
}
