//! The rules of the new master, and the signals that end them.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;

use nix::sys::signal::Signal;

use super::super::connections::{Connection, LIMIT, command};
use super::pair::{
    KEYWORD, Pair, SECOND_MAC, Settings, assert_refused, connect, gateways, nft, second_instance,
};
use crate::harness::lab::Lab;
use crate::harness::namespace::write_sysctl;
use crate::harness::node::Program;
use crate::harness::protocol::{HIGH, LOW, Protocol};
use crate::harness::wire::{Wire, link_address};

#[test]
fn a_port_that_the_client_has_used_for_both_nodes_is_forwarded_after_a_move_back() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let _lasting = pair.connect(0);
    let mut earlier = pair.connect_from_fixed_port(0);
    pair.switch_over();
    earlier.assert_works();
    drop(earlier.client);
    assert!(earlier.server.read(&mut [0]).is_err());

    let mut later = pair.connect_from_fixed_port(1);
    pair.switch_back();
    later.assert_works();
}

#[test]
fn a_backup_creates_the_chains_before_a_takeover_and_removes_them_if_it_does_not_happen() {
    let pair = Pair::start_in(Lab::new(3), Protocol::V3, &[KEYWORD]);
    // The master's priority 0 reaches both backups, and the one with the higher priority takes over.
    let bystander = pair.lab.host(3);
    let original = Settings::of(&bystander);
    let third = bystander.start_copy(&pair.protocol.configuration(3, LOW / 2, &[KEYWORD]), &[]);
    command(&third, &["wait", "VI_1", "held"]);
    assert_eq!(Settings::of(&bystander), original);

    pair.nodes[0].signal(Signal::SIGTERM);
    pair.lab.wait(LIMIT, "node 3 has the chains", || Settings::of(&bystander) != original);
    pair.lab.wait(LIMIT, "node 3 has removed the chains", || Settings::of(&bystander) == original);
    third.assert_logged("Entering MASTER", 0);
}

#[test]
fn a_flushed_table_is_restored_with_the_connections_of_the_master() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let mut of_first = pair.connect(0);
    pair.switch_over();
    let master = pair.nodes[1].host();
    // A site that saves its ruleset at this moment must be able to load it at the next boot.
    nft(master, &master.output("nft list ruleset").replace("keepalived_drain", "saved"));
    nft(master, "flush ruleset");
    let mut of_second = pair.connect(1);

    pair.lab.wait(LIMIT, "the rules are back", || {
        master.output("nft list ruleset").contains(": 02:00:00:00:00:01")
    });
    of_second.assert_works();
    of_first.assert_works();
}

#[test]
fn a_full_table_stops_the_forwarding_and_new_connections_still_work() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let mut of_first = pair.connect(0);
    pair.switch_over();
    let mut before = pair.connect(1);
    // The rule adds this element when it cannot record a SYN.
    nft(pair.nodes[1].host(), "add element netdev keepalived_drain overflow_ipv4 { 10.0.0.100 }");
    let mut after = pair.connect(1);

    assert_refused(&mut of_first);
    pair.nodes[1].wait_for_log("stopped forwarding the TCP connections of 10.0.0.100");
    pair.wait_until_restored(1);
    pair.wait_until_restored(0);
    before.assert_works();
    after.assert_works();
}

#[test]
fn the_new_master_gets_the_replies_to_connections_that_it_opens_from_the_vip() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let _draining = pair.connect(0);
    pair.switch_over();
    let master = pair.nodes[1].host();
    nft(
        master,
        "add table ip site { chain out { type nat hook postrouting priority 100; tcp dport 81 snat to 10.0.0.100; }; }",
    );

    let listener = pair.lab.bridge.inside(|| TcpListener::bind("10.0.0.254:81")).unwrap();
    let address = listener.local_addr().unwrap();
    let client = master.namespace().inside(|| TcpStream::connect_timeout(&address, LIMIT)).unwrap();
    let mut connection = Connection::accept(&listener, client);
    assert_eq!(connection.server.peer_addr().unwrap().ip().to_string(), pair.vip());
    connection.assert_works();
}

