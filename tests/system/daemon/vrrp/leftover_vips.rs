//! Tests that a new master finds the VIPs that a killed daemon has left behind.

use std::time::Duration;

use crate::harness::cli::run_command;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const LIMIT: Duration = Duration::from_secs(30);

fn instance(vrid: u8, priority: u8, lines: &str, vips: &str) -> String {
    format!(
        "vrrp_instance web{vrid} {{\ninterface eth0\nversion 3\nadvert_int 0.3\nvirtual_router_id {vrid}\n\
         priority {priority}\n{lines}\nvirtual_ipaddress {{\n{vips}\n}}\n}}\n"
    )
}

/// Starts a pair with the configuration for each priority, and kills the master. Returns both nodes once the backup
/// has taken over `vip`.
fn kill_master(lab: &Lab, vip: &str, configuration: impl Fn(u8) -> String) -> [Node; 2] {
    let master = lab.host(1).start(Program::Subject, &configuration(150));
    lab.wait(LIMIT, "node 1 holds the VIP", || master.has_address(vip));
    let backup = lab.host(2).start(Program::Subject, &configuration(100));
    lab.wait(LIMIT, "node 2 follows node 1", || {
        run_command(&backup, &["why", "web51"]).1.contains("is MASTER with priority 150")
    });

    master.kill();
    lab.wait(LIMIT, "node 2 holds the VIP", || backup.has_address(vip));
    [master, backup]
}

fn wait_for_check(lab: &Lab, node: &Node, status: i32, text: &str) {
    lab.wait(LIMIT, &format!("`status --check` exits with {status} and prints `{text}`"), || {
        let (actual, output) = run_command(node, &["status", "--check"]);
        actual == Some(status) && output.contains(text)
    });
}

#[test]
fn each_leftover_vip_is_reported_until_the_killed_daemon_is_back() {
    fails_in_keepalived("each_leftover_vip_is_reported_until_the_killed_daemon_is_back", || {
        let lab = Lab::new(2);
        let [killed, master] = kill_master(&lab, "10.0.0.100/32", |priority| {
            instance(51, priority, "", "10.0.0.100\n10.0.0.101")
        });
        wait_for_check(&lab, &master, 2, "02:00:00:00:00:01 also has VIP 10.0.0.100");

        lab.host(1).ip("address del 10.0.0.100/32 dev eth0");
        wait_for_check(&lab, &master, 2, "02:00:00:00:00:01 also has VIP 10.0.0.101");

        killed.restart();
        wait_for_check(&lab, &master, 0, "OK");
    });
}

#[test]
fn a_leftover_ipv6_vip_is_reported_with_and_without_a_vmac() {
    fails_in_keepalived("a_leftover_ipv6_vip_is_reported_with_and_without_a_vmac", || {
        for lines in ["", "use_vmac"] {
            let lab = Lab::new(2);
            let [_killed, master] =
                kill_master(&lab, "fd00::100/64", |priority| instance(51, priority, lines, "fd00::100/64"));
            wait_for_check(&lab, &master, 2, "also has VIP fd00::100");
        }
    });
}

/// The killed host answers each probe from the virtual MAC address. With `vmac_xmit_base`, no advert corrects that.
#[test]
fn the_probes_leave_the_virtual_mac_address_on_the_new_master() {
    fails_in_keepalived("the_probes_leave_the_virtual_mac_address_on_the_new_master", || {
        let lab = Lab::new(2);
        let [_killed, master] = kill_master(&lab, "10.0.0.100/32", |priority| {
            instance(51, priority, "use_vmac\nvmac_xmit_base", "10.0.0.100")
        });
        wait_for_check(&lab, &master, 2, "also has VIP 10.0.0.100");

        lab.wait(Duration::from_secs(3), "the switch forwards to node 2", || {
            lab.bridge.output("bridge fdb show br br0").contains("00:00:5e:00:01:33 dev port2")
        });
    });
}
