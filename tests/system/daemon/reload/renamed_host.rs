//! An upgrade on a host whose name has changed since the daemon started.

use std::process::Command;
use std::time::Duration;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const LIMIT: Duration = Duration::from_secs(10);
const VIP: &str = "10.0.0.100/24";
const CONFIGURATION: &str = "vrrp_instance web {
    interface eth0
    virtual_router_id 51
    version 3
    advert_int 0.2
    @lb1 priority 150
    @lb2 priority 120
    virtual_ipaddress {
        10.0.0.100/24
    }
}
";

/// Starts a daemon in a UTS namespace of its own, with the host name `lb1`.
fn start_as_lb1(lab: &Lab, configuration: &str) -> Node {
    let wrapper = ["unshare", "--uts", "sh", "-ec", r#"hostname lb1; exec "$@""#, "sh"];
    let node = lab.host(1).start_wrapped(&wrapper, Program::Vrrpd, configuration);
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    node
}

fn rename(node: &Node, name: &str) {
    let target = node.supervisor().to_string();
    assert!(
        Command::new("nsenter")
            .args(["--uts", "--target", &target, "hostname", name])
            .status()
            .unwrap()
            .success()
    );
}

#[track_caller]
fn assert_upgrades(node: &Node) {
    let (status, output) = run_command(node, &["upgrade"]);
    assert_eq!(status, Some(0), "{output}");
}

#[test]
fn a_new_host_name_blocks_an_upgrade_until_it_is_restored_or_the_configuration_is_adapted() {
    let lab = Lab::new(1);
    let node = start_as_lb1(&lab, CONFIGURATION);
    let worker = node.worker();

    for (name, unrelated_edit) in [("other", ""), ("lb2", ""), ("other", "# a comment\n")] {
        rename(&node, name);
        node.write_configuration(&format!("{CONFIGURATION}{unrelated_edit}"));
        let (status, output) = run_command(&node, &["upgrade"]);
        assert_eq!(status, Some(1), "{output}");
        assert!(output.contains(&format!(r#"the host name has changed from "lb1" to "{name}""#)), "{output}");
        assert_eq!(node.worker(), worker);
    }

    rename(&node, "lb1");
    assert_upgrades(&node);

    rename(&node, "other");
    node.write_configuration(&CONFIGURATION.replace("@lb1", "@other"));
    assert_upgrades(&node);
    let (_, status) = run_command(&node, &["status"]);
    assert!(status.contains(" 150"), "{status}");
    assert_eq!(node.host().count_removals(VIP), 0);
}

#[test]
fn a_new_host_name_that_selects_the_same_lines_does_not_block_an_upgrade() {
    let lab = Lab::new(1);
    let node = start_as_lb1(&lab, &CONFIGURATION.replace("@lb1", "@^lb2"));
    rename(&node, "other");
    assert_upgrades(&node);
}
