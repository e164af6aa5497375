//! Tracked files on a file server that is dead: here a file system whose server hears requests and answers none.

use std::fs::{self, File, OpenOptions};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;
use vrrpd::config::model::{InitialContent, TrackFile};
use vrrpd::units::Weight;
use vrrpd_sys::kernel::{FileWatch, write_initial_contents};

use crate::namespace::wait;

/// Who asks it for a file waits until this is dropped.
struct DeadServer<'f> {
    folder: &'f Path,
    _requests: File,
}

impl<'f> DeadServer<'f> {
    fn mount(folder: &'f Path) -> Self {
        let requests = OpenOptions::new().read(true).write(true).open("/dev/fuse");
        let requests = requests.expect("root, and a kernel with FUSE");
        let options = "fd=0,rootmode=40000,user_id=0,group_id=0";
        let mut mount = Command::new("mount");
        mount.args(["-i", "-t", "fuse", "-o", options, "dead"]).arg(folder);
        assert!(mount.stdin(Stdio::from(requests.try_clone().unwrap())).status().unwrap().success());
        Self { folder, _requests: requests }
    }
}

impl Drop for DeadServer<'_> {
    fn drop(&mut self) {
        drop(Command::new("umount").arg("-l").arg(self.folder).status());
    }
}

fn block(path: &Path, initial: Option<InitialContent>) -> TrackFile {
    let (weight, reverse) = (Weight::FAULT, false);
    TrackFile { name: "f".into(), weight, reverse, path: path.to_str().unwrap().into(), initial }
}

#[test]
fn a_dead_file_server_keeps_nobody_from_other_files() {
    let (remote, local) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let server = DeadServer::mount(remote.path());
    let path = local.path().join("number");
    let initial = |value| Some(InitialContent { value, overwrite: false });
    let files = [block(&remote.path().join("number"), initial(4)), block(&path, initial(5))];
    let began = Instant::now();
    wait(async {
        write_initial_contents(&files);
        let (mut watch, told) = FileWatch::start(&files);
        let told: Vec<_> = told.into_iter().map(|fact| (fact.path, fact.value)).collect();
        assert_eq!(told, [(path.display().to_string(), 5)], "nothing is known of the other one");
        fs::write(&path, "6").unwrap();
        assert_eq!(watch.next().await.value, 6);
        assert!(began.elapsed() < Duration::from_secs(10), "{:?}", began.elapsed());
        // Now its folder is an empty one of this host.
        drop(server);
        let found = watch.next().await;
        assert_eq!((found.path, found.value), (files[0].path.clone(), 0));
        fs::write(&files[0].path, "7").unwrap();
        assert_eq!(watch.next().await.value, 7);
    });
}