#[test]
fn a_predecessor_that_routes_returns_a_segment_once_and_the_client_is_reset() {
    let (lab, protocol) = (Lab::new(2), Protocol::V3);
    let router = lab.host(1);
    router.set_sysctl("net/ipv4/ip_forward", "1");
    // The kernel would otherwise drop the segments for which it still has a socket.
    router.set_sysctl("net/ipv4/ip_early_demux", "0");
    nft(
        &router,
        "add table ip site { chain routed { type filter hook forward priority 0; tcp flags psh counter; }; }",
    );
    let first = router.start(Program::Peer, &protocol.configuration(1, HIGH, &[]));
    lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(protocol.vip()));
    let second = lab.host(2).start(Program::Subject, &protocol.configuration(2, LOW, &[KEYWORD]));
    command(&second, &["wait", "VI_1", "held"]);
    let listener = router.namespace().inside(|| TcpListener::bind("0.0.0.0:80")).unwrap();
    let mut connection = Connection::open(&lab, &listener, protocol.bare_vip());

    first.stop(LIMIT);
    second.wait_for_log("forwarding the TCP connections of 10.0.0.1");
    lab.wait(LIMIT, "node 2 holds the VIP", || second.has_address(protocol.vip()));
    assert_eq!(lab.resolve_mac(protocol.bare_vip()).as_deref(), Some(SECOND_MAC));
    assert_refused(&mut connection);
    let has_stopped = second.count_log("stopped forwarding") > 0;
    let routed = router.output("nft list chain ip site routed");
    assert!(routed.contains("counter packets 1 ") || has_stopped, "{routed}");
    second.wait_for_log(
        "stopped forwarding TCP connections, because the previous master does not confirm a drain",
    );
}

#[test]
fn a_reused_port_is_forwarded_although_another_instance_has_kept_the_table() {
    let pair =
        Pair::start_edited(Lab::new(2), Protocol::V3, &[KEYWORD], |_, text| second_instance(&text) + &text);
    command(&pair.nodes[0], &["wait", "VI_2", "master"]);
    let mut of_other_instance = Connection::open(&pair.lab, &pair.listeners[0], "10.0.0.101");
    let _draining = pair.connect(0);
    command(&pair.nodes[0], &["switchover", "--all"]);
    pair.wait_for_master(1);
    drop(pair.connect_from_fixed_port(1).client);

    pair.switch_back();
    pair.nodes[1].wait_for_log("(VI_1) stopped forwarding");
    let mut reused = pair.connect_from_fixed_port(0);
    pair.switch_over();
    reused.assert_works();
    of_other_instance.assert_works();
}

#[test]
fn a_segment_that_arrives_on_another_interface_is_reset_instead_of_forwarded() {
    let pair = gateways(Protocol::V3);
    let mut from_outside = pair.connect(0);
    let _to_inner_vip = connect(pair.lab.host(3).namespace(), None, "10.1.0.100:80".parse().unwrap());
    let _accepted = pair.listeners[0].accept().unwrap();
    let mut from_inside = pair.connect_from(&pair.lab.host(3), 0);
    pair.switch_over();
    assert_refused(&mut from_inside);
    from_outside.assert_works();
}

