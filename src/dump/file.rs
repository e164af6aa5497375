//! Replaces a dump file atomically, in a way that suits two kinds of readers.
//!
//! A reader that opens the file at any time gets the complete old or new text. A reader that waits with
//! inotify for `IN_CLOSE_WRITE` on the final name gets that event, because the file is closed only after the
//! rename.

use std::fs::{self, File, OpenOptions};
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// Number of random names to try for a temporary file before giving up.
const ATTEMPTS: usize = 100;

/// Replaces `path` with a file that contains `text`. A symlink at `path` is replaced, not followed.
///
/// # Errors
/// Any file system error. The old file is then unchanged.
pub(super) fn replace(path: &Path, text: impl AsRef<[u8]>) -> io::Result<()> {
    let (temporary, mut file) = create_beside(path)?;
    let replaced = file.write_all(text.as_ref()).and_then(|()| fs::rename(&temporary, path));
    if replaced.is_err() {
        // Report the original error, not one from the cleanup.
        let _ = fs::remove_file(&temporary);
    }
    drop(file);
    replaced
}

/// Creates a temporary file next to `path`, with an unpredictable name. The umask determines its mode.
fn create_beside(path: &Path) -> io::Result<(PathBuf, File)> {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true).mode(0o666);
    for _ in 0..ATTEMPTS {
        let mut name = path.as_os_str().to_owned();
        // `RandomState` is seeded from the system's random number generator.
        name.push(format!(".{:016x}", RandomState::new().build_hasher().finish()));
        match options.open(&name) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            opened => return opened.map(|file| (name.into(), file)),
        }
    }
    Err(io::ErrorKind::AlreadyExists.into())
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsFd;
    use std::os::unix::fs::{PermissionsExt, symlink};
    use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

    use nix::poll::{PollFd, PollFlags, poll};
    use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};

    use super::*;

    fn names(directory: &Path) -> Vec<String> {
        let entries = fs::read_dir(directory).unwrap();
        let mut names: Vec<String> =
            entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort_unstable();
        names
    }

    #[test]
    fn an_inotify_reader_finds_the_complete_text() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keepalived.json");
        let inotify = Inotify::init(InitFlags::IN_NONBLOCK).unwrap();
        inotify.add_watch(directory.path(), AddWatchFlags::IN_CLOSE_WRITE).unwrap();
        for text in ["first", "second"] {
            replace(&path, text).unwrap();
            // A process that another test has just forked may hold the file open, which delays the event until its `execve`.
            poll(&mut [PollFd::new(inotify.as_fd(), PollFlags::POLLIN)], 60_000u16).unwrap();
            let events = inotify.read_events().unwrap();
            let closed: Vec<_> = events.into_iter().filter_map(|event| event.name).collect();
            assert_eq!(closed, ["keepalived.json"]);
            assert_eq!(fs::read_to_string(&path).unwrap(), text);
        }
    }

    #[test]
    fn a_concurrent_reader_always_finds_a_complete_text() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keepalived.data");
        let texts = ["a", "b"].map(|letter| letter.repeat(300_000));
        replace(&path, &texts[0]).unwrap();
        let (done, reads) = (AtomicBool::new(false), AtomicUsize::new(0));
        std::thread::scope(|scope| {
            let reader = scope.spawn(|| {
                while !done.load(Ordering::Relaxed) {
                    let found = fs::read_to_string(&path).unwrap();
                    assert!(texts.contains(&found), "{} bytes", found.len());
                    reads.fetch_add(1, Ordering::Relaxed);
                }
            });
            // On a loaded host the reader may start late, so the writes continue until it has read the file.
            let is_waiting = || reads.load(Ordering::Relaxed) == 0 && !reader.is_finished();
            for turn in (0..).take_while(|turn| *turn < 200 || is_waiting()) {
                replace(&path, &texts[turn % 2]).unwrap();
            }
            done.store(true, Ordering::Relaxed);
            reader.join().unwrap();
            assert!(reads.load(Ordering::Relaxed) > 0);
        });
        assert_eq!(names(directory.path()), ["keepalived.data"]);
    }

    #[test]
    fn a_symlink_is_replaced_and_its_target_is_unchanged() {
        let directory = tempfile::tempdir().unwrap();
        let (path, target) = (directory.path().join("keepalived.data"), directory.path().join("shadow"));
        fs::write(&target, "secret").unwrap();
        symlink(&target, &path).unwrap();
        replace(&path, "dump").unwrap();
        assert_eq!(fs::read_to_string(&target).unwrap(), "secret");
        assert!(fs::symlink_metadata(&path).unwrap().is_file());
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o111, 0);
    }

    #[test]
    fn a_failed_replacement_leaves_no_temporary_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("keepalived.data");
        fs::create_dir(&path).unwrap();
        replace(&path, "dump").unwrap_err();
        assert_eq!(names(directory.path()), ["keepalived.data"]);
        replace(&directory.path().join("no/directory"), "dump").unwrap_err();
    }
}
