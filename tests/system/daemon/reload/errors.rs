//! `vrrpd reload` and `vrrpd upgrade` do not apply new configuration errors, whereas SIGHUP and `--force` do.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;

use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const LIMIT: Duration = Duration::from_secs(30);
const VIP: &str = "10.0.0.100/24";
/// A configuration with one error, the unknown keyword `colour`.
const CONFIGURATION: &str = "global_defs {\nvrrp_version 3\ncolour\n}\nvrrp_instance web {\ninterface eth0\n\
    virtual_router_id 51\nadvert_int 0.1\nvirtual_ipaddress {\n10.0.0.99/24\n}\n\
    virtual_ipaddress_excluded {\n10.0.0.100/24\n}\n}\n";

fn start_master(lab: &Lab, configuration: &str) -> Node {
    let node = lab.host(1).start(Program::Subject, configuration);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    node
}

/// Adds an error that removes [`VIP`] if it is applied.
fn with_typo(configuration: &str) -> String {
    configuration.replace("_excluded", "_exluded")
}

/// Returns the codes of the node's health problems, sorted.
fn problems(node: &Node) -> Vec<String> {
    let (_, json) = run_command(node, &["status", "--json"]);
    let status: serde_json::Value = serde_json::from_str(&json).unwrap();
    let problems = status["health"]["problems"].as_array().unwrap().iter();
    let mut codes: Vec<_> = problems.map(|problem| problem["code"].as_str().unwrap().to_owned()).collect();
    codes.sort();
    codes
}

/// Runs the `ExecReload=` line of the packaged unit, and returns its exit status.
fn exec_reload(node: &Node) -> Option<i32> {
    let unit = include_str!("../../../../packaging/systemd/vrrpd.service");
    let line = unit.lines().find_map(|line| line.strip_prefix("ExecReload=/usr/sbin/vrrpd ")).unwrap();
    let arguments = line.replace("$MAINPID", &node.supervisor().to_string());
    Command::new(env!("CARGO_BIN_EXE_vrrpd")).args(arguments.split(' ')).output().unwrap().status.code()
}

#[test]
fn only_new_errors_are_rejected_and_force_applies_them() {
    fails_in_keepalived("only_new_errors_are_rejected_and_force_applies_them", || {
        let lab = Lab::new(1);
        let node = start_master(&lab, CONFIGURATION);
        assert_eq!(problems(&node), ["config_error"]);

        node.write_configuration(&with_typo(CONFIGURATION));
        for command in ["reload", "upgrade"] {
            let (status, output) = run_command(&node, &[command]);
            assert_eq!(status, Some(1), "{output}");
            assert!(output.contains("_exluded") && output.contains("--force"), "{output}");
        }
        assert!(node.has_address(VIP));
        assert_eq!(problems(&node), ["config_error", "reload_rejected"]);

        node.write_configuration(&format!("\n\n{CONFIGURATION}"));
        assert_eq!(run_command(&node, &["reload"]).0, Some(0), "the known error has only moved");
        assert_eq!(run_command(&node, &["upgrade"]).0, Some(0));
        assert_eq!(problems(&node), ["config_error"]);

        node.write_configuration(&with_typo(CONFIGURATION));
        assert_eq!(run_command(&node, &["reload", "--force"]).0, Some(0));
        lab.wait(LIMIT, "the VIP is removed", || !node.has_address(VIP));

        node.write_configuration(&CONFIGURATION.replace("colour\n", ""));
        assert_eq!(run_command(&node, &["reload"]).0, Some(0));
        assert_eq!(problems(&node), [""; 0]);
    });
}

#[test]
fn errors_that_change_nothing_in_the_kernel_are_rejected_too() {
    fails_in_keepalived("errors_that_change_nothing_in_the_kernel_are_rejected_too", || {
        let lab = Lab::new(1);
        let valid = CONFIGURATION.replace("colour\n", "");
        let node = start_master(&lab, &valid);
        for lines in [
            "authentification {\nauth_type PASS\nauth_pass hunter3\n}",
            "notify_master /usr/bin/ture",
            "notify_master /bin/true https://u:hunter3@example.invalid/x",
        ] {
            node.write_configuration(&valid.replace("advert_int", &format!("{lines}\nadvert_int")));
            for command in ["reload", "upgrade"] {
                let (status, output) = run_command(&node, &[command]);
                assert!(status == Some(1) && output.contains("new errors"), "{command}: {output}");
            }
            let (_, json) = run_command(&node, &["status", "--json"]);
            assert!(json.contains("reload_rejected") && !json.contains("hunter3"), "{json}");
        }
    });
}

