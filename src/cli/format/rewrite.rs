//! Changes the content of a file and nothing else: its owner, mode, ACL, extended attributes and links stay.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};

use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use xattr::FileExt as _;

/// Replaces the content of `file`, which is `old`, with `new`. After an error the file has its old content.
pub(super) fn rewrite(file: &Path, old: &[u8], new: &[u8]) -> io::Result<()> {
    // A signal would leave a temporary or half-written file. SIGXFSZ stays blocked, so that exceeding the file size limit is an
    // ordinary error.
    let mut before = SigSet::all().thread_swap_mask(SigmaskHow::SIG_BLOCK)?;
    before.add(Signal::SIGXFSZ);
    // Resolve symlinks, so that the target is replaced and the link stays.
    let result = fs::canonicalize(file).and_then(|file| rewrite_target(&file, old, new));
    before.thread_set_mask()?;
    result
}

fn rewrite_target(file: &Path, old: &[u8], new: &[u8]) -> io::Result<()> {
    // Renaming is atomic, but it would separate the file from its other hard links.
    if fs::metadata(file)?.nlink() == 1 {
        match replace(file, new) {
            // The caller cannot recreate the file with its attributes, or the file is a mount point.
            Err(error) if needs_overwrite(&error) => {}
            result => return result,
        }
    }
    overwrite(file, old, new)
}

fn needs_overwrite(error: &io::Error) -> bool {
    use ErrorKind::{PermissionDenied, ReadOnlyFilesystem, ResourceBusy, Unsupported};
    matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem | ResourceBusy | Unsupported)
}

/// Replaces `file` atomically with a new file that has the same attributes.
fn replace(file: &Path, bytes: &[u8]) -> io::Result<()> {
    let (path, temporary) = create_beside(file, bytes)?;
    let result = File::open(file)
        .and_then(|original| copy_attributes(&original, &temporary))
        .and_then(|()| temporary.sync_all())
        .and_then(|()| fs::rename(&path, file));
    if result.is_err() {
        drop(fs::remove_file(&path));
    }
    result
}

/// Overwrites `file` in place. A copy of the old content exists meanwhile, if the directory is writable.
fn overwrite(file: &Path, old: &[u8], new: &[u8]) -> io::Result<()> {
    let target = OpenOptions::new().write(true).open(file)?;
    let backup = match create_beside(file, old) {
        Ok((path, _)) => Some(path),
        Err(error) if needs_overwrite(&error) => None,
        Err(error) => return Err(error),
    };
    let set_content = |bytes: &[u8]| {
        target.write_all_at(bytes, 0)?;
        target.set_len(bytes.len() as u64)?;
        target.sync_all()
    };
    // Append first, so that a full disk is detected before any of the old content is overwritten.
    let appended = target.write_all_at(new.get(old.len()..).unwrap_or_default(), old.len() as u64);
    let (result, restored) = match appended.map(|()| set_content(new)) {
        Ok(Ok(())) => (Ok(()), Ok(())),
        Ok(Err(error)) => (Err(error), set_content(old)),
        Err(error) => (Err(error), target.set_len(old.len() as u64)),
    };
    match (restored, backup) {
        (Ok(()), Some(backup)) => drop(fs::remove_file(backup)),
        (Ok(()), None) => {}
        (Err(error), backup) => {
            let copy = backup.map(|path| format!("; restore it from {}", path.display())).unwrap_or_default();
            return Err(io::Error::other(format!("{error}; the file may be damaged{copy}")));
        }
    }
    result
}

/// Creates a private file with the content `bytes` in the directory of `file`. It is hidden, so that `include` patterns do not
/// match it.
fn create_beside(file: &Path, bytes: &[u8]) -> io::Result<(PathBuf, File)> {
    let path = file.with_file_name(format!(".vrrpd-fmt.{}", nix::unistd::gettid()));
    let created = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path)?;
    if let Err(error) = created.write_all_at(bytes, 0).and_then(|()| created.sync_all()) {
        drop(fs::remove_file(&path));
        return Err(error);
    }
    Ok((path, created))
}

/// Copies the owner, mode and extended attributes, which include the ACL and the SELinux label.
fn copy_attributes(from: &File, to: &File) -> io::Result<()> {
    let (wanted, created) = (from.metadata()?, to.metadata()?);
    if (created.uid(), created.gid()) != (wanted.uid(), wanted.gid()) {
        fchown(to, Some(wanted.uid()), Some(wanted.gid()))?;
    }
    let names = attribute_names(from)?;
    // The new file may have inherited the default ACL of its directory.
    for inherited in attribute_names(to)?.iter().filter(|name| !names.contains(name)) {
        to.remove_xattr(inherited)?;
    }
    for name in &names {
        if let Some(value) = from.get_xattr(name)?
            && to.get_xattr(name)?.as_ref() != Some(&value)
        {
            to.set_xattr(name, &value)?;
        }
    }
    to.set_permissions(wanted.permissions())
}

fn attribute_names(file: &File) -> io::Result<Vec<OsString>> {
    match file.list_xattr() {
        Err(error) if error.kind() == ErrorKind::Unsupported => Ok(Vec::new()),
        names => Ok(names?.collect()),
    }
}
