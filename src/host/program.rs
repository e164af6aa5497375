//! Checks that a program exists, that an account may execute it, and that unprivileged users cannot replace
//! it.

use std::collections::VecDeque;
use std::env;
use std::ffi::{OsStr, OsString};
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use serde::{Deserialize, Serialize};
use vrrpd_model::units::any_bytes::path_of;

use super::Identity;

/// Why a program cannot run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum BadProgram {
    #[error("does not exist")]
    Missing,
    /// The program name contains no `/` and was not found in `PATH`.
    #[error("was not found in the PATH of its user")]
    NotInPath,
    /// A file system operation failed while the program's path was being resolved.
    #[error("cannot be accessed: {at}: {why}")]
    Inaccessible {
        /// The leading part of the program's path that could not be accessed.
        #[serde(with = "super::any_path")]
        at: PathBuf,
        /// The operating system's error message.
        why: String,
    },
    /// The account that runs the program lacks search permission on this directory of the program's path.
    #[error("is not accessible to its user: permission denied on {0}")]
    Closed(#[serde(with = "super::any_path")] PathBuf),
    /// The program's path is a directory, device, FIFO or other special file.
    #[error("is not a regular file")]
    NotAFile,
    /// The account that runs the program lacks execute permission on it.
    #[error("is not executable by its user")]
    NotExecutable,
    /// `enable_script_security`: a user other than root could replace a program that runs as root.
    #[error("runs as root under `enable_script_security`, but {0} is writable by other users")]
    Insecure(#[serde(with = "super::any_path")] PathBuf),
    /// The account to run the program as does not exist.
    #[error("cannot be run: {0}")]
    Account(#[from] super::AccountError),
}

/// The paths of a program that passed the permission checks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Program {
    /// The program's path as configured or as found in `PATH`, with symbolic links not resolved.
    pub written: PathBuf,
    /// The program's path with all symbolic links resolved.
    pub real: PathBuf,
}

/// Maximum number of symbolic links in one path, as in the kernel.
const MAX_LINKS: usize = 40;

/// Resolves the program name `word` and checks that `identity` may run it.
///
/// A name without `/` is searched in `PATH`. With `script_security` (`enable_script_security`), a script that
/// runs as root must be modifiable only by root: every path component must be owned by root and must not be
/// writable by others or by a group other than root's. Sticky directories are accepted. Symbolic links are
/// followed and checked in the same way.
///
/// # Errors
/// The reason why the program may not be run.
pub fn find_program(word: &str, identity: &Identity, script_security: bool) -> Result<Program, BadProgram> {
    let strict = script_security && identity.uid == 0;
    if word.contains('/') {
        let word = path_of(word);
        let path = std::path::absolute(&word).map_err(|error| inaccessible(&word, &error))?;
        return walk(&path, identity, strict).map(|real| Program { written: path, real });
    }
    let search_path = env::var_os("PATH").unwrap_or_default();
    search(word, &search_path, identity, strict)
}

fn search(word: &str, search_path: &OsStr, identity: &Identity, strict: bool) -> Result<Program, BadProgram> {
    let mut why = BadProgram::NotInPath;
    for directory in
        env::split_paths(search_path).filter(|directory| directory.is_absolute() && !word.is_empty())
    {
        let path = directory.join(path_of(word));
        match walk(&path, identity, strict) {
            Ok(real) => return Ok(Program { written: path, real }),
            Err(insecure @ BadProgram::Insecure(_)) => why = insecure,
            // Skip this candidate: a later directory may contain a usable one.
            Err(_) => {}
        }
    }
    Err(why)
}

/// Resolves `path` component by component, as the kernel does, checking permissions on each. Returns the real
/// path.
fn walk(path: &Path, identity: &Identity, strict: bool) -> Result<PathBuf, BadProgram> {
    let mut parts = parts_of(path);
    let mut here = PathBuf::from("/");
    let mut links = 0;
    check_directory(&here, &lstat(&here)?, identity, strict)?;
    while let Some(part) = parts.pop_front() {
        if part == ".." {
            here.pop();
            continue;
        }
        let next = here.join(&part);
        let found = lstat(&next)?;
        if found.is_symlink() {
            links += 1;
            let target = follow(&next, &found, strict, links)?;
            if target.is_absolute() {
                here = PathBuf::from("/");
            }
            parts = parts_of(&target).into_iter().chain(parts).collect();
        } else if parts.is_empty() {
            return check_file(&next, &found, identity, strict).map(|()| next);
        } else {
            check_directory(&next, &found, identity, strict)?;
            here = next;
        }
    }
    Err(BadProgram::NotAFile)
}

/// Checks a symbolic link and returns its target. `links` counts the links in the path so far, including this one.
fn follow(link: &Path, found: &Metadata, strict: bool, links: usize) -> Result<PathBuf, BadProgram> {
    if strict && found.uid() != 0 {
        return Err(BadProgram::Insecure(link.to_owned()));
    }
    if links > MAX_LINKS {
        return Err(inaccessible(link, &io::Error::from_raw_os_error(libc::ELOOP)));
    }
    fs::read_link(link).map_err(|error| inaccessible(link, &error))
}

fn parts_of(path: &Path) -> VecDeque<OsString> {
    let part = |component: Component<'_>| match component {
        Component::Normal(name) => Some(name.to_owned()),
        Component::ParentDir => Some("..".into()),
        Component::RootDir | Component::CurDir | Component::Prefix(_) => None,
    };
    path.components().filter_map(part).collect()
}