#[test]
fn an_upgrade_accepts_new_errors_in_unchanged_text() {
    fails_in_keepalived("an_upgrade_accepts_new_errors_in_unchanged_text", || {
        let lab = Lab::new(1);
        let directory = tempfile::tempdir().unwrap();
        let script = directory.path().join("true");
        std::os::unix::fs::symlink("/bin/true", &script).unwrap();
        let lines = format!("notify_master {}\nadvert_int", script.display());
        let node = start_master(&lab, &CONFIGURATION.replace("colour\n", "").replace("advert_int", &lines));
        assert_eq!(problems(&node), [""; 0]);
        fs::remove_file(script).unwrap();
        let (status, output) = run_command(&node, &["upgrade"]);
        assert_eq!(status, Some(0), "{output}");
        assert_eq!(problems(&node), ["config_error"]);
    });
}

#[test]
fn the_unit_reloads_through_the_socket_if_there_is_one() {
    fails_in_keepalived("the_unit_reloads_through_the_socket_if_there_is_one", || {
        let lab = Lab::new(1);
        let node = start_master(&lab, CONFIGURATION);
        let await_reloads = |count| {
            lab.wait(LIMIT, "the reload is complete", || node.count_log("Reload complete") == count);
        };
        node.write_configuration(&with_typo(CONFIGURATION));
        assert_eq!(exec_reload(&node), Some(1));
        assert!(node.has_address(VIP));

        node.write_configuration(CONFIGURATION);
        fs::remove_dir_all(node.directory().join("vrrp.pid.d")).unwrap();
        assert_eq!(exec_reload(&node), Some(0));
        await_reloads(1);

        let without_socket = CONFIGURATION.replace("colour", "control off");
        node.write_configuration(&without_socket);
        node.signal(Signal::SIGHUP);
        await_reloads(2);
        node.write_configuration(&with_typo(&without_socket));
        assert_eq!(exec_reload(&node), Some(0));
        lab.wait(LIMIT, "SIGHUP has applied the error", || !node.has_address(VIP));
    });
}

#[test]
fn another_block_from_the_same_template_has_no_new_error() {
    let lab = Lab::new(1);
    let block = |id: u8| {
        format!(
            "vrrp_instance web{id} {{\nstate SLAVE\ninterface eth0\nvirtual_router_id {id}\nversion 3\nadvert_int 0.1\n\
             colour {id}\nvirtual_ipaddress {{\n10.0.0.{id}/24\n}}\n}}\n"
        )
    };
    let node = start_master(&lab, &block(100));
    for (last, command) in [(101, "reload"), (102, "upgrade")] {
        node.write_configuration(&String::from_iter((100..=last).map(block)));
        let (status, output) = run_command(&node, &[command]);
        assert_eq!(status, Some(0), "{output}");
        lab.wait(LIMIT, "the new instance is MASTER", || node.has_address(&format!("10.0.0.{last}/24")));
    }
}

#[test]
fn an_included_file_that_still_exists_is_skipped_only_by_a_forced_reload() {
    let (lab, directory) = (Lab::new(1), tempfile::tempdir().unwrap());
    let write = |name: &str, text: &str, mode| {
        let path = directory.path().join(name);
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        path
    };
    let instance = &CONFIGURATION[CONFIGURATION.find("vrrp_instance").unwrap()..];
    let main = format!("global_defs {{\nvrrp_version 3\n}}\ninclude {}/*\n", directory.path().display());
    write("web site", instance, 0o644);
    write("old script", "exit 0\n", 0o755);
    let deleted = write("deleted", "# unused\n", 0o644);
    let node = start_master(&lab, &main);

    write("new script", "exit 0\n", 0o755);
    fs::remove_file(deleted).unwrap();
    assert_eq!(run_command(&node, &["reload"]).0, Some(0), "no existing file is lost");

    let path = write("web site", instance, 0o755);
    let repair = format!("chmod a-x '{}'", path.display());
    for command in [&["reload", "--dry-run"][..], &["reload"], &["upgrade"]] {
        let (status, output) = run_command(&node, command);
        assert!(status == Some(1) && output.contains(&format!("`{repair}`")), "{command:?}: {output}");
    }
    assert_eq!(exec_reload(&node), Some(1));
    assert_eq!(problems(&node), ["reload_rejected"]);
    assert!(Command::new("sh").args(["-c", &repair]).status().unwrap().success());
    assert_eq!(run_command(&node, &["reload"]).0, Some(0));

    fs::remove_file(&path).unwrap();
    fs::create_dir(&path).unwrap();
    assert!(run_command(&node, &["reload"]).1.contains("Restore the regular file"));
    fs::remove_dir(&path).unwrap();
    assert_eq!(node.host().count_removals(VIP), 0);

    write("web site", instance, 0o755);
    assert_eq!(run_command(&node, &["reload", "--dry-run", "--force"]).0, Some(0));
    node.signal(Signal::SIGHUP);
    lab.wait(LIMIT, "SIGHUP has skipped the file", || !node.has_address(VIP));
}
