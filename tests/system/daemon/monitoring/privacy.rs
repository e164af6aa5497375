//! Which clients see the output of scripts and agents, script arguments, URL queries, secret configuration values, and
//! the names and reasons of operators.

use std::fs::{self, Permissions};
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;
use vrrpd_test_support::sandbox;

use super::metrics::get;
use crate::daemon::commands::control_commands::run_command_as;
use crate::daemon::takeover::services::Agents;
use crate::harness::cli::run_command;
use crate::harness::guest;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;

const LIMIT: Duration = Duration::from_secs(30);
const SECRET: &str = "hunter2";
/// Marks script arguments and configuration values, which not even root sees in the status.
const ARGUMENT: &str = "marker-a";
const VALUE: &str = "marker-v";
const UNPRIVILEGED: u32 = 65_534;
/// The ID of the group `daemon`.
const CONTROL_GROUP: u32 = 1;
const LISTENER: &str = "10.0.0.1:9165";

fn configuration(globals: &str, blocks: &str) -> String {
    format!(
        "global_defs {{\nscript_user root\ncontrol_group daemon\nwarn_on_notify_failure\nmetrics {LISTENER}\n\
         nodes {LISTENER} 10.0.0.2:9165\n{globals}\n}}\n{blocks}"
    )
}

/// Returns an instance that tracks a check with the line `test`.
fn tracking(name: &str, vrid: u8, test: &str) -> String {
    format!(
        "vrrp_script {name} {{\n{test}\ninterval 1\ntimeout 10\n}}\nvrrp_instance {name} {{\ninterface eth0\n\
         virtual_router_id {vrid}\nvirtual_ipaddress {{\n10.0.0.{vrid}/24\n}}\ntrack_script {{\n{name}\n}}\n}}\n"
    )
}

/// Returns an instance with passwords, a notify script that fails, and one that outlasts the shutdown.
fn instance_with_secrets(directory: &Path) -> String {
    let failing = executable(directory, "failing", &format!("echo {SECRET} >&2; exit 3"));
    let endless = executable(directory, "endless", "test -e $0.ran || { touch $0.ran; exec sleep 600; }");
    let (failing, endless) = (failing.display(), endless.display());
    format!(
        "child_wait_time 1\nvrrp_instance db {{\ninterface eth0\nvirtual_router_id 53\nvirtual_ipaddress {{\n10.0.0.53/24\n}}\n\
         authentication {{\nauth_type PASS\nauth_pass {VALUE}\n{VALUE} wrapped\n}}\n\
         notify \"{failing} {ARGUMENT}\"\nnotify_stop \"{endless} {ARGUMENT}\"\n\
         notify_fault \"/absent {ARGUMENT}\"\n}}\n"
    )
}

fn start(lab: &Lab, blocks: &str) -> Node {
    let node = lab.host(1).start(Program::Subject, &configuration("", blocks));
    fs::set_permissions(node.directory(), Permissions::from_mode(0o755)).unwrap();
    node
}

/// Returns a command that requests `path` from the local socket as an unprivileged user.
fn local_request(node: &Node, path: &str) -> Command {
    let mut curl = Command::new("curl");
    curl.uid(UNPRIVILEGED).gid(UNPRIVILEGED).args([
        "--silent",
        "--no-buffer",
        "--max-time",
        "30",
        "--noproxy",
        "*",
    ]);
    curl.arg("--unix-socket")
        .arg(node.directory().join("vrrp.pid.d/read.sock"))
        .arg(format!("http://vrrpd{path}"));
    curl
}

/// Waits until root sees `secret` in the history of `name`, and asserts that only the control group sees it too.
fn assert_private(lab: &Lab, node: &Node, name: &str, secret: &str) {
    let why = ["why", name, "--json"];
    lab.wait(LIMIT, "root sees the text in the history", || {
        let reply = serde_json::from_str::<serde_json::Value>(&run_command(node, &why).1);
        reply.is_ok_and(|reply| reply["changes"].to_string().contains(secret))
    });
    assert!(run_command_as(node, UNPRIVILEGED, CONTROL_GROUP, &why).1.contains(secret));

    let mut views = vec![run_command_as(node, UNPRIVILEGED, UNPRIVILEGED, &why).1, metrics_file(node)];
    for path in ["/", "/metrics", "/v1/node", "/v1/nodes"] {
        views.push(get(node.host().namespace(), LISTENER, path).1);
    }
    for path in ["/", "/v1/status", "/v1/why", "/v1/wait/web/fault?timeout=0"] {
        views.push(String::from_utf8(local_request(node, path).output().unwrap().stdout).unwrap());
    }
    for view in views {
        assert!(!view.is_empty() && !view.contains(secret), "{view}");
        assert!(!view.contains(ARGUMENT) && !view.contains(VALUE), "{view}");
    }
}

