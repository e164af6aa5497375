//! Files that come, go and change, on file systems of all kinds.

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

async fn value(watch: &mut FileWatch) -> i32 {
    tokio::time::timeout(LIMIT, watch.next()).await.expect("a fact in time").value
}

#[tokio::test]
async fn a_file_is_followed_however_it_comes_and_goes() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("number");
    let (mut watch, told) = FileWatch::start(&[block(&path, None)]);
    assert_eq!(told.iter().map(|fact| fact.value).collect::<Vec<_>>(), [0]);
    fs::write(&path, "5\n").unwrap();
    assert_eq!(value(&mut watch).await, 5);
    fs::write(folder.path().join("new"), "7").unwrap();
    fs::rename(folder.path().join("new"), &path).unwrap();
    assert_eq!(value(&mut watch).await, 7);
    fs::remove_file(&path).unwrap();
    assert_eq!(value(&mut watch).await, 0);
    fs::write(folder.path().join("target"), "9").unwrap();
    symlink(folder.path().join("target"), &path).unwrap();
    assert_eq!(value(&mut watch).await, 9);
    fs::write(&path, "99999999999").unwrap();
    fs::write(&path, "10").unwrap();
    assert_eq!(value(&mut watch).await, 10, "a bad number says nothing");
}

#[tokio::test]
async fn a_file_whose_changes_nobody_tells_of_is_followed_all_the_same() {
    let (folder, other) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let target = other.path().join("target");
    fs::write(&target, "1").unwrap();
    symlink(&target, folder.path().join("link")).unwrap();
    // The name of a thread is a file that the kernel changes without a notice.
    let thread = format!("/proc/self/task/{}/comm", nix::unistd::gettid());
    nix::sys::prctl::set_name(c"2").unwrap();
    let links = [folder.path().join("link"), thread.into()].map(|path| block(&path, None));
    let (mut watch, told) = FileWatch::start(&links);
    assert_eq!(told.iter().map(|fact| fact.value).collect::<Vec<_>>(), [1, 2]);
    // At once: a look between would find it empty.
    fs::write(other.path().join("next"), "3").unwrap();
    fs::rename(other.path().join("next"), &target).unwrap();
    nix::sys::prctl::set_name(c"4").unwrap();
    assert_eq!([value(&mut watch).await, value(&mut watch).await], [3, 4]);
    fs::remove_file(&target).unwrap();
    assert_eq!(value(&mut watch).await, 0);
    fs::write(&target, "5").unwrap();
    assert_eq!(value(&mut watch).await, 5, "also when it was gone for a while");
}

#[tokio::test]
async fn a_folder_that_goes_and_comes_back_is_followed_again() {
    let outer = TempDir::new().unwrap();
    let folder = outer.path().join("inner");
    fs::create_dir(&folder).unwrap();
    let path = folder.join("number");
    fs::write(&path, "3").unwrap();
    let (mut watch, told) = FileWatch::start(&[block(&path, None)]);
    assert_eq!(told[0].value, 3);
    fs::rename(&folder, outer.path().join("away")).unwrap();
    assert_eq!(value(&mut watch).await, 0);
    fs::create_dir(&folder).unwrap();
    fs::write(&path, "4").unwrap();
    assert_eq!(value(&mut watch).await, 4);
    fs::write(&path, "6").unwrap();
    assert_eq!(value(&mut watch).await, 6);
}

#[tokio::test]
async fn a_fifo_in_place_of_a_file_holds_nobody_up() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("fifo");
    nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).unwrap();
    let (_, told) = FileWatch::start(&[block(&path, None)]);
    assert_eq!(told[0].value, 0);
}

#[test]
fn initial_contents_are_written_where_they_may_be() {
    let folder = TempDir::new().unwrap();
    let [new, kept, replaced] = ["new", "kept", "replaced"].map(|name| folder.path().join(name));
    fs::write(&kept, "8").unwrap();
    fs::write(&replaced, "800").unwrap();
    let initial = |overwrite| Some(InitialContent { value: -3, overwrite });
    let blocks = [block(&new, initial(false)), block(&kept, initial(false)), block(&replaced, initial(true))];
    write_initial_contents(&blocks);
    let content = |path| fs::read_to_string(path).unwrap();
    assert_eq!([content(&new), content(&kept), content(&replaced)], ["-3\n", "8", "-3\n"]);
    assert_eq!(fs::metadata(&new).unwrap().permissions().mode() & 0o777, 0o600);
}
