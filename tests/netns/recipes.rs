//! The recipes of `docs/takeover.md`, run from the text of that page, some with a real Corosync or Patroni.

mod cloud_mock;
mod recipes_page;

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, User, chown};
use tempfile::TempDir;

use crate::lab::Lab;
use crate::namespace::Namespace;
use crate::node::{Node, Program};
use crate::notifier::Lines;

const ADDRESS: &str = "10.0.0.100/24";
/// Time limit for an election at the default interval and for the startup of the other programs.
const LIMIT: Duration = Duration::from_secs(20);

/// Returns the first code block under `heading` in `docs/takeover.md`.
fn recipe(heading: &str) -> String {
    let page = include_str!("../../docs/takeover.md");
    let section = page.split("\n## ").find(|section| section.starts_with(heading)).unwrap();
    section.split("```\n").nth(1).unwrap().to_owned()
}

/// Starts the recipe under `heading` on node 1, and with a lower priority on node 2.
fn pair(lab: &Lab, heading: &str) -> [Node; 2] {
    let file = recipe(heading);
    let first = lab.host(1).start(Program::Subject, &file);
    let second = lab.host(2).start(Program::Subject, &file.replace("priority 150", "priority 100"));
    [first, second]
}

/// An auxiliary program such as Corosync or etcd. It is killed when its namespace is dropped.
struct Auxiliary {
    child: Child,
    log: Lines,
}

impl Auxiliary {
    fn start(lab: &Lab, namespace: &Namespace, command: &mut Command) -> Self {
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        let program = command.get_program().to_owned();
        let mut child =
            namespace.inside(|| command.spawn()).unwrap_or_else(|error| panic!("{program:?}: {error}"));
        let log = Lines::default();
        log.follow(child.stderr.take().unwrap(), &lab.notifier);
        Self { child, log }
    }
}

impl Drop for Auxiliary {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("it said:\n{}", self.log.text());
        }
    }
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
    let [first, second] = pair(&lab, "A node that is cut off");
    // Node 2 may reach quorum first, and is then preempted.
    lab.wait(LIMIT, "node 1 has quorum and holds the VIP", || {
        first.has_address(ADDRESS) && !second.has_address(ADDRESS)
    });

    // Disconnect node 1 without a loss of carrier.
    lab.bridge.ip("link set port1 nomaster");
    lab.wait(LIMIT, "node 2 holds the VIP", || {
        // Node 2 is read first, so that a takeover between the two reads does not look like a split brain.
        let has_moved = second.has_address(ADDRESS);
        assert!(!(has_moved && first.has_address(ADDRESS)), "both nodes hold the VIP");
        has_moved
    });
    lab.bridge.ip("link set port1 master br0");
    lab.wait(LIMIT, "node 1 holds the VIP again", || {
        first.has_address(ADDRESS) && !second.has_address(ADDRESS)
    });
}

#[test]
fn the_vip_stays_while_one_of_two_paths_works() {
    let lab = Lab::new(2).with_second_link();
    let [first, second] = pair(&lab, "A second path");
    lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(ADDRESS) && !second.has_address(ADDRESS));
    // Each path stays cut for more than three intervals, so node 2 detects the loss.
    let alone = || first.has_address(ADDRESS) && !second.has_address(ADDRESS);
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
    let file = recipe("A file takes").replace("/run/standby", &standby.to_string_lossy());
    let first = lab.host(1).start(Program::Subject, &file);
    let others = file.replace("priority 150", "priority 100").replace("/standby\n", "/other\n");
    let second = lab.host(2).start(Program::Subject, &others);
    lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(ADDRESS));
    for (number, holds_vip) in [("1\n", [false, true]), ("0\n", [true, false])] {
        fs::write(&standby, number).unwrap();
        lab.wait(LIMIT, number, || [first.has_address(ADDRESS), second.has_address(ADDRESS)] == holds_vip);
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
    let [first, second] = pair(&lab, "The address of the database");
    let mut leaders = [1, 2].map(|number| patroni(&lab, &directory, number));

    let limit = Duration::from_secs(120);
    lab.wait(limit, "the leader has the address", || {
        first.has_address(ADDRESS) || second.has_address(ADDRESS)
    });
    let (leader, follower) = if first.has_address(ADDRESS) { (0, &second) } else { (1, &first) };
    let host = follower.host();
    let streams = || host.output("curl -s http://127.0.0.1:8008/replica").contains("\"running\"");
    lab.wait(limit, "the replica is streaming", streams);
    let child = &mut leaders[leader].child;
    kill(Pid::from_raw(child.id().cast_signed()), Signal::SIGTERM).unwrap();
    lab.wait(limit, "the address is where the new leader is", || follower.has_address(ADDRESS));
    let _status = child.wait();
    assert!(first.has_address(ADDRESS) != second.has_address(ADDRESS));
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
