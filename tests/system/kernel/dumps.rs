//! Writing dumps to a full disk: a 64 KB tmpfs in a private mount namespace.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::Duration;

use vrrpd::config::model::{Model, VrrpInstance};
use vrrpd::dump::{DumpFile, DumpWriter};
use vrrpd::units::{AdvertInterval, Instant, Seconds, Vrid};
use vrrpd_proto::engine::Engine;
use vrrpd_test_support::command::run;
use vrrpd_test_support::namespace::enter_private_mounts;

#[test]
fn a_full_disk_keeps_the_old_dump() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().to_owned();
    thread::spawn(move || on_a_small_disk(&path)).join().unwrap();
}

fn on_a_small_disk(directory: &Path) {
    enter_private_mounts();
    run("mount", &["-t", "tmpfs", "-o", "size=64k", "tmpfs", directory.to_str().unwrap()]);
    let path = directory.join("keepalived.data");
    let writer = DumpWriter::default();
    let dump = |instances| {
        let mut model = with_instances(instances);
        model.global.dumps.state = Some(path.to_str().unwrap().to_owned());
        writer.write(DumpFile::Data, Engine::new(model, Instant::ZERO).view().snapshot());
        writer.finish(Duration::from_secs(60));
        let names: Vec<_> =
            fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(names, ["keepalived.data"]);
        fs::read_to_string(&path).unwrap()
    };
    let old = dump(1);
    assert!(old.contains(" VRRP Instance = I0\n"));
    assert_eq!(dump(1000), old, "a dump of 1000 instances does not fit");
    assert!(dump(2).contains(" VRRP Instance = I1\n"), "a later, smaller dump is written");
}

fn with_instances(count: usize) -> Model {
    let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
    let instance =
        |number| VrrpInstance::with_defaults(&format!("I{number}"), Vrid::new(51).unwrap(), interval);
    Model { instances: (0..count).map(|number| instance(number).into()).collect(), ..Model::default() }
}
