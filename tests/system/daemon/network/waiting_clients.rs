//! Clients that only wait get a reset when the node with their connections has died, or has lost the VIP without a link.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use super::connections::{Connection, LIMIT, command, listen};
use crate::daemon::monitoring::metrics::get;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const VIP: &str = "10.0.0.100";
const VIP6: &str = "2001:db8::100";
const NODES: &str = "nodes 10.0.0.1:9165 10.0.0.2:9165";
const RESET: &str = "reset_connections";
const DRAIN: &str = "drain_connections 60";
const BOTH: &str = "reset_connections\ndrain_connections 60";
/// The age from which a connection must be in the other nodes' lists.
const LISTED_AGE: Duration = Duration::from_secs(6);
/// Longer than any silence after which the first tickles are sent.
const SILENCE: Duration = Duration::from_secs(13);
const RESETTING: &str = "resetting the TCP connections";

struct Pair {
    lab: Lab,
    nodes: [Node; 2],
}

impl Pair {
    /// Starts nodes 1 and 2 of `lab`. With this `advert_int`, a loaded host causes no failover.
    fn start(lab: Lab, global: &str, lines: &str) -> Self {
        lab.add_ipv6_client();
        let nodes = [1, 2].map(|number| {
            let configuration = format!(
                "global_defs {{\n{global}\n}}\nvrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\nversion 3\n\
                 advert_int 1\npriority {}\nvirtual_ipaddress {{\n{VIP}/24\n}}\n\
                 virtual_ipaddress_excluded {{\n{VIP6}/64 preferred_lft 0\n}}\n{lines}\n}}\n",
                200 - number
            );
            let node = lab.host(number).start(Program::Subject, &configuration);
            node.wait_for_log(if number == 1 { "Entering MASTER STATE" } else { "Entering BACKUP STATE" });
            node
        });
        Self { lab, nodes }
    }

    /// Opens a connection to each VIP on node `number`, and uses it once.
    fn connect(&self, number: usize) -> Vec<Connection> {
        self.wait_for_master(number);
        let listener = listen(&self.nodes[number - 1], "::");
        let mut connections = Vec::from([VIP, VIP6].map(|vip| Connection::open(&self.lab, &listener, vip)));
        connections.iter_mut().for_each(Connection::assert_works);
        connections
    }

    fn wait_for_master(&self, number: usize) {
        let node = &self.nodes[number - 1];
        self.lab.wait(LIMIT, "the node has the VIPs", || node.has_address(&format!("{VIP6}/64")));
    }

    #[track_caller]
    fn assert_no_resets_for(&self, time: Duration) {
        self.lab.assert_holds(time, "no node sends tickles", || {
            self.nodes.iter().all(|node| node.count_log(RESETTING) == 0)
        });
    }

    /// The node keeps its carrier, so it sends no reset.
    fn isolate(&self, number: usize) {
        self.lab.bridge.ip(&format!("link set port{number} nomaster"));
    }

    fn power_off(&self, number: usize) {
        self.isolate(number);
        self.nodes[number - 1].kill();
    }
}

/// Connects from host 4 through host 3, which masquerades and tracks the windows of the connection.
fn connect_behind_nat(lab: &Lab, listener: &TcpListener) -> Connection {
    let (router, client) = (lab.host(3), lab.host(4));
    router.ip(&format!("link add inside type veth peer name outside netns {}", client.namespace_name()));
    router.ip("address add 10.9.0.1/24 dev inside");
    router.ip("link set inside up");
    router.set_sysctl("net/ipv4/ip_forward", "1");
    router.output(
        "nft add table ip nat ; add chain ip nat out { type nat hook postrouting priority 100 ; } ; \
         add rule ip nat out oifname eth0 masquerade",
    );
    client.ip("address add 10.9.0.2/24 dev outside");
    client.ip("link set outside up");
    client.ip(&format!("route add {VIP} via 10.9.0.1"));

    let server = SocketAddr::new(VIP.parse().unwrap(), listener.local_addr().unwrap().port());
    Connection::accept(
        listener,
        client.namespace().inside(move || TcpStream::connect_timeout(&server, LIMIT)).unwrap(),
    )
}

#[test]
fn the_new_master_resets_the_clients_of_a_dead_one_and_keeps_its_own() {
    let pair = Pair::start(Lab::new(4), &format!("{NODES}\nmetrics 0.0.0.0:9165"), BOTH);
    let mut waiting = pair.connect(1);
    waiting.push(connect_behind_nat(&pair.lab, &listen(&pair.nodes[0], "::")));
    waiting[2].assert_works();
    assert!(get(&pair.lab.bridge, "10.0.0.1:9165", "/v1/connections").0.contains(" 403 "));
    pair.assert_no_resets_for(LISTED_AGE);

    pair.power_off(1);
    let mut live = pair.connect(2);
    waiting.iter_mut().for_each(Connection::assert_reset);
    live.iter_mut().for_each(Connection::assert_works);

    let master = &pair.nodes[1];
    master.wait_for_log("because their node has been silent for 10 s (3 in all)");
    let output = master.log() + &command(master, &["status", "--json"]) + &command(master, &["why"]);
    assert!(!output.contains("10.0.0.254") && !output.contains("db8::fe"), "{output}");
}