/// Returns what root writes for the textfile collector.
fn metrics_file(node: &Node) -> String {
    let file = node.directory().join("vrrpd.prom");
    run_command(node, &["metrics", "--output", file.to_str().unwrap()]);
    fs::read_to_string(file).unwrap()
}

#[test]
fn check_output_and_url_queries_are_private_until_they_are_published() {
    let (lab, directory) = (Lab::new(2), sandbox::directory());
    let script = executable(directory.path(), "check", &format!("echo {SECRET} >&2; test ! -e $0.fails"));
    let blocks = tracking("web", 51, &format!("script \"{} {ARGUMENT}\"", script.display()))
        + &tracking("api", 52, &format!("probe http://127.0.0.1/up?key={SECRET}"))
        + &instance_with_secrets(directory.path());
    let node = start(&lab, &blocks);
    node.wait_for_log("(web) Entering BACKUP STATE");
    node.wait_for_log(&format!("failing exited with status 3: {SECRET}"));
    assert_private(&lab, &node, "api", SECRET);

    let mut watcher = local_request(&node, "/v1/events?health=1").stdout(Stdio::piped()).spawn().unwrap();
    let events = BufReader::new(watcher.stdout.take().unwrap()).lines().map(Result::unwrap);
    let mut events = events.inspect(|line| assert!(!line.contains(SECRET), "{line}"));
    events.next().expect("the stream starts with the status");
    fs::write(script.with_extension("fails"), "").unwrap();
    events.filter(|line| line.contains("status 1 (output hidden")).nth(1).expect("a change and a problem");
    watcher.kill().and_then(|()| watcher.wait()).unwrap();
    assert_private(&lab, &node, "web", SECRET);
    node.wait_for_log(&format!("output: {SECRET}"));

    // From here on, only the history file has the script's output.
    node.stop(LIMIT);
    node.wait_for_log("endless is still running after child_wait_time");
    node.wait_for_log("(db) notify_stop script ");
    node.assert_logged(ARGUMENT, 0);
    fs::remove_file(script.with_extension("fails")).unwrap();
    node.restart();
    assert_private(&lab, &node, "web", SECRET);

    node.write_configuration(&configuration("publish_script_output", &blocks));
    assert_eq!(run_command(&node, &["reload"]).0, Some(0));
    lab.wait(LIMIT, "the page shows the output", || {
        get(node.host().namespace(), LISTENER, "/").1.contains(&format!("status 1: {SECRET}"))
    });
}

#[test]
fn the_exit_reason_of_an_agent_is_private() {
    let (lab, agents) = (Lab::new(2), Agents::new());
    agents.set_flag(1, "app.fail-start");
    let node = start(&lab, &agents.configuration(1, 150, "nopreempt"));
    assert_private(&lab, &node, "web", "cannot start");
}

/// The `--reason` of a command. It contains the punctuation that surrounds it in the status.
const REASON: &str = "kernel (old). by hand: OPS-77";

#[track_caller]
fn run_ok(node: &Node, arguments: &[&str]) {
    let (status, output) = run_command(node, arguments);
    assert_eq!(status, Some(0), "{output}");
}

/// Waits until the page that another node gets has `private`, and asserts that host 3, which is not in `nodes`, gets
/// `public` and neither an operator's name nor a reason.
#[track_caller]
fn assert_anonymous(lab: &Lab, private: &str, public: &str) {
    lab.wait(LIMIT, private, || get(lab.host(2).namespace(), LISTENER, "/").1.contains(private));

    let views =
        ["/", "/metrics", "/v1/node", "/v1/nodes"].map(|path| get(lab.host(3).namespace(), LISTENER, path).1);
    assert!(views[0].contains(public), "{}", views[0]);
    for view in views {
        assert!(!view.is_empty() && !view.contains("by root") && !view.contains("OPS-77"), "{view}");
    }
}