fn lstat(path: &Path) -> Result<Metadata, BadProgram> {
    fs::symlink_metadata(path).map_err(|error| inaccessible(path, &error))
}

fn inaccessible(at: &Path, error: &io::Error) -> BadProgram {
    match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => BadProgram::Missing,
        _ => BadProgram::Inaccessible { at: at.to_owned(), why: error.to_string() },
    }
}

fn check_directory(
    path: &Path,
    found: &Metadata,
    identity: &Identity,
    strict: bool,
) -> Result<(), BadProgram> {
    const STICKY: u32 = 0o1000;
    if !found.is_dir() {
        return Err(BadProgram::Missing);
    }
    if strict && (found.uid() != 0 || (writable_by_others(found) && found.mode() & STICKY == 0)) {
        return Err(BadProgram::Insecure(path.to_owned()));
    }
    if may_execute(found, identity) { Ok(()) } else { Err(BadProgram::Closed(path.to_owned())) }
}

fn check_file(path: &Path, found: &Metadata, identity: &Identity, strict: bool) -> Result<(), BadProgram> {
    if !found.is_file() {
        return Err(BadProgram::NotAFile);
    }
    if strict && (found.uid() != 0 || writable_by_others(found)) {
        return Err(BadProgram::Insecure(path.to_owned()));
    }
    if may_execute(found, identity) { Ok(()) } else { Err(BadProgram::NotExecutable) }
}

fn writable_by_others(found: &Metadata) -> bool {
    let mode = found.mode();
    mode & 0o002 != 0 || (mode & 0o020 != 0 && found.gid() != 0)
}

/// Whether `identity` may execute the file or search the directory `found`. As in the kernel, the first matching class
/// (owner, group, other) decides. Root may search any directory, and execute any file with an execute bit.
fn may_execute(found: &Metadata, identity: &Identity) -> bool {
    let in_group = identity.gid == found.gid() || identity.groups.contains(&found.gid());
    let bit = match (identity.uid == 0, identity.uid == found.uid(), in_group) {
        (true, ..) if found.is_dir() => return true,
        (true, ..) => 0o111,
        (false, true, _) => 0o100,
        (false, false, true) => 0o010,
        (false, false, false) => 0o001,
    };
    found.mode() & bit != 0
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    const ROOT: Identity = Identity { uid: 0, gid: 0, groups: vec![] };

    #[test]
    fn a_bare_name_is_searched_in_path() {
        let directory = tempfile::tempdir().unwrap();
        let script = directory.path().join("check.sh");
        fs::write(&script, "#!/bin/sh\n").unwrap();
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
        let empty = tempfile::tempdir().unwrap();
        let search_path = env::join_paths([
            Path::new("relative"),
            Path::new("/nonexistent"),
            empty.path(),
            directory.path(),
        ])
        .unwrap();
        let found = search("check.sh", &search_path, &ROOT, false).unwrap();
        assert_eq!(found.written, script);
        assert_eq!(search("other.sh", &search_path, &ROOT, false), Err(BadProgram::NotInPath));
        assert_eq!(search("", &search_path, &ROOT, false), Err(BadProgram::NotInPath));
        fs::set_permissions(&script, fs::Permissions::from_mode(0o644)).unwrap();
        assert_eq!(search("check.sh", &search_path, &ROOT, false), Err(BadProgram::NotInPath));
    }
}
