//! Tests for tracked files that are created, changed and removed on various file systems.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};

use tempfile::TempDir;
use vrrpd_model::config::InitialContent;
use vrrpd_model::units::Weight;

use super::*;

const LIMIT: Duration = Duration::from_secs(10);

fn block(path: &Path, initial: Option<InitialContent>) -> TrackFile {
    let (weight, reverse) = (Weight::FAULT, false);
    TrackFile { name: "f".into(), weight, reverse, path: path.to_str().unwrap().into(), initial }
}

/// Starts watching the tracked `files`. Retries if a busy machine has not read them all within [`RESPONSE_TIMEOUT`].
fn start(files: &[TrackFile]) -> (FileWatch, Vec<FileUpdate>) {
    let mut attempts = (0..10).map(|_| FileWatch::start(files));
    attempts.find(|(_, values)| values.len() == files.len()).expect("an initial value for each file")
}

async fn value(watch: &mut FileWatch) -> i32 {
    tokio::time::timeout(LIMIT, watch.next()).await.expect("an update before the timeout").value
}

#[tokio::test]
async fn creation_rename_removal_and_symlinks_are_reported() {
    let directory = TempDir::new().unwrap();
    let path = directory.path().join("number");
    let (mut watch, initial_values) = start(&[block(&path, None)]);
    assert_eq!(initial_values.iter().map(|update| update.value).collect::<Vec<_>>(), [0]);
    fs::write(&path, "5\n").unwrap();
    assert_eq!(value(&mut watch).await, 5);
    fs::write(directory.path().join("new"), "7").unwrap();
    fs::rename(directory.path().join("new"), &path).unwrap();
    assert_eq!(value(&mut watch).await, 7);
    fs::remove_file(&path).unwrap();
    assert_eq!(value(&mut watch).await, 0);
    fs::write(directory.path().join("target"), "9").unwrap();
    symlink(directory.path().join("target"), &path).unwrap();
    assert_eq!(value(&mut watch).await, 9);
    fs::write(&path, "99999999999").unwrap();
    fs::write(&path, "10").unwrap();
    assert_eq!(value(&mut watch).await, 10, "an invalid number is ignored");
}

#[tokio::test]
async fn a_directory_is_watched_under_each_of_its_paths() {
    let (directory, other) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    symlink(directory.path(), other.path().join("run")).unwrap();
    let paths = [directory.path().join("a"), other.path().join("run/b")];
    let (mut watch, _) = start(&paths.each_ref().map(|path| block(path, None)));
    for (number, path) in (1..).zip(&paths) {
        fs::write(path, format!("{number}")).unwrap();
        assert_eq!(value(&mut watch).await, number);
    }
}

#[tokio::test]
async fn file_without_inotify_events_is_polled() {
    let (directory, other) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let target = other.path().join("target");
    fs::write(&target, "1").unwrap();
    symlink(&target, directory.path().join("link")).unwrap();
    // A thread's `comm` file changes without an inotify event.
    let thread = format!("/proc/self/task/{}/comm", nix::unistd::gettid());
    nix::sys::prctl::set_name(c"2").unwrap();
    let links = [directory.path().join("link"), thread.into()].map(|path| block(&path, None));
    let (mut watch, initial_values) = start(&links);
    assert_eq!(initial_values.iter().map(|update| update.value).collect::<Vec<_>>(), [1, 2]);
    // Replace the file atomically: a poll during a plain write could find it empty.
    fs::write(other.path().join("next"), "3").unwrap();
    fs::rename(other.path().join("next"), &target).unwrap();
    nix::sys::prctl::set_name(c"4").unwrap();
    // Each file is polled on its own thread, so the updates arrive in either order.
    let mut values = [value(&mut watch).await, value(&mut watch).await];
    values.sort_unstable();
    assert_eq!(values, [3, 4]);
    fs::remove_file(&target).unwrap();
    assert_eq!(value(&mut watch).await, 0);
    fs::write(&target, "5").unwrap();
    assert_eq!(value(&mut watch).await, 5, "also when it was gone for a while");
}

#[tokio::test]
async fn recreated_directory_is_watched_again() {
    let outer = TempDir::new().unwrap();
    let directory = outer.path().join("inner");
    fs::create_dir(&directory).unwrap();
    let path = directory.join("number");
    fs::write(&path, "3").unwrap();
    let (mut watch, initial_values) = start(&[block(&path, None)]);
    assert_eq!(initial_values[0].value, 3);
    fs::rename(&directory, outer.path().join("away")).unwrap();
    assert_eq!(value(&mut watch).await, 0);
    fs::create_dir(&directory).unwrap();
    fs::write(&path, "4").unwrap();
    assert_eq!(value(&mut watch).await, 4);
    fs::write(&path, "6").unwrap();
    assert_eq!(value(&mut watch).await, 6);
}

#[tokio::test]
async fn fifo_does_not_block() {
    let directory = TempDir::new().unwrap();
    let path = directory.path().join("fifo");
    nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).unwrap();
    let (_, initial_values) = start(&[block(&path, None)]);
    assert_eq!(initial_values[0].value, 0);
}

#[test]
fn initial_contents_are_written_where_they_may_be() {
    let directory = TempDir::new().unwrap();
    let [new, kept, replaced] = ["new", "kept", "replaced"].map(|name| directory.path().join(name));
    fs::write(&kept, "8").unwrap();
    fs::write(&replaced, "800").unwrap();
    let initial = |overwrite| Some(InitialContent { value: -3, overwrite });
    let blocks = [block(&new, initial(false)), block(&kept, initial(false)), block(&replaced, initial(true))];
    let started = std::time::Instant::now();
    write_initial_contents(&blocks);
    let contents = || [&new, &kept, &replaced].map(|path| fs::read_to_string(path).unwrap_or_default());
    let expected = ["-3\n", "8", "-3\n"];
    // Writes that took longer than the timeout continue in the background.
    while started.elapsed() > RESPONSE_TIMEOUT && started.elapsed() < LIMIT && contents() != expected {
        thread::sleep(Duration::from_millis(5));
    }
    assert_eq!(contents(), expected);
    assert_eq!(fs::metadata(&new).unwrap().permissions().mode() & 0o777, 0o600);
}

#[tokio::test]
async fn a_reload_loses_no_change_and_repeats_no_outdated_value() {
    let directory = TempDir::new().unwrap();
    let [kept, added] = ["kept", "added"].map(|name| directory.path().join(name));
    let files = [block(&kept, None), block(&added, None)];
    let (mut watch, _) = start(&files[..1]);
    fs::write(&kept, "1").unwrap();
    assert_eq!(watch.replace(start(&files)), [FileUpdate { path: files[1].path.clone(), value: 0 }]);
    assert_eq!(value(&mut watch).await, 1, "only the new watch had read this value");

    let next = start(&files);
    fs::write(&kept, "2").unwrap();
    assert_eq!(value(&mut watch).await, 2);
    assert_eq!(watch.replace(next), []);
    fs::write(&kept, "1").unwrap();
    assert_eq!(value(&mut watch).await, 1, "the file has returned to the new watch's first value");

    fs::write(&kept, "3").unwrap();
    fs::write(&added, "3").unwrap();
    assert_eq!(value(&mut watch).await, 3);
    assert_eq!(watch.replace(start(&files)), []);
    assert_eq!(value(&mut watch).await, 3, "the old watch had queued the second update");
}
