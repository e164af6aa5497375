//! Drains on other kernels than the host's. The emulated guests are slow, so their instances advertise every second.

use std::io::Write;

use super::super::connections::{Connection, LIMIT, command};
use super::counting::find_an_offloaded_port_forward;
use super::forwarding::download_behind_a_small_mtu;
use super::long_drains::{forget_ended_connections, outlast_the_lease};
use super::lro::forward_with_lro;
use super::moves::move_there_and_back;
use super::old_master::exchange_connections_with_the_new_master;
use super::pair::{KEYWORD, Pair, assert_continues, connect, gateways, nft};
use super::warnings::{connect_through_snat, drain_beside_snat};
use crate::harness::cli::run_command;
use crate::harness::guest;
use crate::harness::lab::Lab;
use crate::harness::node::Program;
use crate::harness::protocol::{HIGH, LOW, Protocol};

/// Debian 11 has Linux 5.10, which lacks the egress hook.
const DEBIAN_11: &str = "bullseye";
/// Debian 12 has Linux 6.1.
const DEBIAN_12: &str = "bookworm";

fn drain_both_families() {
    move_there_and_back(Protocol::V2, &[KEYWORD]);
    move_there_and_back(Protocol::V3Ipv6, &[KEYWORD, "advert_int 1", "use_vmac"]);
    exchange_connections_with_the_new_master(Protocol::V2);
    download_behind_a_small_mtu(Protocol::V2, &[KEYWORD]);
}

#[test]
fn linux_5_10_drains() {
    guest::on_kernel(DEBIAN_11, drain_both_families);
}

#[test]
fn linux_6_1_drains() {
    guest::on_kernel(DEBIAN_12, || {
        drain_both_families();
        drain_beside_snat(Protocol::V2);
    });
}

fn keep_a_long_drain() {
    outlast_the_lease(Protocol::V2);
    forget_ended_connections(Protocol::V2);
}

#[test]
fn linux_5_10_keeps_a_long_drain() {
    guest::on_kernel(DEBIAN_11, keep_a_long_drain);
}

#[test]
fn linux_6_1_keeps_a_long_drain() {
    guest::on_kernel(DEBIAN_12, keep_a_long_drain);
}

#[test]
fn a_port_forward_that_a_flowtable_has_offloaded_is_found() {
    guest::on_kernel(DEBIAN_12, find_an_offloaded_port_forward);
}

#[test]
fn without_the_egress_hook_a_gateway_with_snat_does_not_drain() {
    guest::on_kernel(DEBIAN_11, || {
        let pair = gateways(Protocol::V2);
        let mut translated = connect_through_snat(&pair);
        pair.assert_maintenance_does_not_drain("it translates connections to 10.0.0.100");
        pair.wait_until_restored(1);
        assert_continues(&mut translated);
    });
}

#[test]
fn on_linux_5_10_a_closed_socket_with_unsent_data_does_not_outlast_its_client() {
    guest::on_kernel(DEBIAN_11, || {
        let pair = Pair::start(Protocol::V2, &["@vrrpd drain_connections 2"]);
        let Connection { client, mut server } = pair.connect(0);
        server.set_nonblocking(true).unwrap();
        while server.write(&[0; 65_536]).is_ok() {}
        drop(server);

        pair.switch_over();
        pair.nodes[0].wait_for_log("the drain has ended, because the time is up");
        pair.wait_until_restored(1);
        drop(client);
        pair.switch_back();
        // The socket's next window probe is answered with a reset.
        let has_socket = || pair.nodes[0].host().output("ss -Htn").contains("FIN-WAIT-1");
        pair.lab.wait(LIMIT, "the socket is gone", || !has_socket());
    });
}

/// Puts the node's address on `name`, a new interface of `kind` over `ports`.
fn stack(lab: &Lab, number: usize, name: &str, kind: &str, ports: &[&str]) {
    let host = lab.host(number);
    host.ip(&format!("link add {name} type {kind}"));
    for port in ports {
        host.ip(&format!("address flush dev {port}"));
        host.ip(&format!("link set {port} down"));
        host.ip(&format!("link set {port} master {name}"));
        host.ip(&format!("link set {port} up"));
    }
    host.ip(&format!("address add 10.0.0.{number}/24 dev {name}"));
    host.ip(&format!("link set {name} up"));
}