#[test]
fn a_master_that_returns_in_time_keeps_its_connections() {
    let pair = Pair::start(Lab::new(2), NODES, RESET);
    let mut idle = pair.connect(1);
    pair.assert_no_resets_for(LISTED_AGE);

    pair.isolate(1);
    pair.assert_no_resets_for(Duration::from_secs(7));
    pair.lab.bridge.ip("link set port1 master br0");
    pair.assert_no_resets_for(Duration::from_secs(7));
    pair.lab.bridge.ip("neighbour flush all");
    idle.iter_mut().for_each(Connection::assert_works);
}

#[test]
fn a_drain_survives_blocked_polls_and_its_clients_are_reset_when_the_backup_dies() {
    let pair = Pair::start(Lab::new(2), NODES, BOTH);
    command(&pair.nodes[0], &["switchover", "web"]);
    let mut drained = pair.connect(2);
    command(&pair.nodes[0], &["switchover", "--back", "web"]);
    pair.assert_no_resets_for(LISTED_AGE);

    pair.nodes[1].host().output(
        "nft add table inet site ; add chain inet site in { type filter hook input priority 0 ; } ; \
         add rule inet site in tcp dport 9165 drop",
    );
    pair.assert_no_resets_for(SILENCE);
    drained.iter_mut().for_each(Connection::assert_works);

    pair.power_off(2);
    drained.iter_mut().for_each(Connection::assert_reset);
}

#[test]
fn a_pulled_cable_counts_although_the_management_network_works() {
    let pair = Pair::start(Lab::new(2).with_second_link(), "nodes 10.1.0.1:9165 10.1.0.2:9165", RESET);
    let mut waiting = pair.connect(1);
    pair.assert_no_resets_for(LISTED_AGE);
    pair.nodes[0].host().unplug();
    waiting.iter_mut().for_each(Connection::assert_reset);
}

#[test]
fn an_old_master_whose_link_returns_resets_its_clients_and_closes_its_sockets() {
    let test = |keyword: &str| {
        let pair = Pair::start(Lab::new(2), "", &format!("nopreempt\n{keyword}"));
        let mut waiting = pair.connect(1);
        pair.nodes[0].host().unplug();
        pair.wait_for_master(2);
        if keyword == DRAIN {
            pair.nodes[0].wait_for_log("the drain has ended");
        }

        pair.nodes[0].host().plug();
        for connection in &mut waiting {
            connection.assert_reset();
            let error = connection.server.read(&mut [0]).unwrap_err();
            assert_eq!(error.kind(), std::io::ErrorKind::ConnectionAborted, "{keyword}");
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| test(RESET));
        test(DRAIN);
    });
}

#[test]
fn without_the_keyword_a_node_has_no_list() {
    let pair = Pair::start(Lab::new(2), NODES, DRAIN);
    assert!(get(pair.lab.host(2).namespace(), "10.0.0.1:9165", "/v1/connections").0.contains(" 404 "));
}

#[test]
fn a_bad_list_is_rejected_with_the_reason() {
    let of_other_address = b"\x07\x00\x01\x00\x0a\x00\x00\x63\x08\x00\x50\x0f\xa0\x0a\x00\x00\xfe";
    let bodies = [
        (of_other_address.to_vec(), "names an address that is no VIP"),
        (of_other_address[..12].to_vec(), "truncated or malformed"),
        (vec![0; 7 << 20], "more than 250000 connections"),
    ];
    let pair = Pair::start(Lab::new(3), &format!("{NODES} 10.0.0.3:9165"), RESET);
    let listener = pair.lab.host(3).namespace().inside(|| TcpListener::bind("10.0.0.3:9165")).unwrap();

    for (body, reason) in bodies {
        pair.lab.wait(LIMIT, reason, || {
            let (mut stream, _) = listener.accept().unwrap();
            drop(stream.read(&mut [0; 512]));
            drop(stream.write_all(&[b"HTTP/1.0 200 OK\r\n\r\n", &body[..]].concat()));
            pair.nodes[0].count_log(reason) > 0
        });
    }
}

#[test]
fn the_three_nodes_of_the_kubernetes_example_reset_a_watch() {
    let lab = Lab::new(3);
    let shipped =
        include_str!("../../../../examples/kubernetes/keepalived.conf").replace("192.0.2.", "10.0.0.");
    // With equal priorities, the node that starts first keeps the VIP.
    let master = lab.host(3).start(Program::Subject, &shipped);
    lab.wait(LIMIT, "node 3 has the VIP", || master.has_address(&format!("{VIP}/32")));
    let backups = [1, 2].map(|number| lab.host(number).start(Program::Subject, &shipped));
    for backup in &backups {
        backup.wait_for_log("Entering BACKUP STATE");
    }

    let mut watch = Connection::open(&lab, &listen(&master, "::"), VIP);
    lab.assert_holds(LISTED_AGE, "the master keeps the VIP", || master.has_address(&format!("{VIP}/32")));
    master.host().unplug();
    master.kill();
    watch.assert_reset();
}