#[test]
fn only_the_cluster_sees_who_began_a_maintenance_and_why() {
    let lab = Lab::new(3);
    let instance = |name, vrid| tracking(name, vrid, "script /usr/bin/true");
    let blocks =
        instance("web", 51) + &instance("db", 52) + "vrrp_sync_group site {\ngroup {\nweb\ndb\n}\n}\n";
    let node = start(&lab, &format!("global_defs {{\npublish_script_output\n}}\n{blocks}"));
    lab.wait(LIMIT, "the node holds the VIPs", || node.has_address("10.0.0.52/24"));

    run_ok(&node, &["maintenance", "on", "site", "--force", "--reason", REASON]);
    assert_anonymous(&lab, &format!("(by root: {REASON})"), "site is in maintenance");
    assert!(run_command_as(&node, UNPRIVILEGED, UNPRIVILEGED, &["why", "web"]).1.contains(REASON));

    // From here on, only the history file has the reason.
    run_ok(&node, &["maintenance", "off", "site", "--force"]);
    node.stop(LIMIT);
    node.restart();
    lab.wait(LIMIT, "another daemon runs", || node.count_log("Startup complete") == 2);
    assert_anonymous(&lab, &format!("requested by root: {REASON}"), "requested by an operator");
}

#[test]
fn only_the_cluster_sees_who_unmanaged_a_service_or_moved_a_vip() {
    let (lab, agents) = (Lab::new(3), Agents::new());
    let node = start(&lab, &agents.configuration(1, 150, ""));
    lab.wait(LIMIT, "the services run", || agents.runs(1, "app"));
    let peer = lab.host(2).start(Program::Subject, &agents.configuration(2, 100, ""));
    peer.wait_for_log("Entering BACKUP STATE");

    run_ok(&node, &["switchover", "web", "--force"]);
    assert_anonymous(&lab, "after a switchover (by root)", "does not preempt after a switchover");

    run_ok(&node, &["service", "app", "unmanage"]);
    assert_anonymous(&lab, "cannot take over (by root)", "Service app is unmanaged");

    // The cause of the maintenance now lists the unmanaged service.
    run_ok(&node, &["maintenance", "on", "web", "--force"]);
    assert_anonymous(&lab, "is in maintenance (by root)", "is in maintenance. Service app is unmanaged");
}

mod in_guest {
    use super::*;

    #[test]
    fn only_the_cluster_sees_who_drained_a_real_server_and_why() {
        guest::in_uml(|| {
            let lab = Lab::new(3);
            let server = "virtual_server 10.0.0.100 80 {\nlb_algo rr\nlb_kind NAT\nprotocol TCP\n\
                          real_server 10.0.0.7 80 {\n}\n}\n";
            let node = start(&lab, server);
            lab.wait(LIMIT, "the real server is added", || {
                node.host().output("ipvsadm -Sn").contains("-a -t")
            });

            let command = ["server", "10.0.0.100:80", "10.0.0.7:80"];
            run_ok(&node, &[&command[..], &["drain", "--force", "--reason", REASON]].concat());
            assert_anonymous(&lab, &format!("(drain by root (uid 0): {REASON})"), "10.0.0.7:80 is drained");

            run_ok(&node, &[&command[..], &["ready"]].concat());
            assert_anonymous(&lab, &format!("drain by root (uid 0): {REASON}"), "drain by an operator");
        });
    }

    #[test]
    fn the_output_of_a_misc_check_is_private() {
        guest::in_uml(|| {
            let (lab, directory) = (Lab::new(2), sandbox::directory());
            let script =
                executable(directory.path(), "check", &format!("echo {SECRET} >&2; sleep $1; exit 1"));
            let real = |number: u8, seconds: u8| {
                let path = script.display();
                format!(
                    "real_server 10.0.0.{number} 80 {{\nMISC_CHECK {{\nmisc_path \"{path} {seconds} {ARGUMENT}\"\nmisc_timeout 2\n}}\n}}\n"
                )
            };
            let reals = real(7, 0) + &real(8, 60);
            let blocks = format!(
                "virtual_server 10.0.0.100 80 {{\ndelay_loop 1\nlb_algo rr\nlb_kind NAT\nprotocol TCP\n{reals}}}\n"
            );
            let node = start(&lab, &blocks);
            for end in ["exited with status 1", "no exit in 2 s"] {
                assert_private(&lab, &node, "10.0.0.100:80/tcp", &format!("{end}: {SECRET}"));
            }
            node.signal(Signal::SIGUSR1);
            let dump = node.directory().join("keepalived_check.data");
            lab.wait(LIMIT, "the dump is written", || dump.exists());
            let dump = fs::read_to_string(dump).unwrap();
            assert!(dump.contains("Last status") && !dump.contains(SECRET), "{dump}");
        });
    }
}
