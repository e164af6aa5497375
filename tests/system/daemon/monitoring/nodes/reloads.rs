//! A reload that would make two nodes MASTER is rejected, and the safe order that it prints works.

use nix::sys::signal::Signal;

use super::commands::{assert_command, start_pair};
use super::site::{LIMIT, Site, VIP};
use crate::harness::cli::run_command;

const SECOND_VIP: &str = "10.0.0.101/24";

fn with_password(configuration: &str, password: &str) -> String {
    let lines = format!("version 2\nauthentication {{\nauth_type PASS\nauth_pass {password}\n}}\nadvert_int");
    configuration.replace("advert_int", &lines)
}

/// Returns the arguments of the first `vrrpd maintenance ACTION` command in the output of a reload.
fn printed_command(output: &str, action: &str) -> String {
    let start = format!("vrrpd maintenance {action}");
    let command = output.split('`').find(|part| part.starts_with(&start));
    command.unwrap_or_else(|| panic!("{output}")).replace("vrrpd ", "")
}

/// Asserts that both nodes reject `edit`, and accept it in the printed order. `vip` must never be on the backup.
fn assert_needs_safe_order(vip: &str, setup: impl Fn(String) -> String, edit: impl Fn(String) -> String) {
    let site = Site::new(2);
    let [master, backup] = start_pair(&site, |_, text| setup(text));
    let mut output = String::new();
    for (number, node) in [(1, &master), (2, &backup)] {
        node.write_configuration(&edit(setup(site.configuration(number, "", ""))));
        let status;
        (status, output) = run_command(node, &["reload"]);
        assert!(status == Some(1) && output.contains("would both hold the VIPs"), "{output}");
    }

    assert_command(&backup, &printed_command(&output, "on"), 0, "");
    assert_command(&backup, "reload", 0, "");
    assert_command(&master, "reload", 0, "");
    let off = printed_command(&output, "off");
    site.lab.wait(LIMIT, "the maintenance can end", || {
        let status = run_command(&backup, &["status"]).1;
        status.matches("10.0.0.1 (150)").count() == status.matches("eth0").count()
            && run_command(&backup, &Vec::from_iter(off.split(' '))).0 == Some(0)
    });

    site.lab.wait(LIMIT, "the pair is healthy", || run_command(&master, &["status", "--check"]).0 == Some(0));
    assert!(master.has_address(vip) && !backup.has_address(vip));
    backup.assert_logged("Entering MASTER", 0);
}

#[test]
fn a_new_password_needs_the_safe_order() {
    assert_needs_safe_order(
        VIP,
        |text| with_password(&text, "before"),
        |text| text.replace("before", "after"),
    );
}

#[test]
fn a_vip_that_moves_to_a_new_instance_needs_the_safe_order() {
    let split = |text: String| {
        let priority = text.lines().find(|line| line.starts_with("priority")).unwrap();
        format!(
            "{}vrrp_instance db {{\ninterface eth0\nvirtual_router_id 52\n{priority}\n\
             virtual_ipaddress {{\n{SECOND_VIP}\n}}\n}}\n",
            text.replace(SECOND_VIP, "")
        )
    };
    assert_needs_safe_order(SECOND_VIP, |text| text.replace(VIP, &format!("{VIP}\n{SECOND_VIP}")), split);
}

#[test]
fn sighup_causes_a_split_brain_and_a_reload_ends_it() {
    let site = Site::new(2);
    let [master, backup] = start_pair(&site, |_, text| with_password(&text, "before"));
    backup.write_configuration(&with_password(&site.configuration(2, "", ""), "after"));
    assert_command(&backup, "upgrade", 1, "lb1 still has the old password");
    assert_command(&backup, "reload --dry-run --force", 0, "split brain");
    backup.signal(Signal::SIGHUP);
    site.lab.wait(LIMIT, "both nodes are MASTER", || backup.has_address(VIP));

    master.write_configuration(&with_password(&site.configuration(1, "", ""), "after"));
    assert_command(&master, "reload", 0, "");
    site.lab.wait(LIMIT, "lb2 is BACKUP again", || !backup.has_address(VIP));
}
