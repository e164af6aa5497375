//! The recipes of `docs/guides/split-brain.md`, some with a real Corosync or Patroni.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, User, chown};
use tempfile::TempDir;

use super::{Auxiliary, LIMIT, VIP, recipe, start_pair};
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};

const PAGE: &str = include_str!("../../../../../docs/guides/split-brain.md");

/// Starts the configuration under `heading` on both nodes, without waiting for either.
fn pair(lab: &Lab, heading: &str) -> [Node; 2] {
    [1, 2].map(|node| lab.host(node).start(Program::Subject, &recipe(PAGE, heading, "conf", node)))
}

#[test]
fn an_isolated_master_releases_the_vip_when_it_cannot_ping_the_gateway() {
    fails_in_keepalived("an_isolated_master_releases_the_vip_when_it_cannot_ping_the_gateway", || {
        // The bridge is the gateway, and the second address never answers.
        let lab = Lab::new(2);
        let example = include_str!("../../../../../examples/gateway-tie-breaker.conf");
        let [first, second] = start_pair(&lab, VIP, |node| match node {
            1 => lab.host(1).start(Program::Subject, &recipe(PAGE, "Using the gateway", "conf", 1)),
            _ => lab.host(2).start_with(Program::Subject, example, &["-i", "node2"]),
        });

        lab.bridge.ip("link set port1 nomaster");
        lab.wait(LIMIT, "node 2 holds the VIP alone", || second.has_address(VIP) && !first.has_address(VIP));
        assert!(first.host().ip_output("link show eth0").contains("LOWER_UP"));

        lab.bridge.ip("address del 10.0.0.254/24 dev br0");
        lab.wait(LIMIT, "without the gateway no node holds the VIP", || !second.has_address(VIP));
    });
}

#[test]
fn a_node_without_quorum_releases_the_vip_before_its_peer_takes_over() {
    let directory = TempDir::with_prefix("vrrpd-corosync-").unwrap();
    let lab = Lab::new(3);
    let mut voters = Vec::new();
    for number in 1..=3 {
        let state = directory.path().join(number.to_string());
        fs::create_dir(&state).unwrap();
        let node = |one| format!("node {{\n nodeid: {one}\n name: n{one}\n ring0_addr: 10.0.0.{one}\n}}\n");
        let nodes: String = (1..=3).map(node).collect();
        let text = format!(
            "totem {{\n version: 2\n cluster_name: lab\n transport: knet\n token: 1000\n crypto_cipher: none\n \
             crypto_hash: none\n}}\nsystem {{\n state_dir: {}\n}}\nquorum {{\n provider: corosync_votequorum\n}}\n\
             nodelist {{\n{nodes}}}\n",
            state.display()
        );
        let file = directory.path().join(format!("{number}.conf"));
        fs::write(&file, text).unwrap();
        // Each Corosync gets a private `/run`, because they would share a pid file otherwise.
        let run = format!("mount -t tmpfs run /run && exec corosync -f -c {}", file.display());
        let host = lab.host(number);
        voters.push(Auxiliary::start(
            &lab,
            host.namespace(),
            Command::new("unshare").args(["-m", "sh", "-c", &run]),
        ));
    }
    let [first, second] = pair(&lab, "Requiring a Corosync quorum");
    // Node 2 may reach quorum first, and is then preempted.
    lab.wait(LIMIT, "node 1 has quorum and holds the VIP", || {
        first.has_address(VIP) && !second.has_address(VIP)
    });

    // Disconnect node 1 without a loss of carrier.
    lab.bridge.ip("link set port1 nomaster");
    lab.wait(LIMIT, "node 2 holds the VIP", || {
        // Node 2 is read first, so that a takeover between the two reads does not look like a split brain.
        let has_moved = second.has_address(VIP);
        assert!(!(has_moved && first.has_address(VIP)), "both nodes hold the VIP");
        has_moved
    });
    lab.bridge.ip("link set port1 master br0");
    lab.wait(LIMIT, "node 1 holds the VIP again", || first.has_address(VIP) && !second.has_address(VIP));
}

#[test]
fn the_vip_stays_while_one_of_two_paths_works() {
    let lab = Lab::new(2).with_second_link();
    let [first, second] = pair(&lab, "Adding a second path");
    lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(VIP) && !second.has_address(VIP));
    // Each path stays cut for more than three intervals, so node 2 detects the loss.
    let alone = || first.has_address(VIP) && !second.has_address(VIP);
    for (what, cut, mended) in [
        ("the first path is cut", "link set port1 nomaster", "link set port1 master br0"),
        ("the second path is cut", "link set back1 nomaster", "link set back1 master br1"),
        ("the spare cable is pulled", "link set back1 down", "link set back1 up"),
    ] {
        lab.bridge.ip(cut);
        lab.assert_holds(Duration::from_secs(5), what, alone);
        lab.bridge.ip(mended);
        lab.assert_holds(Duration::from_secs(2), "the path is restored", alone);
    }
}

