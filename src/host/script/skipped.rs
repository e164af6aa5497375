//! Recognizes the scripts that vrrpd runs and keepalived does not, as observed with 2.2.7, 2.3.3 and 2.4.3.

use std::path::{Path, PathBuf};

use super::BadHeader;
use crate::{Identity, find_program};

/// Why keepalived does not run a script, with the path that it would run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SkipReason {
    #[error(
        "keepalived searches PATH only for scripts that run as root; use `{0}`, and `user root` if the script needs \
         root privileges"
    )]
    BareName(PathBuf),
    #[error("keepalived does not run a script that {}", BadHeader::ByteOrderMark)]
    ByteOrderMark,
    #[error("keepalived 2.3 and 2.4 do not run a script with a relative path as root; use `{0}`")]
    RelativePath(PathBuf),
    #[error(
        "keepalived 2.3 and 2.4 do not run a script as root if its directory path contains a symbolic link; \
         use `{0}`"
    )]
    SymbolicLink(PathBuf),
    #[error(
        "keepalived 2.2 and 2.3 do not run a script whose first line does not start with `#!`; vrrpd uses /bin/sh"
    )]
    NoHeader,
}

/// A script that at least one version of keepalived does not run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skipped {
    pub reason: SkipReason,
    /// Whether no version runs the script, so that it may never have worked.
    pub by_all_versions: bool,
}

impl Skipped {
    pub(crate) fn of(name: &str, identity: &Identity, header: Option<&BadHeader>) -> Option<Self> {
        let path = find_program(name, identity, false).ok()?.written;
        let lacks_header = matches!(header, Some(BadHeader::Absent | BadHeader::AbsentWithReturn));
        let (reason, by_all_versions) = if identity.uid != 0 && !name.contains('/') {
            (SkipReason::BareName(path), true)
        } else if header == Some(&BadHeader::ByteOrderMark) {
            (SkipReason::ByteOrderMark, true)
        } else if identity.uid == 0
            && let Some(reason) = for_root(name, &path)
        {
            (reason, lacks_header)
        } else {
            (lacks_header.then_some(SkipReason::NoHeader)?, false)
        };
        Some(Self { reason, by_all_versions })
    }
}

fn for_root(name: &str, path: &Path) -> Option<SkipReason> {
    if name.contains('/') && !name.starts_with('/') {
        return Some(SkipReason::RelativePath(path.to_owned()));
    }
    let directory = path.parent()?;
    directory.ancestors().find(|part| part.is_symlink())?;
    Some(SkipReason::SymbolicLink(directory.canonicalize().ok()?.join(path.file_name()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_keepalived_runs_a_script_without_a_header_below_a_linked_directory() {
        let directory = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink("/bin", directory.path().join("linked")).unwrap();
        let (program, root) = (directory.path().join("linked/sh"), Identity { uid: 0, ..Identity::own() });
        for (content, by_all_versions) in [("exit 0\n", true), ("exit 0\r\n", true), ("#!/bin/sh\n", false)] {
            let header = BadHeader::parse(content.as_bytes());
            let skipped = Skipped::of(program.to_str().unwrap(), &root, header.as_ref()).unwrap();
            assert_eq!(skipped.by_all_versions, by_all_versions, "{content:?}");
        }
    }
}