/// Downloads from both nodes through a router with a smaller MTU, which is the bridge.
pub(super) fn download_behind_a_small_mtu(protocol: Protocol, lines: &[&str]) {
    let lab = Lab::new(3).with_second_link();
    let client = lab.host(3);
    client.ip("link set eth0 down");
    lab.bridge.ip("link set br1 mtu 1400");
    lab.bridge.inside(|| {
        write_sysctl("net/ipv4/ip_forward", "1");
        write_sysctl("net/ipv6/conf/all/forwarding", "1");
    });
    for (network, length, router) in [("198.51.100.", 24, "10.0.0.254"), ("2001:db8:1::", 64, "2001:db8::fe")]
    {
        lab.bridge.ip(&format!("address add {network}1/{length} dev br1"));
        client.ip(&format!("address add {network}3/{length} dev eth1"));
        client.ip(&format!("route add default via {network}1"));
        for number in [1, 2] {
            lab.host(number).ip(&format!("route add default via {router} dev eth0 onlink"));
        }
    }

    let pair = Pair::start_in(lab, protocol, lines);
    let of_first = pair.connect_from(&client, 0);
    pair.switch_over();
    let of_second = pair.connect_from(&client, 1);
    for Connection { mut client, mut server } in [of_second, of_first] {
        let sender = thread::spawn(move || server.write_all(&[0; 100_000]).map(|()| server));
        client.read_exact(&mut vec![0; 100_000]).unwrap();
        sender.join().unwrap().unwrap();
    }
}

#[test]
fn both_nodes_learn_the_path_mtu() {
    download_behind_a_small_mtu(Protocol::V3, &[KEYWORD, "use_vmac"]);
    download_behind_a_small_mtu(Protocol::V3Ipv6, &[KEYWORD]);
}

#[test]
fn the_forwarding_ends_when_the_old_master_stops_answering() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let mut connection = pair.connect(0);
    pair.switch_over();
    connection.assert_works();

    pair.nodes[0].host().unplug();
    assert_refused(&mut connection);
    pair.nodes[1].assert_logged("because the previous master does not confirm a drain", 1);
    pair.wait_until_restored(1);
}

/// Returns a frame with a signal about the IPv4 virtual router 51, for the node with the number `to`.
fn forged_signal(from: [u8; 6], to: u8, kind: u8) -> Vec<u8> {
    let header = [0x45, 0, 0, 32, 0, 0, 0, 0, 255, 253, 0x1a, 0xc6, 192, 0, 0, 8, 224, 0, 0, 18];
    [&[2, 0, 0, 0, 0, to][..], &from, &[8, 0], &header, b"DRAI", &[kind, 4, 51, 4, 1, 2, 3, 4]].concat()
}

#[test]
fn signals_from_a_client_do_not_end_its_drain() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let wire = Wire::new(&pair.lab.bridge, "br0");
    let client = pair.lab.bridge.inside(|| link_address("br0")).addr().unwrap();
    let mut connection = pair.connect(0);
    pair.switch_over();
    pair.wait_for_status(0, "draining 1 TCP connection");

    let (query, cannot_forward) = (0, 2);
    for kind in [query, cannot_forward] {
        pair.lab.assert_holds(Protocol::V2.interval() * 2, "the drain continues", || {
            wire.send(&forged_signal(client, 1, kind));
            command(&pair.nodes[0], &["status"]).contains("draining 1 TCP connection")
        });
    }
    connection.assert_works();
}

#[test]
fn a_forged_answer_is_reported_once_and_changes_nothing() {
    let pair = Pair::start(Protocol::V3, &[KEYWORD]);
    let wire = Wire::new(&pair.lab.bridge, "br0");
    let forge = |kind: u8| wire.send(&forged_signal([2, 0, 0, 0, 0, 0x66], 2, kind));
    let (draining, not_draining) = (3, 4);
    let mut connection = pair.connect(0);
    pair.switch_over();

    [not_draining, draining, not_draining].into_iter().for_each(forge);
    pair.nodes[1].wait_for_log("ignoring drain signals from 02:00:00:00:00:66");
    connection.assert_works();
    assert!(!pair.nodes[1].host().ip_output("neighbor").contains("02:00:00:00:00:66"));

    drop(connection);
    pair.wait_until_restored(1);
    forge(draining);
    assert!(!command(&pair.nodes[1], &["status"]).contains("forwarding"));
    pair.nodes[1].assert_logged("ignoring drain signals", 1);
}
