//! Probes across starts, reloads, upgrades, crashes and hangs of the daemon's processes.

use std::fs;
use std::net::{Shutdown, TcpListener};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use socket2::SockRef;

use crate::daemon::process::privileges::Recorder;
use crate::harness::capture::Capture;
use crate::harness::cli::run_command;
use crate::harness::guest;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::protocol::{HIGH, Protocol};
use crate::harness::stall::{StallProbe, unix_time};
use crate::harness::summary;

const LIMIT: Duration = Duration::from_secs(30);
/// Longer than a result stays valid with the settings of [`check`].
const EXPIRY: Duration = Duration::from_secs(4);
const VIP: &str = "10.0.0.100/24";
const OPEN: u16 = 80;
const CLOSED: u16 = 81;
const VIRTUAL_SERVER: &str = "virtual_server 10.0.0.200 80 {\nlb_algo rr\nlb_kind NAT\nprotocol TCP\n\
                              real_server 10.0.0.7 80 {\nweight 1\n}\n}\n";

/// A TCP server on the port [`OPEN`] of node 1.
struct Server {
    listener: TcpListener,
    connections: Arc<AtomicUsize>,
}

impl Server {
    fn start(lab: &Lab) -> Self {
        let listener = lab.host(1).namespace().inside(|| TcpListener::bind(("127.0.0.1", OPEN))).unwrap();
        SockRef::from(&listener).listen(4_096).unwrap();
        let connections = Arc::new(AtomicUsize::new(0));
        let (accepting, count) = (listener.try_clone().unwrap(), connections.clone());
        thread::spawn(move || {
            while accepting.accept().is_ok() {
                count.fetch_add(1, Ordering::Relaxed);
            }
        });
        Self { listener, connections }
    }

    fn wait_for_probes(&self, lab: &Lab, number: usize) {
        let before = self.connections.load(Ordering::Relaxed);
        lab.wait(LIMIT, "the server is probed", || {
            self.connections.load(Ordering::Relaxed) >= before + number
        });
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // This ends the thread's `accept`.
        let _closed = SockRef::from(&self.listener).shutdown(Shutdown::Both);
    }
}

/// Returns a check whose results stay valid for 3 s.
fn check(name: &str, port: u16, lines: &str) -> String {
    format!(
        "vrrp_script {name} {{\n@vrrpd probe tcp 127.0.0.1:{port}\ninterval 0.2\ntimeout 2\nfall 5\n{lines}}}\n"
    )
}

fn configuration(blocks: &str, tracked: &str) -> String {
    let tracks = if tracked.is_empty() { String::new() } else { format!("track_script {{\n{tracked}\n}}") };
    Protocol::V3.configuration(1, HIGH, &[&tracks]).replacen(
        "vrrp_instance",
        &format!("{blocks}vrrp_instance"),
        1,
    )
}

fn reload(node: &Node, configuration: &str) {
    node.write_configuration(configuration);
    let (status, output) = run_command(node, &["reload"]);
    assert_eq!(status, Some(0), "{output}");
}

/// Returns the status of the check with this index in the configuration, or `null` if the daemon does not answer.
fn status_of(node: &Node, check: usize) -> Value {
    let status = serde_json::from_str::<Value>(&run_command(node, &["status", "--json"]).1);
    status.map(|status| status["checks"][check].clone()).unwrap_or_default()
}

fn wait_for_state(lab: &Lab, node: &Node, check: usize, state: &str) {
    lab.wait(LIMIT, &format!("check {check} is {state}"), || status_of(node, check)["state"] == state);
}

fn wait_for_master(lab: &Lab, node: &Node) {
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
}

fn assert_undisturbed(node: &Node) {
    assert_eq!((node.count_log("not run"), node.count_log("Entering FAULT")), (0, 0));
    assert!(node.has_address(VIP) && node.host().count_removals(VIP) == 0);
}

fn exists(process: Pid) -> bool {
    Path::new(&format!("/proc/{process}")).exists()
}

