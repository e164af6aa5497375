//! BFD sessions with link-local neighbors and in VRFs. The neighbors are vrrpd too, because keepalived supports neither.

use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use super::{UP_TIMEOUT, bfd_process, is_up, wait_until_up};
use crate::harness::guest::in_uml;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

/// Time limit for starting processes, which takes seconds under user-mode Linux on a loaded machine.
const START_LIMIT: Duration = Duration::from_secs(90);

fn session(name: &str, neighbor: &str, lines: &str) -> String {
    format!(
        "bfd_instance {name} {{\nneighbor_ip {neighbor}\nmin_rx 300\nmin_tx 300\nmultiplier 10\n{lines}\n}}\n"
    )
}

fn start(lab: &Lab, node: usize, sessions: &[String]) -> Node {
    await_startup(lab, lab.host(node).start(Program::Subject, &sessions.concat()))
}

fn await_startup(lab: &Lab, node: Node) -> Node {
    lab.wait(START_LIMIT, "the daemon and its standby BFD process start", || {
        node.count_log("Startup complete") > 0 && node.count_log("Starting BFD child process") >= 2
    });
    node
}

fn add_address(lab: &Lab, node: usize, address: &str, interface: &str) {
    let options = if address.contains(':') { "nodad" } else { "" };
    lab.host(node).ip(&format!("address add {address} dev {interface} {options}"));
}

/// Creates a test network of two nodes with two links. Node 2 is `fe80::2` on both.
fn link_local_lab() -> Lab {
    let lab = Lab::new(2).with_second_link();
    add_address(&lab, 1, "fe80::10/64", "eth0");
    add_address(&lab, 1, "fe80::11/64", "eth1");
    add_address(&lab, 2, "fe80::2/64", "eth0");
    add_address(&lab, 2, "fe80::2/64", "eth1");
    lab
}

#[test]
fn the_same_link_local_neighbor_is_watched_on_each_named_interface() {
    let lab = link_local_lab();
    let ours = start(
        &lab,
        1,
        &[
            session("a", "fe80::2%eth0", "source_ip fe80::10"),
            session("b", "fe80::2%eth1", "source_ip fe80::11"),
        ],
    );
    // A passive neighbor shows that node 1 finds the interface without help.
    let passive = "source_ip fe80::2\npassive";
    let theirs =
        start(&lab, 2, &[session("a", "fe80::10%eth0", passive), session("b", "fe80::11%eth1", passive)]);
    wait_until_up(&lab, &[&ours, &theirs], &["a", "b"]);

    lab.host(2).unplug_second();
    lab.wait(UP_TIMEOUT, "the session on eth1 goes down", || !is_up(&ours, "b"));
    assert_eq!(ours.count_log("(a) Entering Down"), 0);
}

#[test]
fn source_ip_selects_the_interface_of_a_link_local_neighbor() {
    let lab = link_local_lab();
    let ours = start(&lab, 1, &[session("a", "fe80::2", "source_ip fe80::11")]);
    let theirs = start(&lab, 2, &[session("a", "fe80::11%eth1", "source_ip fe80::2\npassive")]);
    wait_until_up(&lab, &[&ours, &theirs], &["a"]);
    assert_eq!(ours.count_log("ambiguous"), 0);
}

#[test]
fn an_ambiguous_link_local_session_is_logged_and_uses_the_interface_that_its_neighbor_sends_to() {
    let lab = link_local_lab();
    add_address(&lab, 1, "fe80::11/64", "eth0");
    let ours = start(&lab, 1, &[session("a", "fe80::2", "source_ip fe80::11")]);
    let theirs = start(&lab, 2, &[session("a", "fe80::11%eth1", "source_ip fe80::2")]);
    wait_until_up(&lab, &[&ours, &theirs], &["a"]);
    ours.assert_logged("write `neighbor_ip fe80::2%INTERFACE`", 1);
}

#[test]
fn a_session_waits_for_its_interface_and_follows_it_when_it_is_recreated() {
    let lab = Lab::new(2);
    lab.host(1).ip("link delete eth0");
    let ours = start(&lab, 1, &[session("a", "10.0.0.2%eth0", "")]);
    let theirs = start(&lab, 2, &[session("a", "10.0.0.1", "")]);
    lab.wait(UP_TIMEOUT, "the missing interface is logged", || {
        ours.count_log("(a) interface eth0 does not exist") == 1
    });
    lab.reconnect(1);
    wait_until_up(&lab, &[&ours, &theirs], &["a"]);

    lab.host(1).ip("link delete eth0");
    lab.wait(UP_TIMEOUT, "the session goes down", || !is_up(&ours, "a"));
    lab.reconnect(1);
    wait_until_up(&lab, &[&ours, &theirs], &["a"]);
}

/// Creates a test network of two nodes with two links. Node 1 has `eth1` in the VRF `blue`, and `eth0` in the
/// default VRF.
fn vrf_lab() -> Lab {
    let lab = Lab::new(2).with_second_link();
    lab.host(1).ip("link add blue up type vrf table 10");
    lab.host(1).ip("link set eth1 master blue");
    lab
}

