//! Validates every configuration in `examples/`, and runs each as the pair of nodes it is written for.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;

const IDS: [&str; 2] = ["node1", "node2"];
const FIRST: &str = "10.0.0.100/24";
const SECOND: &str = "10.0.0.101/24";
/// How long to wait for a failover: enough for two failed health checks and a VRRPv2 election on a busy machine.
const LIMIT: Duration = Duration::from_secs(12);

#[test]
fn every_example_passes_the_configuration_test_on_both_nodes() {
    let (lab, directory) = (Lab::new(1).with_second_link(), TempDir::new().unwrap());
    for file in all() {
        for id in IDS {
            let text = localised(&file, directory.path());
            let (status, log) = lab.host(1).run(Program::Subject, &text, &["-t", "-i", id]);
            assert_eq!(status, Some(0), "{} as {id}:\n{log}", file.display());
            let invalid = text.replace("virtual_router_id", "virtual_ruoter_id");
            let (status, log) = lab.host(1).run(Program::Subject, &invalid, &["-t", "-i", id]);
            assert_eq!(status, Some(5), "{} as {id}, spoilt:\n{log}", file.display());
        }
    }
}

#[test]
fn every_example_passes_check_config_unmodified() {
    fails_in_keepalived("every_example_passes_check_config_unmodified", || {
        let lab = Lab::new(1);
        for (file, id) in all().into_iter().flat_map(|file| IDS.map(|id| (file.clone(), id))) {
            let text = fs::read_to_string(&file).unwrap();
            let (status, log) = lab.host(1).run(Program::Subject, &text, &["--check-config", "-i", id]);
            assert_eq!(status, Some(0), "{} as {id}:\n{log}", file.display());
            let invalid = text.replace("virtual_router_id", "virtual_ruoter_id");
            let (status, log) = lab.host(1).run(Program::Subject, &invalid, &["--check-config", "-i", id]);
            assert_eq!(status, Some(5), "{} as {id}, spoilt:\n{log}", file.display());
        }
    });
}

#[test]
fn the_pair_with_a_password_and_a_process_check_follows_the_process() {
    let directory = TempDir::new().unwrap();
    // Both nodes see all processes of this machine, so each gets its own process name.
    let named = |node: usize| format!("nginx{node}{}", std::process::id() % 100_000);
    let texts: [String; 2] = [1, 2].map(|node| {
        let text = localised(&example(&format!("master-backup-{node}.conf")), directory.path());
        text.replace("pgrep -x nginx", &format!("pgrep -x {}", named(node)))
    });
    let mut service = start_idle_process(directory.path(), &named(1));
    let mut other_service = start_idle_process(directory.path(), &named(2));

    let lab = Lab::new(2);
    let first = lab.host(1).start(Program::Subject, &texts[0]);
    lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(FIRST));
    let second = lab.host(2).start(Program::Peer, &texts[1]);
    lab.wait(LIMIT, "node 2 is BACKUP", || second.count_log("Entering BACKUP STATE") > 0);
    kill_process(&mut service);
    lab.wait(LIMIT, "node 2 holds the VIP alone", || second.has_address(FIRST) && !first.has_address(FIRST));
    let mut service = start_idle_process(directory.path(), &named(1));
    lab.wait(LIMIT, "node 1 holds the VIP alone", || first.has_address(FIRST) && !second.has_address(FIRST));
    kill_process(&mut service);
    kill_process(&mut other_service);
}

#[test]
fn two_crossing_instances_hold_one_vip_each_and_a_survivor_holds_both() {
    let (lab, nodes) = (Lab::new(2), pair_of("two-instances-crossing.conf"));
    let [first, second] = nodes(&lab);
    let each_its_own = || {
        first.has_address(FIRST)
            && !first.has_address(SECOND)
            && second.has_address(SECOND)
            && !second.has_address(FIRST)
    };
    lab.wait(LIMIT, "each node holds its own VIP", each_its_own);
    second.kill();
    lab.wait(LIMIT, "node 1 holds both VIPs", || first.has_address(FIRST) && first.has_address(SECOND));
}