fn upgrade_to(node: &Node, binary: &Path) {
    let (new, installed) = (node.directory().join("new"), node.directory().join("vrrpd"));
    assert!(Command::new("cp").arg(binary).arg(&new).status().unwrap().success());
    fs::rename(new, installed).unwrap();
    let (status, output) = run_command(node, &["upgrade"]);
    assert_eq!(status, Some(0), "{output}");
}

#[test]
fn the_checker_process_runs_only_while_an_instance_tracks_a_probe() {
    let lab = Lab::new(1);
    let _server = Server::start(&lab);
    let node = lab.host(1).start(Program::Subject, &configuration(&check("port", OPEN, ""), ""));
    wait_for_master(&lab, &node);
    assert_eq!(node.count_log("Starting Healthcheck"), 0);

    reload(&node, &configuration(&check("port", OPEN, ""), "port"));
    node.wait_for_log("VRRP_Script(port) succeeded");
    let checker = node.checker().unwrap();
    assert_undisturbed(&node);

    reload(&node, &configuration(&check("port", CLOSED, ""), "port"));
    node.wait_for_log("VRRP_Script(port) failed (tcp 127.0.0.1:81 failed: connection refused)");
    lab.wait(LIMIT, "the node releases the VIP", || !node.has_address(VIP));
    let mut why = String::new();
    lab.wait(LIMIT, "`why` names the check", || {
        why = run_command(&node, &["why", "VI_1"]).1;
        why.contains("Health check port failed") && why.contains("`probe` line")
    });
    assert!(!why.contains("script") && !why.contains("exit"), "{why}");

    reload(&node, &configuration("", ""));
    lab.wait(LIMIT, "the checker process has exited", || !exists(checker) && node.checker().is_none());
    wait_for_master(&lab, &node);
    assert_eq!((node.count_log("Starting Healthcheck"), node.count_log("unexpectedly")), (1, 0));
}

#[test]
fn probes_run_with_the_vrrp_subsystem_and_do_not_need_ipvs() {
    // The missing namespace makes IPVS unavailable on any kernel.
    let blocks = check("port", OPEN, "");
    let plain = format!("net_namespace_ipvs missing\n{}", configuration(&blocks, "port"));
    let balanced = format!("{plain}{VIRTUAL_SERVER}");
    for (option, first) in [("-P", &balanced), ("-D", &balanced), ("-D", &plain)] {
        let lab = Lab::new(1);
        let server = Server::start(&lab);
        let node = lab.host(1).start_with(Program::Subject, first, &[option]);
        wait_for_master(&lab, &node);
        reload(&node, &balanced);
        server.wait_for_probes(&lab, 3);
        node.assert_logged("Cannot load balance", usize::from(option != "-P"));
        // A process that only runs probes has dropped root.
        node.assert_logged("Starting Healthcheck", 1 + usize::from(first == &plain));
        assert_undisturbed(&node);
        drop(server);
        lab.wait(LIMIT, "the node releases the VIP", || !node.has_address(VIP));
        assert!(node.stop(LIMIT).success());
    }
    let lab = Lab::new(1);
    let node = lab.host(1).start_with(Program::Subject, &plain, &["-C"]);
    node.wait_for_log("Startup complete");
    assert_eq!(node.count_log("Starting Healthcheck"), 0);
}