#[test]
fn a_balance_alb_bond_drains_through_either_port() {
    guest::on_kernel(DEBIAN_12, || {
        let lab = Lab::new(2).with_second_link();
        lab.bridge.ip("link set back1 master br0");
        stack(&lab, 1, "bond0", "bond mode balance-alb miimon 100", &["eth0", "eth1"]);
        // The bond may give the other node this address, which is not that of the bond itself.
        lab.host(2).ip("neighbor add 10.0.0.1 lladdr 02:00:00:00:01:01 dev eth0");

        let on_bond = |number, text: String| if number == 1 { text.replace("eth0", "bond0") } else { text };
        let pair = Pair::start_edited(lab, Protocol::V2, &[KEYWORD], on_bond);
        let mut connection = pair.connect(0);
        pair.switch_over();
        pair.lab.assert_holds(Protocol::V2.interval() * 3, "the bond answers the queries", || {
            pair.nodes[1].count_log("stopped forwarding") == 0
        });
        connection.assert_works();
    });
}

#[test]
fn a_new_master_forwards_only_without_lro() {
    guest::on_kernel_with_devices(DEBIAN_12, "vmxnet3 vmxnet3", forward_with_lro);
}

#[test]
fn a_bridge_drains_all_but_the_ports_that_br_netfilter_translates() {
    guest::on_kernel(DEBIAN_12, || {
        let lab = Lab::new(2);
        // The guest's modules are not where modprobe looks by default.
        let modprobe = std::fs::read_to_string("/proc/sys/kernel/modprobe").unwrap();
        lab.host(1).output(&format!("{} br_netfilter", modprobe.trim()));
        for number in [1, 2] {
            stack(&lab, number, "br0", "bridge", &["eth0"]);
            let rule = format!("tcp dport 8080 dnat to 10.0.0.{number}:80");
            nft(
                &lab.host(number),
                &format!(
                    "add table ip site {{ chain in {{ type nat hook prerouting priority -100; {rule}; }}; }}"
                ),
            );
        }
        let pair = Pair::start_edited(lab, Protocol::V2, &[KEYWORD], |_, text| text.replace("eth0", "br0"));
        let mut local = pair.connect(0);
        let _published = connect(&pair.lab.bridge, None, "10.0.0.100:8080".parse().unwrap());

        pair.switch_over();
        pair.wait_for_status(0, "TCP connections to 10.0.0.100:8080 will break");
        pair.wait_for_status(0, "draining 1 TCP connection, ");
        local.assert_works();
    });
}

#[test]
fn a_udp_virtual_server_leaves_its_tcp_port_to_the_drain_and_the_client_probe() {
    guest::on_kernel(DEBIAN_12, || {
        let server = "virtual_server 10.0.0.100 80 {\nprotocol UDP\nlb_algo rr\nlb_kind DR\nreal_server 10.0.0.50 80 {\n}\n}\n";
        let lines = [KEYWORD, "@vrrpd client_probe tcp 10.0.0.100:80"];
        let pair = Pair::start_edited(Lab::new(2), Protocol::V2, &lines, |_, text| text + server);
        let mut client = connect(&pair.lab.bridge, None, pair.service());
        // The listener also gets the connections of the client probe.
        let mut accepted = pair.listeners[0].incoming().map(Result::unwrap);
        let port = client.local_addr().unwrap().port();
        let server = accepted.find(|server| server.peer_addr().unwrap().port() == port).unwrap();
        command(&pair.nodes[1], &["wait", "VI_1", "verified"]);

        pair.switch_over();
        client.write_all(b"x").unwrap();
        server.set_read_timeout(Some(LIMIT)).unwrap();
        assert_eq!(server.peek(&mut [0]).unwrap(), 1);
    });
}

/// The kernel of user-mode Linux is started without the modules of nftables.
#[test]
fn a_kernel_without_the_netdev_family_gets_a_problem_and_fails_over() {
    if !guest::is_inside() {
        return guest::rerun_in_uml();
    }
    let (lab, protocol) = (Lab::new(2), Protocol::V3);
    let first = lab.host(1).start(Program::Subject, &protocol.configuration(1, HIGH, &[KEYWORD]));
    first.wait_for_log("`drain_connections` has no effect");
    let second = lab.host(2).start(Program::Subject, &protocol.configuration(2, LOW, &[KEYWORD]));
    command(&second, &["wait", "VI_1", "backup"]);
    lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(protocol.vip()));
    assert!(run_command(&first, &["status", "--json"]).1.contains("drain_unavailable"));

    command(&first, &["switchover", "--force", "VI_1"]);
    lab.wait(LIMIT, "node 2 holds the VIP", || second.has_address(protocol.vip()));
    first.assert_logged("draining TCP", 0);
    assert!(!first.host().ip_output("address show").contains(protocol.bare_vip()));
}
