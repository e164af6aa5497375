//! `tests/setup/install-packages.sh` leaves the services of the host alone. `apt-get` and `dpkg-query` are stand-ins
//! here, so that the test installs nothing. Needs root.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

const POLICY: &str = "/usr/sbin/policy-rc.d";

#[test]
fn only_missing_packages_are_installed_and_no_service_may_be_restarted() {
    let directory = tempfile::tempdir().unwrap();
    let calls = directory.path().join("calls");
    let stand_ins = [
        ("dpkg-query", "[ \"$4\" = present ] && echo 'install ok installed'".to_owned()),
        ("systemctl", "echo systemctl \"$@\" >> \"$CALLS\"".to_owned()),
        // Queries the policy as a maintainer script does.
        ("apt-get", format!("[ $1 = update ] || {{ {POLICY} etcd restart; echo $? \"$@\" >> \"$CALLS\"; }}")),
    ];
    for (name, body) in stand_ins {
        let path = directory.path().join(name);
        fs::write(&path, format!("#!/bin/sh\n{body}\n")).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let policy_before = fs::read(POLICY).ok();

    let status = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/setup/install-packages.sh"))
        .args(["present", "absent"])
        .env("PATH", format!("{}:{}", directory.path().display(), std::env::var("PATH").unwrap()))
        .env("CALLS", &calls)
        .status()
        .unwrap();

    assert!(status.success());
    let expected = "101 install -q -y --no-install-recommends --no-remove absent\n";
    assert_eq!(fs::read_to_string(calls).unwrap(), expected);
    assert_eq!(fs::read(POLICY).ok(), policy_before);
}