#[test]
fn sessions_in_a_vrf_run_beside_others_and_survive_a_crash_and_a_reload() {
    in_uml(|| {
        let lab = vrf_lab();
        for node in [1, 2] {
            for prefix in ["2001:db8:1::", "2001:db8:2::", "fe80::"] {
                add_address(&lab, node, &format!("{prefix}{node}/64"), "eth1");
            }
        }
        let sessions = |own: u8, other: u8, zone: &str, mode: &str| {
            [
                session("default", &format!("10.0.0.{other}"), mode),
                session("subnet", &format!("10.1.0.{other}"), mode),
                session(
                    "source",
                    &format!("10.1.0.{other}"),
                    &format!("multihop\nsource_ip 10.1.0.{own}\n{mode}"),
                ),
                session("subnet6", &format!("2001:db8:1::{other}"), mode),
                session("named", &format!("2001:db8:2::{other}%{zone}"), &format!("multihop\n{mode}")),
                session("local", &format!("fe80::{other}"), &format!("source_ip fe80::{own}\n{mode}")),
            ]
        };
        let names = ["default", "subnet", "source", "subnet6", "named", "local"];
        // A detection time of 75 s outlasts any stall of the guest.
        let slow = |sessions: [String; 6]| sessions.map(|one| one.replace("multiplier 10", "multiplier 250"));
        let our_sessions = slow(sessions(1, 2, "blue", ""));
        let ours = start(&lab, 1, &our_sessions);
        let theirs = start(&lab, 2, &slow(sessions(2, 1, "eth1", "passive")));
        wait_until_up(&lab, &[&ours, &theirs], &names);

        // A session is logged as up just before it is stored. Its faster timers are logged after that.
        lab.wait(UP_TIMEOUT, "the sessions are stored", || {
            ours.count_log("Detection time is 75000000 us") == names.len()
        });
        let crashed = bfd_process(&ours).unwrap();
        kill(crashed, Signal::SIGKILL).unwrap();
        lab.wait(START_LIMIT, "the standby process takes over", || {
            bfd_process(&ours).is_some_and(|pid| pid != crashed)
        });
        ours.write_configuration(&our_sessions.concat().replace("multiplier 250", "multiplier 200"));
        ours.signal(Signal::SIGHUP);
        lab.wait(START_LIMIT, "node 1 still sends in every session", || {
            theirs.count_log("Detection time is 60000000 us") == names.len()
        });
        assert_eq!(ours.count_log("Entering Down") + theirs.count_log("Entering Down"), 0);
        theirs.signal(Signal::SIGTERM);
        lab.wait(START_LIMIT, "node 1 still receives in every session", || {
            ours.count_log("Remote diagnostic - Administratively Down") == names.len()
        });
    });
}

#[test]
fn overlapping_addresses_mean_the_default_vrf_or_need_the_name_of_a_vrf() {
    in_uml(|| {
        let lab = vrf_lab();
        let host = lab.host(1);
        // 10.0.0.2 fits both VRFs, by a subnet in each. So does 10.2.0.2, by a host route in the default VRF.
        add_address(&lab, 1, "10.0.0.11/24", "eth1");
        add_address(&lab, 1, "10.2.0.1/24", "eth1");
        host.ip("route add 10.2.0.2/32 dev eth0");
        add_address(&lab, 2, "10.2.0.2/32", "eth0");
        // 10.1.0.2 fits blue and red.
        host.ip("link add red up type vrf table 20");
        host.ip("link add dummy0 up master red type dummy");
        add_address(&lab, 1, "10.1.0.1/24", "dummy0");
        let ours = start(
            &lab,
            1,
            &[
                session("subnet", "10.0.0.2", ""),
                session("onlink", "10.2.0.2", ""),
                session("unclear", "10.1.0.2", ""),
                session("named", "10.1.0.2%blue", ""),
            ],
        );
        let theirs = start(
            &lab,
            2,
            &[
                session("subnet", "10.0.0.1", "source_ip 10.0.0.2"),
                session("onlink", "10.0.0.1", "source_ip 10.2.0.2"),
                session("named", "10.1.0.1", ""),
            ],
        );
        wait_until_up(&lab, &[&ours, &theirs], &["subnet", "onlink", "named"]);
        // A BFD process is replaced if the guest stalls, and its successor logs the message again.
        let processes = 1 + ours.count_log("the BFD process hangs");
        let logged = ours.count_log("(unclear) the session with 10.1.0.2 is ambiguous");
        assert!((1..=processes).contains(&logged), "{logged} messages from {processes} processes");
        assert!(!is_up(&ours, "unclear"));
    });
}

#[test]
fn ip_vrf_exec_selects_the_vrf() {
    in_uml(|| {
        let lab = vrf_lab();
        // Without `ip vrf exec`, 10.0.0.2 would be the neighbor on eth0, and fe80::2 would be ambiguous.
        lab.host(2).ip("address delete 10.0.0.2/24 dev eth0");
        add_address(&lab, 1, "10.0.0.11/24", "eth1");
        add_address(&lab, 2, "10.0.0.2/24", "eth1");
        add_address(&lab, 2, "fe80::2/64", "eth1");
        let sessions = [
            session("plain", "10.0.0.2", ""),
            session("named", "10.1.0.2%blue", ""),
            session("local", "fe80::2", ""),
        ];
        let ours =
            lab.host(1).start_wrapped(&["ip", "vrf", "exec", "blue"], Program::Subject, &sessions.concat());
        let ours = await_startup(&lab, ours);
        let theirs = start(
            &lab,
            2,
            &[
                session("plain", "10.0.0.11", ""),
                session("named", "10.1.0.1", ""),
                session("local", "fe80::ff:fe00:101%eth1", "source_ip fe80::2"),
            ],
        );
        wait_until_up(&lab, &[&ours, &theirs], &["plain", "named", "local"]);
        assert_eq!(ours.count_log("ambiguous"), 0);
    });
}
