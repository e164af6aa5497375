//! Runs the CI job of `examples/ansible` with Ansible, as an ordinary user.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Output};

use tempfile::TempDir;

const UNPRIVILEGED_ID: u32 = 65534;

fn run_job(home: &Path) -> Output {
    let mut job = Command::new(home.join("check.sh"));
    job.uid(UNPRIVILEGED_ID).gid(UNPRIVILEGED_ID).current_dir(home).env_clear();
    job.env("HOME", home).env("ANSIBLE_REMOTE_TEMP", home.join("tmp")).env("LC_ALL", "C.UTF-8");
    job.env("PATH", format!("{}:/usr/bin:/bin", home.display())).output().unwrap()
}

#[test]
fn the_job_passes_and_finds_a_typo_another_vrid_and_a_small_weight() {
    let directory = TempDir::new().unwrap();
    let home = directory.path();
    let sources = [concat!(env!("CARGO_MANIFEST_DIR"), "/examples/ansible/."), env!("CARGO_BIN_EXE_vrrpd")];
    assert!(Command::new("cp").arg("-r").args(sources).arg(home).status().unwrap().success());
    assert!(
        Command::new("chown")
            .args(["-R", &UNPRIVILEGED_ID.to_string()])
            .arg(home)
            .status()
            .unwrap()
            .success()
    );

    let output = run_job(home);
    assert!(output.status.success(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("met: master=lb1@50s"), "{output:?}");

    for (file, correct, wrong, code) in [
        ("roles/vrrpd/templates/keepalived.conf.j2", "rise 2", "rize 2", "[unknown-keyword]"),
        ("inventory.yml", "lb2:", "lb2:\n      vrrpd_vrid: 52", "[vrid-differs]"),
        ("roles/vrrpd/defaults/main.yml", "-60", "-20", "[weight-too-small]"),
    ] {
        let original = fs::read_to_string(home.join(file)).unwrap();
        fs::write(home.join(file), original.replace(correct, wrong)).unwrap();
        let output = run_job(home);
        assert_eq!(output.status.code(), Some(5), "{wrong}: {output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(code), "{wrong}: {output:?}");
        fs::write(home.join(file), original).unwrap();
    }
}
