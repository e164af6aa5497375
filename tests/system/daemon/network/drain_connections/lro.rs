//! A new master whose adapter has large receive offload (LRO). The guest has a vmxnet3 adapter for that.

use nix::sys::signal::{Signal, kill};

use super::super::connections::LIMIT;
use super::pair::{KEYWORD, Pair, VRRPD, assert_refused};
use crate::harness::cli::run_command;
use crate::harness::guest;
use crate::harness::lab::Lab;
use crate::harness::node::{Host, Node};
use crate::harness::protocol::Protocol;

fn has_lro(host: &Host, interface: &str) -> bool {
    host.output(&format!("ethtool -k {interface}")).contains("large-receive-offload: on")
}

fn reports_lro(node: &Node) -> bool {
    run_command(node, &["status"]).1.contains("LRO")
}

/// Returns a pair whose second node has a bond. Its active port is `eth0`, and its other port `nic` has LRO. The shell
/// command `create` creates that port in the guest's own network namespace, where the adapter is `eth0`.
fn start_with_port(create: &str) -> Pair {
    let lab = Lab::new(2);
    let host = lab.host(2);
    let script = format!("{create} && ip link set nic netns {}", host.namespace_name());
    guest::run(std::process::Command::new("sh").args(["-c", &script]));
    for change in [
        "link add bond0 type bond mode active-backup",
        "address flush dev eth0",
        "link set eth0 down",
        "link set eth0 master bond0",
        "link set nic master bond0",
        "address add 10.0.0.2/24 dev bond0",
        "link set bond0 up",
    ] {
        host.ip(change);
    }
    // A bond turns off the LRO of a new port unless it has LRO itself.
    host.output("ethtool -K nic lro on");
    assert!(has_lro(&host, "nic"));

    let on_bond = |number, text: String| if number == 2 { text.replace("eth0", "bond0") } else { text };
    Pair::start_edited(lab, Protocol::V2, &[KEYWORD], on_bond)
}

fn refuse_to_forward_until_lro_is_off() {
    // A macvlan whose parent is in another namespace stands for an adapter with any other driver.
    let pair = start_with_port("ip link add nic link eth0 type macvlan");
    pair.wait_for_status(1, "because nic has large receive offload (LRO)");
    let mut connection = pair.connect(0);
    pair.switch_over();
    pair.wait_for_status(0, "the new master cannot forward them");
    pair.nodes[1].assert_logged("run `ethtool -K nic lro off`", 1);
    assert_refused(&mut connection);
    assert!(has_lro(pair.nodes[1].host(), "nic"));

    pair.switch_back();
    pair.nodes[1].host().output("ethtool -K nic lro off");
    pair.lab.wait(LIMIT, "the warning has ended", || !reports_lro(&pair.nodes[1]));
    let mut connection = pair.connect(0);
    pair.switch_over();
    pair.lab.assert_holds(Protocol::V2.interval(), "the forwarding continues", || {
        pair.nodes[1].count_log("stopping the forwarding") == 1
    });
    connection.assert_works();
}

fn turn_lro_off_while_forwarding() {
    let pair = start_with_port("ip link set eth1 name nic");
    let (node, host) = (&pair.nodes[1], pair.nodes[1].host());
    assert!(!reports_lro(node));
    let mut connection = pair.connect(0);
    pair.switch_over();
    pair.lab.wait(LIMIT, "LRO is off", || !has_lro(host, "nic"));
    connection.assert_works();

    // The next VRRP process knows the earlier setting only from the kernel.
    let worker = node.worker().unwrap();
    kill(worker, Signal::SIGKILL).unwrap();
    pair.lab.wait(LIMIT, "another VRRP process runs", || node.worker().is_some_and(|next| next != worker));
    drop(connection);
    pair.lab.wait(LIMIT, "LRO is on again", || has_lro(host, "nic"));
    pair.wait_until_restored(1);

    pair.switch_back();
    let _connection = pair.connect(0);
    pair.switch_over();
    pair.lab.wait(LIMIT, "LRO is off", || !has_lro(host, "nic"));
    node.kill();
    assert!(!has_lro(host, "nic"));
    node.restart_with(VRRPD.as_ref(), &["--clean-up"]);
    pair.lab.wait(LIMIT, "LRO is on again", || has_lro(host, "nic"));
    pair.wait_until_restored(1);
}

/// Needs two vmxnet3 adapters.
pub(super) fn forward_with_lro() {
    let modprobe = std::fs::read_to_string("/proc/sys/kernel/modprobe").unwrap();
    guest::run(std::process::Command::new(modprobe.trim()).arg("vmxnet3"));
    refuse_to_forward_until_lro_is_off();
    turn_lro_off_while_forwarding();
}
