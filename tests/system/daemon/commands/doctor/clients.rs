//! Faults that keep clients from a VIP although adverts pass, and what the running daemon contributes.

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use super::site::{LIMIT, Report, Site};
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{CONTAINER, Node, Program};
use crate::harness::protocol::HIGH;
use crate::harness::protocol::Protocol::{V3, V3Unicast};

#[track_caller]
fn expect(node: &Node, status: i32, codes: &[&str]) {
    let mut last = None;
    let waited = node.host().wait(LIMIT, || {
        let report = last.insert(Report::beside(node));
        report.status == Some(status) && report.codes() == codes
    });
    assert!(waited.is_some(), "{}", last.unwrap().json);
}

#[test]
fn a_service_behind_no_accept_is_reported_until_a_client_can_connect() {
    let site = Site::new((V3, &["no_accept"]));
    site.shell(1, "sysctl net.ipv4.ip_forward=0");
    let node = site.start(1, "MASTER");
    let listen = |address: &str| node.host().namespace().inside(|| TcpListener::bind(address)).unwrap();
    let service = SocketAddr::from(([10, 0, 0, 100], 80));
    let connects = || {
        site.lab
            .host(2)
            .namespace()
            .inside(|| TcpStream::connect_timeout(&service, Duration::from_millis(500)).is_ok())
    };
    let _sshd = listen("0.0.0.0:22");
    expect(&node, 0, &[]);
    let on_vip = listen("10.0.0.100:80");
    expect(&node, 2, &["vip-blocked"]);
    drop(on_vip);
    let _on_all = listen("[::]:80");
    expect(&node, 1, &["vip-blocked"]);
    assert!(!connects());

    node.write_configuration(&V3.configuration(1, HIGH, &[]));
    assert_eq!(run_command(&node, &["reload"]).0, Some(0));
    site.lab.wait(LIMIT, "the client connects", connects);
    expect(&node, 0, &[]);
}

#[test]
fn a_node_in_fault_is_reported_only_while_no_other_holds_the_vip() {
    let mut site = Site::new((V3, &[]));
    site.edit(
        1,
        "vrrp_instance VI_1 {",
        "vrrp_script web {\nscript /bin/false\n}\nvrrp_instance VI_1 {\ntrack_script {\nweb\n}",
    );
    let node = site.start(1, "FAULT");
    expect(&node, 2, &["not-served"]);
    let _master = site.start(2, "MASTER");
    expect(&node, 0, &[]);
}

#[test]
fn a_sysctl_that_the_master_cannot_set_is_reported() {
    let lab = Lab::new(1);
    lab.host(1).set_sysctl("net/ipv4/conf/all/rp_filter", "2");
    let node =
        lab.host(1).start_wrapped(&CONTAINER, Program::Vrrpd, &V3.configuration(1, HIGH, &["use_vmac"]));
    node.wait_for_log("Entering MASTER STATE");
    expect(&node, 2, &["sysctl-unset"]);
    lab.host(1).set_sysctl("net/ipv4/conf/all/rp_filter", "0");
    expect(&node, 0, &[]);
}

#[test]
fn a_unicast_peer_that_is_switched_off_is_not_mistaken_for_a_firewall() {
    let site = Site::new((V3Unicast, &[]));
    site.lab.host(2).unplug();
    site.add_firewall(1, "output", "ip daddr 10.0.0.2 accept");
    let node = site.start(1, "MASTER");
    expect(&node, 0, &[]);
    site.shell(1, "nft insert rule inet filter output drop");
    expect(&node, 2, &["cannot-send"]);
}