#[test]
fn a_tracked_file_disables_and_enables_a_node() {
    let (lab, directory) = (Lab::new(2), TempDir::with_prefix("vrrpd-standby-").unwrap());
    let standby = directory.path().join("standby");
    let file =
        recipe(PAGE, "Disabling a node", "conf", 1).replace("/run/standby", &standby.to_string_lossy());
    let first = lab.host(1).start(Program::Subject, &file);
    let others = file.replace("priority 150", "priority 100").replace("/standby\n", "/other\n");
    let second = lab.host(2).start(Program::Subject, &others);
    lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(VIP));
    for (number, holds_vip) in [("1\n", [false, true]), ("0\n", [true, false])] {
        fs::write(&standby, number).unwrap();
        lab.wait(LIMIT, number, || [first.has_address(VIP), second.has_address(VIP)] == holds_vip);
    }
}

#[test]
fn the_vip_follows_the_postgresql_leader() {
    let directory = TempDir::with_prefix("vrrpd-patroni-").unwrap();
    let lab = Lab::new(2);
    lab.bridge.ip("link set lo up");
    let store = "http://10.0.0.254:2379";
    let mut etcd = Command::new("etcd");
    etcd.arg("--data-dir").arg(directory.path().join("etcd"));
    etcd.args(["--listen-client-urls", store, "--advertise-client-urls", store]);
    etcd.args(["--listen-peer-urls", "http://10.0.0.254:2380"]);
    let _store = Auxiliary::start(&lab, &lab.bridge, &mut etcd);
    let [first, second] = pair(&lab, "Following Patroni");
    let mut leaders = [1, 2].map(|number| patroni(&lab, &directory, number));

    let limit = Duration::from_secs(120);
    lab.wait(limit, "the leader has the address", || first.has_address(VIP) || second.has_address(VIP));
    let (leader, follower) = if first.has_address(VIP) { (0, &second) } else { (1, &first) };
    let host = follower.host();
    let streams = || host.output("curl -s http://127.0.0.1:8008/replica").contains("\"running\"");
    lab.wait(limit, "the replica is streaming", streams);
    let child = &mut leaders[leader].child;
    kill(Pid::from_raw(child.id().cast_signed()), Signal::SIGTERM).unwrap();
    lab.wait(limit, "the address is where the new leader is", || follower.has_address(VIP));
    let _status = child.wait();
    assert!(first.has_address(VIP) != second.has_address(VIP));
}

/// Starts Patroni with its own PostgreSQL on a node.
fn patroni(lab: &Lab, directory: &TempDir, number: usize) -> Auxiliary {
    let user = User::from_name("postgres").unwrap().expect("the package postgresql is needed");
    let home = directory.path().join(format!("node{number}"));
    fs::create_dir(&home).unwrap();
    chown(&home, Some(user.uid), Some(user.gid)).unwrap();
    chown(directory.path(), Some(user.uid), Some(user.gid)).unwrap();
    let versions = fs::read_dir("/usr/lib/postgresql").unwrap();
    let programs = versions.map(|entry| entry.unwrap().path().join("bin")).max().unwrap();
    let (home, programs) = (home.display(), programs.display());
    let text = format!(
        "scope: lab
name: n{number}
restapi: {{listen: '0.0.0.0:8008', connect_address: '10.0.0.{number}:8008'}}
etcd3: {{hosts: '10.0.0.254:2379'}}
bootstrap:
  dcs: {{ttl: 20, loop_wait: 1, retry_timeout: 3}}
  initdb: [{{encoding: UTF8}}, {{auth-local: trust}}, {{auth-host: trust}}]
  pg_hba: ['host all all 10.0.0.0/24 trust', 'host replication all 10.0.0.0/24 trust', 'local all all trust']
postgresql:
  listen: '0.0.0.0:5432'
  connect_address: '10.0.0.{number}:5432'
  data_dir: {home}/data
  pgpass: {home}/pgpass
  bin_dir: {programs}
  authentication: {{superuser: {{username: postgres}}, replication: {{username: standby, password: x}}}}
  parameters: {{unix_socket_directories: '{home}', fsync: 'off'}}
"
    );
    let file = directory.path().join(format!("{number}.yml"));
    fs::write(&file, text).unwrap();
    let mut command = Command::new("patroni");
    command.arg(file).uid(user.uid.as_raw()).gid(user.gid.as_raw()).env("HOME", home.to_string());
    Auxiliary::start(lab, lab.host(number).namespace(), command.current_dir("/"))
}
