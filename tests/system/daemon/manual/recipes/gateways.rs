//! The recipes of `docs/guides/recipes.md`, with a real BIRD and conntrackd.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use super::{Auxiliary, LIMIT, VIP, recipe, start_pair};
use crate::daemon::takeover::real_agents::start_isolated;
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::namespace::{Namespace, write_sysctl};
use crate::harness::node::Program;
use crate::harness::script::executable;

const PAGE: &str = include_str!("../../../../../docs/guides/recipes.md");
const BGP: &str = "Announcing the VIP by BGP";
const FIREWALL: &str = "Failing over a stateful firewall";

/// Configuration of the upstream BGP router, which installs the routes of both nodes in its kernel.
const ROUTER: &str = "router id 10.0.0.254;
protocol device {}
protocol kernel { ipv4 { export all; }; }
template bgp node { local 10.0.0.254 as 65000; connect delay time 1; ipv4 { import all; export none; }; }
protocol bgp node1 from node { neighbor 10.0.0.1 as 65001; }
protocol bgp node2 from node { neighbor 10.0.0.2 as 65001; }
";

fn start_bird(lab: &Lab, namespace: &Namespace, directory: &Path, configuration: &str) -> Auxiliary {
    let file = directory.join(namespace.name());
    fs::write(&file, configuration).unwrap();
    let mut command = Command::new("bird");
    command.arg("-d").arg("-c").arg(&file).arg("-s").arg(file.with_extension("ctl"));
    Auxiliary::start(lab, namespace, &mut command)
}

#[test]
fn a_bgp_neighbor_routes_the_vip_to_the_master() {
    let (lab, directory) = (Lab::new(2), TempDir::with_prefix("vrrpd-bird-").unwrap());
    let _birds = [1, 2].map(|node| {
        start_bird(&lab, lab.host(node).namespace(), directory.path(), &recipe(PAGE, BGP, "bird", node))
    });
    let _router = start_bird(&lab, &lab.bridge, directory.path(), ROUTER);
    let [first, second] = start_pair(&lab, "203.0.113.100/32", |node| {
        lab.host(node).start(Program::Subject, &recipe(PAGE, BGP, "conf", node))
    });
    let wait_for_route_to = |node: usize| {
        let route = format!("203.0.113.100 via 10.0.0.{node} ");
        lab.wait(LIMIT, &route, || {
            let routes = lab.bridge.ip_output("route show protocol bird");
            routes.starts_with(&route) && routes.lines().count() == 1
        });
    };
    wait_for_route_to(1);
    assert!(first.stop(LIMIT).success());
    wait_for_route_to(2);
    first.restart();
    let timeout = LIMIT.as_secs().to_string();
    assert_eq!(run_command(&first, &["wait", "web", "held", "--timeout", &timeout]).0, Some(0));
    assert_eq!(run_command(&second, &["switchover", "web"]).0, Some(0));
    wait_for_route_to(1);
    first.host().unplug();
    wait_for_route_to(2);
}

#[test]
fn a_draining_node_withdraws_its_route_and_keeps_its_connections() {
    for (vip, prefix_length) in [("203.0.113.100", 32), ("2001:db8:1::100", 128)] {
        let (lab, directory) = (Lab::new(2), TempDir::with_prefix("vrrpd-bird-").unwrap());
        let prefix = format!("{vip}/{prefix_length}");
        let is_ipv6 = vip.contains(':');
        let for_family = |text: String| {
            let text = text.replace("203.0.113.100/32", &prefix);
            if !is_ipv6 {
                return text;
            }
            let text = text.replace("local 10.0.0.", "local 2001:db8::");
            text.replace("neighbor 10.0.0.", "neighbor 2001:db8::").replace("ipv4", "ipv6")
        };
        lab.bridge.ip("address add 2001:db8::254/64 dev br0 nodad");
        let _birds = [1, 2].map(|node| {
            let configuration = for_family(recipe(PAGE, BGP, "bird", node));
            start_bird(&lab, lab.host(node).namespace(), directory.path(), &configuration)
        });
        let _router = start_bird(&lab, &lab.bridge, directory.path(), &for_family(ROUTER.to_owned()));
        let [first, _second] = start_pair(&lab, &prefix, |node| {
            let instance = recipe(PAGE, BGP, "conf", node).replace("203.0.113.100/32", &prefix);
            lab.host(node)
                .start(Program::Subject, &format!("global_defs {{\ndrain_connections 60\n}}\n{instance}"))
        });
        let wait_for_route_to = |node: usize| {
            let (option, network) = if is_ipv6 { ("-6", "2001:db8::") } else { ("-4", "10.0.0.") };
            let route = format!("{vip} via {network}{node} ");
            lab.wait(LIMIT, &route, || {
                lab.bridge.ip_output(&format!("{option} route show protocol bird")).starts_with(&route)
            });
        };

        wait_for_route_to(1);
        let listener = first.host().namespace().inside(|| TcpListener::bind((vip, 80))).unwrap();
        let address = listener.local_addr().unwrap();
        let client = lab.bridge.inside(|| TcpStream::connect_timeout(&address, LIMIT)).unwrap();
        let (server, _) = listener.accept().unwrap();
        server.set_read_timeout(Some(LIMIT)).unwrap();

        assert_eq!(run_command(&first, &["switchover", "web"]).0, Some(0));
        wait_for_route_to(2);
        assert_eq!(first.host().ip_output("address show dev lo").contains(&prefix), !is_ipv6);
        exchange(&client, &server);
    }
}