#[test]
fn crashes_a_reload_and_an_upgrade_keep_the_states_of_checks() {
    let lab = Lab::new(1);
    let server = Server::start(&lab);
    let blocks = check("port", OPEN, "") + &check("closed", CLOSED, "weight -10\n");
    let text = configuration(&blocks, "port\nclosed");
    let node = lab.host(1).start_copy(&text, &[]);
    wait_for_master(&lab, &node);
    wait_for_state(&lab, &node, 1, "failing");
    let replace = |process: fn(&Node) -> Option<Pid>| {
        let old = process(&node).unwrap();
        kill(old, Signal::SIGKILL).unwrap();
        lab.wait(LIMIT, "the process is replaced", || process(&node).is_some_and(|new| new != old));
    };
    let steps: [&dyn Fn(); 4] =
        [&|| replace(Node::checker), &|| replace(Node::worker), &|| reload(&node, &text), &|| {
            upgrade_to(&node, Path::new(env!("CARGO_BIN_EXE_vrrpd")))
        }];
    for step in steps {
        step();
        server.wait_for_probes(&lab, 2);
        lab.wait(LIMIT, "the cause of the failure is known", || {
            status_of(&node, 1)["detail"] == "tcp 127.0.0.1:81 failed: connection refused"
        });
    }
    lab.assert_holds(EXPIRY, "the node keeps the VIP", || node.has_address(VIP));
    assert_eq!((node.count_log("VRRP_Script(port)"), node.count_log("VRRP_Script(closed)")), (1, 1));
    assert_undisturbed(&node);
    drop(server);
    wait_for_state(&lab, &node, 0, "failing");
}

#[test]
fn a_pause_of_all_processes_fails_no_check_but_a_hung_checker_process_does() {
    let lab = Lab::new(1);
    let server = Server::start(&lab);
    let node = lab.host(1).start(Program::Subject, &configuration(&check("port", OPEN, ""), "port"));
    wait_for_master(&lab, &node);
    let processes = [node.worker().unwrap(), node.checker().unwrap(), node.supervisor()];
    let send = |signal| processes.into_iter().try_for_each(|process| kill(process, signal)).unwrap();
    send(Signal::SIGSTOP);
    thread::sleep(EXPIRY);
    send(Signal::SIGCONT);
    server.wait_for_probes(&lab, 3);
    assert_eq!(node.count_log("VRRP_Script(port) failed"), 0);

    // The supervisor is stopped too, so that it cannot replace the checker process before the check fails.
    wait_for_master(&lab, &node);
    node.signal(Signal::SIGSTOP);
    kill(node.checker().unwrap(), Signal::SIGSTOP).unwrap();
    lab.wait(LIMIT, "the node releases the VIP", || !node.has_address(VIP));
    node.assert_logged("VRRP_Script(port) failed (not run)", 1);
    node.signal(Signal::SIGCONT);
    wait_for_master(&lab, &node);
    node.assert_logged("the checker process hangs; killing it", 1);
    lab.wait(LIMIT, "`why` gives the cause", || {
        run_command(&node, &["why", "VI_1"]).1.contains("check port failed: not run")
    });
}

#[test]
fn dead_servers_cannot_take_all_file_descriptors_from_a_check_that_passes() {
    const DEAD: usize = 200;
    let lab = Lab::new(1);
    let server = Server::start(&lab);
    lab.host(1).ip("neighbour add 10.0.0.9 lladdr 02:00:00:00:00:09 dev eth0");
    let names: Vec<String> = (0..DEAD).map(|number| format!("dead{number}")).collect();
    let dead = |name| format!("vrrp_script {name} {{\nprobe tcp 10.0.0.9:80\nweight -1\n}}\n");
    let blocks = check("port", OPEN, "") + &names.iter().map(dead).collect::<String>();
    let text = configuration(&blocks, &format!("port\n{}", names.join("\n")));
    let node = lab.host(1).start_wrapped(&["prlimit", "--nofile=128"], Program::Subject, &text);
    node.wait_for_log("Cannot run a probe, retrying");
    lab.wait(LIMIT, "the dead servers' checks have failed", || node.count_log("VRRP_Script(dead") >= DEAD);
    server.wait_for_probes(&lab, 5);
    wait_for_master(&lab, &node);
    let failures = node.count_log("VRRP_Script(port) failed");
    server.wait_for_probes(&lab, 25);
    assert_eq!(node.count_log("VRRP_Script(port) failed"), failures);
}

/// Tests that run alone, because they measure the time between adverts.
mod exclusive {
    use super::*;