#[test]
fn the_unicast_pair_fails_over_and_does_not_move_back() {
    let lab = Lab::new(2);
    let [first, second] = pair_of("unicast-cloud.conf")(&lab);
    lab.wait(LIMIT, "node 1 alone holds the VIP", || first.has_address(FIRST) && !second.has_address(FIRST));
    first.host().unplug();
    lab.wait(LIMIT, "node 2 alone holds the VIP", || second.has_address(FIRST) && !first.has_address(FIRST));
    first.host().plug();
    lab.assert_holds(Duration::from_secs(4), "node 2 keeps the VIP", || {
        second.has_address(FIRST) && !first.has_address(FIRST)
    });
}

#[test]
fn the_ipv6_pair_moves_the_gateway_and_the_server_s_address() {
    let text = fs::read_to_string(example("ipv6.conf")).unwrap();
    let lab = Lab::new(2);
    let both = |node: &Node| node.has_address("fe80::1/64") && node.has_address("2001:db8::100/64");
    let first = lab.host(1).start_with(Program::Subject, &text, &["-i", IDS[0]]);
    lab.wait(LIMIT, "node 1 holds the VIP", || both(&first));
    let second = lab.host(2).start_with(Program::Peer, &text, &["-i", IDS[1]]);
    lab.wait(LIMIT, "node 2 is BACKUP", || second.count_log("Entering BACKUP STATE") > 0);
    first.signal(Signal::SIGTERM);
    lab.wait(LIMIT, "node 2 holds the VIP alone", || both(&second) && !first.has_address("2001:db8::100/64"));
}

#[test]
fn the_notify_script_keeps_the_role_and_the_state() {
    let directory = TempDir::new().unwrap();
    let script = fs::read_to_string(example("notify.sh")).unwrap();
    executable(directory.path(), "notify.sh", &localise(&script, directory.path()));
    let text = localised(&example("notify-scripts.conf"), directory.path());
    let read = |file: &str| {
        fs::read_to_string(directory.path().join("keepalived-notify").join(file)).unwrap_or_default()
    };

    let lab = Lab::new(1);
    let node = lab.host(1).start_with(Program::Subject, &text, &["-i", "node1"]);
    let promoted = || read("role") == "demote\npromote\n" && read("database") == "BACKUP\nMASTER\n";
    lab.wait(LIMIT, "the script ran for BACKUP and MASTER", promoted);
    node.signal(Signal::SIGTERM);
    let demoted =
        || read("role").ends_with("promote\ndemote\n") && read("database").ends_with("MASTER\nSTOP\n");
    lab.wait(LIMIT, "the script ran for STOP", demoted);
}

/// Returns a function that starts an example on both nodes, with the program under test on node 1.
fn pair_of(file: &str) -> impl Fn(&Lab) -> [Node; 2] {
    let text = fs::read_to_string(example(file)).unwrap();
    move |lab| {
        let start = |node, program, id| lab.host(node).start_with(program, &text, &["-i", id]);
        let first = start(1, Program::Subject, IDS[0]);
        lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(FIRST));
        [first, start(2, Program::Peer, IDS[1])]
    }
}

fn example(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("examples").join(name)
}

fn all() -> Vec<PathBuf> {
    let entries = fs::read_dir(example("")).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<PathBuf> =
        entries.filter(|path| path.extension().is_some_and(|extension| extension == "conf")).collect();
    assert!(files.len() >= 5, "the examples are not where they are looked for");
    files.push(Path::new(env!("CARGO_MANIFEST_DIR")).join("keepalived.conf.example"));
    files
}

/// Returns the example `name` with its absolute paths redirected into `directory`.
pub(crate) fn localised_example(name: &str, directory: &Path) -> String {
    localised(&example(name), directory)
}

fn localised(file: &Path, directory: &Path) -> String {
    localise(&fs::read_to_string(file).unwrap(), directory)
}

/// Redirects the absolute paths in `text` into `directory`.
fn localise(text: &str, directory: &Path) -> String {
    let inside = format!("{}/", directory.display());
    text.replace("/etc/keepalived/", &inside).replace("/run/", &inside)
}

/// Starts an idle process with the given name.
fn start_idle_process(directory: &Path, name: &str) -> Child {
    let path = directory.join(name);
    if !path.exists() {
        symlink("/bin/sleep", &path).unwrap();
    }
    Command::new(path).arg("60").spawn().unwrap()
}

fn kill_process(service: &mut Child) {
    service.kill().unwrap();
    service.wait().unwrap();
}