/// Sets up forwarding, the rules and conntrackd on a firewall, with their files in `directory`.
fn start_firewall(lab: &Lab, node: usize, directory: &Path) -> Auxiliary {
    let host = lab.host(node);
    host.ip(&format!("address add 10.2.0.{node}/24 dev eth2"));
    host.ip("link set eth2 up");
    fs::create_dir(directory).unwrap();
    let (rules, configuration) = (directory.join("nftables.conf"), directory.join("conntrackd.conf"));
    fs::write(&rules, recipe(PAGE, FIREWALL, "nft", node)).unwrap();
    let text = recipe(PAGE, FIREWALL, "text", node).replace("/run", directory.to_str().unwrap());
    fs::write(&configuration, text).unwrap();
    host.namespace().inside(|| {
        write_sysctl("net/ipv4/ip_forward", "1");
        assert!(Command::new("nft").arg("-f").arg(&rules).status().unwrap().success());
    });
    let conntrackd =
        Auxiliary::start(lab, host.namespace(), Command::new("conntrackd").arg("-C").arg(configuration));
    lab.wait(LIMIT, "conntrackd listens", || directory.join("conntrackd.ctl").exists());
    conntrackd
}

/// Sends one message in each direction over a TCP connection.
fn exchange(mut client: &TcpStream, mut server: &TcpStream) {
    let mut message = [0; 4];
    client.write_all(b"ping").unwrap();
    server.read_exact(&mut message).expect("the request arrives");
    server.write_all(b"pong").unwrap();
    client.read_exact(&mut message).expect("the response arrives");
}

#[test]
fn a_tcp_connection_survives_the_failover_of_a_strict_firewall() {
    let (lab, directory) = (Lab::new(4).with_second_link(), TempDir::with_prefix("vrrpd-firewall-").unwrap());
    let (inside, outside) = (lab.host(3), lab.host(4));
    inside.ip("link del eth1");
    inside.ip("route add 10.1.0.0/24 via 10.0.0.100");
    outside.ip("link del eth0");
    outside.ip("route add 10.0.0.0/24 via 10.1.0.100");
    lab.host(1).ip(&format!("link add eth2 type veth peer name eth2 netns {}", lab.host(2).namespace_name()));
    let files = |node: usize| directory.path().join(node.to_string());
    let _conntrackd = [1, 2].map(|node| start_firewall(&lab, node, &files(node)));
    let agent =
        executable(directory.path(), "agent", include_str!("../../../../../examples/conntrackd-commit"));
    let [first, second] = start_pair(&lab, VIP, |node| {
        let configuration = recipe(PAGE, FIREWALL, "conf", node)
            .replace("/usr/local/sbin/conntrackd-commit", agent.to_str().unwrap())
            .replace("/etc/conntrackd", files(node).to_str().unwrap());
        start_isolated(&lab, node, &[], &configuration)
    });

    let listener = outside.namespace().inside(|| TcpListener::bind("10.1.0.4:443")).unwrap();
    let address = listener.local_addr().unwrap();
    let mut client = inside.namespace().inside(|| TcpStream::connect_timeout(&address, LIMIT)).unwrap();
    let (server, _) = listener.accept().unwrap();
    for stream in [&client, &server] {
        stream.set_read_timeout(Some(LIMIT)).unwrap();
    }
    exchange(&client, &server);
    let backup = second.host();
    let is_listed = |command: &str| {
        backup.output(command).lines().any(|line| line.contains("ESTABLISHED") && line.contains("dport=443"))
    };
    let list_cache = format!("conntrackd -C {}/conntrackd.conf -e", files(2).display());
    lab.wait(LIMIT, "the backup has cached the connection", || is_listed(&list_cache));
    assert!(!is_listed("conntrack -L"));

    first.kill();
    first.host().unplug();
    first.host().unplug_second();
    lab.wait(LIMIT, "node 2 holds a VIP", || second.has_address(VIP) || second.has_address("10.1.0.100/24"));
    assert!(is_listed("conntrack -L"), "the connection is committed before the VIPs arrive");
    exchange(&client, &server);

    // Control: without the committed entry, the rules drop the same connection.
    let dropped_nothing = || backup.output("nft list table inet firewall").contains("counter packets 0 ");
    assert!(dropped_nothing());
    backup.output("conntrack -F");
    client.write_all(b"ping").unwrap();
    lab.wait(LIMIT, "the firewall drops the connection", || !dropped_nothing());
}