    #[test]
    fn a_thousand_probes_a_second_delay_no_advert() {
        const MAX_LATENESS: Duration = Duration::from_millis(20);
        let lab = Lab::new(1);
        let server = Server::start(&lab);
        let names: Vec<String> = (0..200).map(|number| format!("c{number}")).collect();
        let blocks: String = names.iter().map(|name| check(name, OPEN, "")).collect();
        let text = configuration(&blocks, &names.join("\n")).replace("advert_int 0.3", "advert_int 0.1");
        let stalls = StallProbe::start(MAX_LATENESS / 4);
        let capture = Capture::start(&lab);
        let node = lab.host(1).start(Program::Subject, &text);
        wait_for_master(&lab, &node);

        let started = unix_time();
        server.wait_for_probes(&lab, 4_000);
        let ended = unix_time();
        let (took, stall) = (ended - started, stalls.longest(started..ended).unwrap_or_default());
        // The count may begin just after a round of probes, which adds one interval of 0.2 s.
        let limit = Duration::from_millis(4_300) + stall.min(Duration::from_secs(1));
        assert!(took < limit, "4,000 probes took {took:?}, with a stall of {stall:?}");
        assert_undisturbed(&node);

        let times: Vec<Duration> = capture.frames().of(1).map(|advert| advert.at).collect();
        let mut excused = 0;
        for pair in times.windows(2) {
            let (due, sent) = (pair[0] + Duration::from_millis(100), pair[1]);
            if sent > due + MAX_LATENESS {
                let (late, stall) = (sent - due, stalls.longest(due..sent).unwrap_or_default());
                assert!(
                    late <= MAX_LATENESS + stall,
                    "an advert was {late:?} late, with a stall of {stall:?}"
                );
                summary::list_test_under("Excused an advert that was late while the machine stalled");
                excused += 1;
            }
        }
        assert!(
            excused * 5 < times.len(),
            "stalls of the machine delayed {excused} of {} adverts",
            times.len()
        );
    }
}

mod in_guest {
    use super::*;

    #[test]
    fn probes_continue_while_reloads_add_and_remove_virtual_servers() {
        if !guest::is_inside() {
            return guest::rerun_in_uml();
        }
        let lab = Lab::new(1);
        let server = Server::start(&lab);
        // The guest's one CPU is slow.
        let plain = configuration(&check("port", OPEN, "").replace("timeout 2", "timeout 20"), "port");
        let node = lab.host(1).start(Program::Subject, &plain);
        wait_for_master(&lab, &node);
        let is_balancing = || lab.host(1).output("ipvsadm -Ln").contains("10.0.0.200:80");
        for servers in [VIRTUAL_SERVER, "", VIRTUAL_SERVER] {
            reload(&node, &format!("{plain}{servers}"));
            lab.wait(LIMIT, "IPVS matches the configuration", || is_balancing() != servers.is_empty());
            server.wait_for_probes(&lab, 3);
        }
        node.assert_logged("Starting Healthcheck", 2);

        // The first script takes another process, which must neither touch the table nor revive a dead real server.
        let dead = "real_server 127.0.0.1 81 {\nTCP_CHECK {\nretry 0\nwarmup 0\n}\n}\nreal_server";
        let servers = VIRTUAL_SERVER.replace("real_server", dead);
        reload(&node, &format!("{plain}{servers}"));
        let table = || lab.host(1).output("ipvsadm -Ln");
        node.wait_for_log("Removing service [127.0.0.1]");
        lab.wait(LIMIT, "the dead real server is removed", || !table().contains("127.0.0.1:81"));
        let (before, recorder) = (table(), Recorder::new());
        let changes = || node.count_log("Adding service") + node.count_log("Removing service");
        let changes_before = changes();
        let script = recorder.insert_into("weight 1\nMISC_CHECK {\nmisc_path \"RECORD own\"\nwarmup 0\n}\n");
        reload(&node, &format!("{plain}{}", servers.replace("weight 1\n", &script)));
        recorder.assert_unrestricted(&lab, &node, "own");
        node.assert_logged("Starting Healthcheck", 3);
        assert_eq!((table(), changes()), (before, changes_before));
        assert_undisturbed(&node);
        drop(server);
        wait_for_state(&lab, &node, 0, "failing");
        assert!(node.stop(LIMIT).success() && !is_balancing());
    }
}
