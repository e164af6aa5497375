//! Compares `keepalived_check.data` with dumps that keepalived 2.4.3 wrote for the same files, right after
//! startup.

use std::path::Path;

use vrrpd_config::{Level, Request, read};
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::{Balancer, Event};

use super::*;

/// keepalived's dumps, each preceded by the name of its configuration file.
const RECORDED: &str = include_str!("../../../tests/fixtures/dumps/virtual_servers.data");

/// Prefixes of the dump lines that are not compared with keepalived's, because they differ on purpose or depend on the
/// programs installed on the host.
const IGNORED_PREFIXES: &[&str] = &[
    // keepalived prints the password.
    " Password : ",
    // keepalived lists every regex option that exists.
    "     Regex options:",
    // keepalived's internal counters.
    "     Regex ref count = ",
    "     ICMP seq no = ",
    // These lines depend on scripts, which the test does not run.
    "   Last ran = ",
    "   Last status = ",
    "   script = ",
    "   path = ",
    "   Quorum up notify script = ",
    "   Quorum down notify script = ",
    "   RS up notify script = ",
    "   RS down notify script = ",
    "   uid:gid = ",
];

fn compared(text: &str) -> Vec<&str> {
    let kept = |line: &&str| !IGNORED_PREFIXES.iter().any(|begin| line.starts_with(begin));
    text.lines().filter(kept).collect()
}

fn dumped(name: &str) -> String {
    let file = format!("{}/tests/fixtures/configurations/{name}.conf", env!("CARGO_MANIFEST_DIR"));
    let request = Request {
        file: Path::new(&file),
        config_id: "",
        has_explicit_id: false,
        strict_includes: false,
        level: Level::Offline,
        vrrp_only: false,
        namespace: None,
    };
    let model = read(&request).model.unwrap();
    let mut balancer = Balancer::new(&model, &[], Instant::ZERO);
    let files = model.track_files.iter().map(|file| Event::File { path: file.path.clone(), value: 0 });
    for event in files.chain([Event::Due, Event::Due]) {
        balancer.handle(Instant::ZERO, event, &mut Vec::new());
    }
    let snapshot = Snapshot { model: model.into(), ..Snapshot::default() };
    check_data(&snapshot, &balancer.snapshot())
}

#[test]
fn virtual_servers_are_dumped_as_keepalived_dumps_them() {
    let mut wrong = Vec::new();
    for part in RECORDED.split("=== ").skip(1) {
        let (name, theirs) = part.split_once('\n').unwrap();
        let ours = dumped(name);
        let begin = theirs.lines().next().unwrap();
        let ours = &ours[ours.find(begin).unwrap()..];
        for (ours, theirs) in compared(ours).iter().zip(compared(theirs)) {
            if *ours != theirs {
                wrong.push(format!("{name}: {ours:?}, keepalived has {theirs:?}"));
                break;
            }
        }
        let lines = (compared(ours).len(), compared(theirs).len());
        if lines.0 != lines.1 {
            wrong.push(format!("{name}: {} lines, keepalived has {}", lines.0, lines.1));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
