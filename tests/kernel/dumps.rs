//! Dumps on a disk that is full: a file system of 64 KB in a mount namespace of the test's own.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use nix::sched::{CloneFlags, unshare};
use vrrpd::config::model::{Model, VrrpInstance};
use vrrpd::dump::{DumpFile, DumpWriter};
use vrrpd::units::{AdvertInterval, Instant, Seconds, Vrid};
use vrrpd_proto::engine::Engine;

#[test]
fn a_full_disk_keeps_the_old_dump() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_owned();
    thread::spawn(move || on_a_small_disk(&path)).join().unwrap();
}

fn on_a_small_disk(folder: &Path) {
    unshare(CloneFlags::CLONE_NEWNS).expect("a mount namespace needs root");
    run("mount", &["--make-rprivate", "/"]);
    run("mount", &["-t", "tmpfs", "-o", "size=64k", "tmpfs", folder.to_str().unwrap()]);
    let path = folder.join("keepalived.data");
    let writer = DumpWriter::default();
    let dump = |instances| {
        let mut model = with_instances(instances);
        model.global.dumps.state = Some(path.to_str().unwrap().to_owned());
        writer.write(DumpFile::Data, Engine::new(model, Instant::ZERO).snapshot());
        writer.finish(Duration::from_secs(60));
        let names: Vec<_> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(names, ["keepalived.data"]);
        fs::read_to_string(&path).unwrap()
    };
    let old = dump(1);
    assert!(old.contains(" VRRP Instance = I0\n"));
    assert_eq!(dump(1000), old, "there is no room for a thousand");
    assert!(dump(2).contains(" VRRP Instance = I1\n"), "a later one finds room");
}

fn with_instances(count: usize) -> Model {
    let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
    let instance =
        |number| VrrpInstance::with_defaults(&format!("I{number}"), Vrid::new(51).unwrap(), interval);
    Model { instances: (0..count).map(|number| instance(number).into()).collect(), ..Model::default() }
}

fn run(program: &str, arguments: &[&str]) {
    let status = Command::new(program).args(arguments).status().unwrap();
    assert!(status.success(), "{program} {arguments:?}");
}
