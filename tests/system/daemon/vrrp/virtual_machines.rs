//! What happens to nodes in virtual machines: a late DHCP lease, a switch that reflects frames, a clone and a pause.

use std::time::Duration;

use nix::sys::signal::{Signal, kill};

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::pair::wait_for_vip;
use crate::harness::protocol::{HIGH, LOW, Protocol};

const LIMIT: Duration = Duration::from_secs(60);

fn status(node: &Node) -> String {
    run_command(node, &["status", "--check"]).1
}

#[test]
fn a_unicast_node_without_an_address_stays_in_fault_as_keepalived_2_2_does() {
    let protocol = Protocol::V3Unicast;
    // Later versions of keepalived take the VIP.
    let control = Some(Program::Peer).filter(|peer| peer.at_least_2_4() != *peer);
    for program in control.into_iter().chain([Program::Vrrpd]) {
        let lab = Lab::new(2);
        let working = lab.host(2).start(Program::Vrrpd, &protocol.configuration(2, LOW, &[]));
        wait_for_vip(&lab, &working, protocol);
        lab.host(1).ip("-4 address flush dev eth0");

        let late = lab.host(1).start(program, &protocol.configuration(1, HIGH, &[]));
        late.wait_for_log("FAULT");
        lab.assert_holds(protocol.master_down(HIGH) * 3, "the late node waits", || {
            !late.has_address(protocol.vip())
        });
        // keepalived stays in FAULT.
        if program == Program::Vrrpd {
            lab.host(1).ip("address add 10.0.0.1/24 dev eth0");
            lab.wait(LIMIT, "the late node takes over", || late.has_address(protocol.vip()));
        }
    }
}

#[test]
fn a_unicast_source_may_arrive_on_any_interface_and_is_reported_until_then() {
    let protocol = Protocol::V3Unicast;
    let lab = Lab::new(1);
    let host = lab.host(1);
    host.ip("-4 address flush dev eth0");
    host.ip("address add 169.254.0.1/16 dev eth0");
    let node = host.start(Program::Vrrpd, &protocol.configuration(1, HIGH, &[]));
    node.wait_for_log("Entering FAULT STATE");

    host.ip("address add 10.0.0.1/32 dev lo");
    wait_for_vip(&lab, &node, protocol);
    assert!(!status(&node).contains("unicast_src_ip"), "{}", status(&node));

    host.ip("address add 10.0.0.77/24 dev eth0");
    host.ip("address del 10.0.0.1/32 dev lo");
    lab.wait(LIMIT, "the line is reported", || status(&node).contains("unicast_src_ip 10.0.0.1"));
    assert!(node.has_address(protocol.vip()));
}

#[test]
fn reflected_adverts_are_no_split_brain() {
    for (protocol, lines) in [(Protocol::V2, &["use_vmac"][..]), (Protocol::V3Ipv6, &[])] {
        let lab = Lab::new(1);
        lab.bridge.ip("link set port1 type bridge_slave hairpin on");
        let text = protocol.configuration(1, HIGH, lines).replace("advert_int 0.1", "advert_int 1");
        let node = lab.host(1).start(Program::Vrrpd, &text);
        wait_for_vip(&lab, &node, protocol);
        lab.assert_holds(Duration::from_secs(8), "no alarm", || !status(&node).contains("split_brain"));
    }
}

#[test]
fn a_clone_with_the_same_address_is_a_split_brain() {
    let protocol = Protocol::V3Ipv6;
    let lab = Lab::new(2);
    let text = protocol.configuration(1, HIGH, &["mcast_src_ip fe80::1"]);
    lab.bridge.ip("link set port2 nomaster");
    let nodes = [1, 2].map(|number| {
        lab.host(number).ip("address add fe80::1/64 dev eth0 nodad");
        let node = lab.host(number).start(Program::Vrrpd, &text);
        wait_for_vip(&lab, &node, protocol);
        node
    });
    lab.bridge.ip("link set port2 master br0");
    lab.wait(LIMIT, "a node reports it", || nodes.iter().any(|node| status(node).contains("split_brain")));
}

#[test]
fn a_pause_is_the_reason_for_which_a_master_with_nopreempt_leaves() {
    let protocol = Protocol::V3;
    let lab = Lab::new(2);
    let paused = lab.host(1).start(Program::Vrrpd, &protocol.configuration(1, HIGH, &["nopreempt"]));
    wait_for_vip(&lab, &paused, protocol);
    let other = lab.host(2).start(Program::Vrrpd, &protocol.configuration(2, LOW, &["nopreempt"]));
    assert_eq!(run_command(&other, &["wait", "VI_1", "held"]).0, Some(0));

    let processes = [paused.supervisor(), paused.worker().unwrap()];
    for pid in processes {
        kill(pid, Signal::SIGSTOP).unwrap();
    }
    wait_for_vip(&lab, &other, protocol);
    for pid in processes {
        kill(pid, Signal::SIGCONT).unwrap();
    }

    assert_eq!(run_command(&paused, &["wait", "VI_1", "backup"]).0, Some(0));
    let why = run_command(&paused, &["why", "--json"]).1;
    assert!(
        why.contains("\"stalled\"") && why.contains("sent no advert for ") && !why.contains("better_master"),
        "{why}"
    );
}
