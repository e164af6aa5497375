//! The configuration file that applies without `-f`.

use std::fs;
use std::os::unix::fs::chown;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::Protocol;

const LIMIT: Duration = Duration::from_secs(8);
const ETC: &str = "/etc/keepalived/keepalived.conf";
const USR_LOCAL: &str = "/usr/local/etc/keepalived/keepalived.conf";
const FALLBACK: &str = "Using /usr/local/etc/keepalived/keepalived.conf";
const REFUSAL: &str = "Ignoring /usr/local/etc/keepalived/keepalived.conf";
const FIRST_VIP: &str = "10.0.0.100/24";
const EDITED_VIP: &str = "10.0.0.101/24";
const WRONG_VIP: &str = "10.0.0.102/24";

fn configuration(vip: &str) -> String {
    Protocol::V2.configuration(1, 255, &[]).replace(FIRST_VIP, vip)
}

/// Starts a daemon without `-f`, in a mount namespace where only `USR_LOCAL` exists until the shell runs `setup`.
fn start(lab: &Lab, setup: &str) -> Node {
    let script = format!(
        r#"set -e
        mkdir -p /etc/keepalived
        mount -t tmpfs -o mode=755 tmpfs /etc/keepalived
        mount -t tmpfs -o mode=755 tmpfs /usr/local
        until [ "$1" = -f ]; do options="$options $1"; shift; done
        install -D -m 644 "$2" {USR_LOCAL}
        shift 2
        {setup}
        exec "$0" $options "$@""#
    );
    lab.host(1).start_wrapped(
        &["unshare", "-m", "sh", "-c", &script],
        Program::Subject,
        &configuration(FIRST_VIP),
    )
}

fn in_namespace(node: &Node, file: &str) -> PathBuf {
    format!("/proc/{}/root{file}", node.supervisor()).into()
}

fn run(node: &Node, command: &str) {
    let (status, output) = run_command(node, &[command]);
    assert_eq!(status, Some(0), "{command}: {output}");
}

#[test]
fn the_file_in_usr_local_is_kept_for_upgrades_and_reloads() {
    let lab = Lab::new(1);
    let node = start(&lab, "");
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(FIRST_VIP));
    node.wait_for_log(FALLBACK);

    fs::write(in_namespace(&node, ETC), configuration(WRONG_VIP)).unwrap();
    // The second upgrade starts from a binary that has itself inherited the choice.
    for _ in 0..2 {
        run(&node, "upgrade");
    }
    fs::write(in_namespace(&node, USR_LOCAL), configuration(EDITED_VIP)).unwrap();
    run(&node, "reload");
    lab.wait(LIMIT, "the edit applies", || node.has_address(EDITED_VIP));
    assert_eq!(node.host().count_events(WRONG_VIP), 0);
}

#[test]
fn the_file_in_etc_is_preferred_and_kept_even_if_it_disappears() {
    let lab = Lab::new(1);
    let node = start(&lab, &format!("cp {USR_LOCAL} {ETC}; sed -i 's|{FIRST_VIP}|{WRONG_VIP}|' {USR_LOCAL}"));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(FIRST_VIP));

    fs::remove_file(in_namespace(&node, ETC)).unwrap();
    for command in ["upgrade", "reload"] {
        let (status, output) = run_command(&node, &[command]);
        assert!(status != Some(0) && output.contains(ETC), "{command}: {output}");
    }
    assert!(node.has_address(FIRST_VIP));
    assert_eq!(node.count_log(FALLBACK), 0);
}

#[test]
fn a_file_in_usr_local_that_another_user_can_replace_is_ignored() {
    let lab = Lab::new(1);
    let link =
        format!("cd /usr/local; mkdir -m 1777 open; mv {USR_LOCAL} open/a; ln -s ../../open/a {USR_LOCAL}");
    for (setup, writable) in [
        (format!("chown 65534 {USR_LOCAL}"), USR_LOCAL),
        (format!("chmod o+w {USR_LOCAL}"), USR_LOCAL),
        ("chmod g+w /usr/local/etc".to_owned(), "/usr/local/etc"),
        (link, "/usr/local/etc/keepalived/../../open"),
    ] {
        let node = start(&lab, &setup);
        node.wait_for_log(&format!("users other than root can write to {writable}. "));
        lab.wait(LIMIT, "the daemon exits", || node.exit_status().is_some());
    }
    assert_eq!(lab.host(1).count_events(FIRST_VIP), 0);
}

#[test]
fn a_later_change_of_the_owner_is_reported_by_the_checks_and_does_not_affect_an_upgrade() {
    let lab = Lab::new(1);
    let node = start(&lab, "");
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(FIRST_VIP));
    chown(in_namespace(&node, USR_LOCAL), Some(65534), None).unwrap();

    run(&node, "upgrade");
    for check in ["-t", "check", "doctor"] {
        let arguments =
            ["-m", "-n", "-t", &node.supervisor().to_string(), env!("CARGO_BIN_EXE_vrrpd"), check];
        let output = Command::new("nsenter").args(arguments).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stderr).contains(REFUSAL), "{check}: {output:?}");
    }
    assert_eq!(node.count_log(REFUSAL), 0);
}
