//! Tracked files on an unresponsive file server, simulated by a FUSE mount that never answers.

use std::fs::{self, File, OpenOptions};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;
use vrrpd::config::model::{InitialContent, TrackFile};
use vrrpd::units::Weight;
use vrrpd_sys::kernel::{FileWatch, write_initial_contents};

use super::fixtures::block_on;

/// A mount on which every access blocks until this value is dropped.
struct DeadServer<'f> {
    directory: &'f Path,
    _requests: File,
}

impl<'f> DeadServer<'f> {
    fn mount(directory: &'f Path) -> Self {
        let requests = OpenOptions::new().read(true).write(true).open("/dev/fuse");
        let requests = requests.expect("root, and a kernel with FUSE");
        let options = "fd=0,rootmode=40000,user_id=0,group_id=0";
        let mut mount = Command::new("mount");
        mount.args(["-i", "-t", "fuse", "-o", options, "dead"]).arg(directory);
        assert!(mount.stdin(Stdio::from(requests.try_clone().unwrap())).status().unwrap().success());
        Self { directory, _requests: requests }
    }
}

impl Drop for DeadServer<'_> {
    fn drop(&mut self) {
        drop(Command::new("umount").arg("-l").arg(self.directory).status());
    }
}

fn block(path: &Path, initial: Option<InitialContent>) -> TrackFile {
    let (weight, reverse) = (Weight::FAULT, false);
    TrackFile { name: "f".into(), weight, reverse, path: path.to_str().unwrap().into(), initial }
}

#[test]
fn a_dead_file_server_does_not_block_other_files() {
    let (remote, local) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let server = DeadServer::mount(remote.path());
    let path = local.path().join("number");
    let initial = |value| Some(InitialContent { value, overwrite: false });
    let files = [block(&remote.path().join("number"), initial(4)), block(&path, initial(5))];
    let began = Instant::now();
    block_on(async {
        write_initial_contents(&files);
        let (mut watch, reported) = FileWatch::start(&files);
        let reported: Vec<_> = reported.into_iter().map(|event| (event.path, event.value)).collect();
        assert_eq!(reported, [(path.display().to_string(), 5)], "the remote file has no value yet");
        fs::write(&path, "6").unwrap();
        assert_eq!(watch.next().await.value, 6);
        assert!(began.elapsed() < Duration::from_secs(10), "{:?}", began.elapsed());
        // After the unmount, the file's directory is an empty local one.
        drop(server);
        let found = watch.next().await;
        assert_eq!((found.path, found.value), (files[0].path.clone(), 0));
        fs::write(&files[0].path, "7").unwrap();
        assert_eq!(watch.next().await.value, 7);
    });
}
