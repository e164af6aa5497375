//! When nodes are polled, and what a node shows for a peer that is stopped, cut off or broken.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use serde_json::Value;

use super::site::{LIMIT, Site, VIP};
use crate::daemon::commands::control_process::control_processes;
use crate::daemon::monitoring::metrics::get;
use crate::harness::cli::{self, read_socket, run_command};
use crate::harness::downloads;
use crate::harness::namespace::Namespace;
use crate::harness::node::{Node, Program};

const OK: &str = "HTTP/1.1 200 OK\r\n\r\n";

/// Starts a mock node on the bridge that answers each request with `reply`. Returns the number of requests so far.
fn mock(site: &Site, port: u16, reply: impl Fn(&mut TcpStream) + Send + Sync + 'static) -> Arc<AtomicUsize> {
    let listener = site.lab.bridge.inside(|| TcpListener::bind(("10.0.0.254", port)).unwrap());
    let (requests, reply) = (Arc::new(AtomicUsize::new(0)), Arc::new(reply));
    let counted = requests.clone();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            counted.fetch_add(1, Ordering::Relaxed);
            let reply = reply.clone();
            thread::spawn(move || stream.read(&mut [0; 1024]).map(|_| reply(&mut stream)));
        }
    });
    requests
}

fn fixed(text: String) -> impl Fn(&mut TcpStream) {
    move |stream| drop(stream.write_all(text.as_bytes()))
}

/// Returns `configuration` with another list of nodes.
fn with_nodes(configuration: &str, nodes: &str) -> String {
    configuration.replace("@vrrpd nodes", &format!("@vrrpd nodes {nodes} #"))
}

fn reload(node: &Node, configuration: &str) {
    node.write_configuration(configuration);
    let (status, output) = run_command(node, &["reload"]);
    assert_eq!(status, Some(0), "{output}");
}

/// Waits until the output of `vrrpd nodes` has a line with both texts.
fn wait_for_line(site: &Site, node: &Node, subject: &str, text: &str) {
    let mut output = String::new();
    let found = site.lab.notifier.wait(LIMIT, || {
        output = run_command(node, &["nodes"]).1;
        output.lines().any(|line| line.contains(subject) && line.contains(text))
    });
    assert!(found.is_some(), "no line with `{subject}` and `{text}`:\n{output}");
}

#[test]
fn only_a_listed_node_can_ask_to_be_polled() {
    const REQUESTS: usize = 10;

    let site = Site::new(2);
    let polls = mock(&site, 1, |_| {});
    let configuration = site.configuration(1, "", "").replace("metrics 10.1.0.1", "metrics 10.0.0.1");
    let _node = site.start(1, &with_nodes(&configuration, "10.0.0.1:9165 10.0.0.254:1"));
    let count_polls = |from: &Namespace, path: &str| {
        let before = polls.load(Ordering::Relaxed);
        for _ in 0..REQUESTS {
            let (head, _) = get(from, "10.0.0.1:9165", path);
            assert!(head.contains("200 OK"), "{head}");
        }
        polls.load(Ordering::Relaxed) - before
    };

    // A periodic poll may happen at any time, and a poll that is late for one request also serves the next.
    assert!(count_polls(site.lab.host(2).namespace(), "/v1/node?changed=1") <= 2);
    assert!(count_polls(&site.lab.bridge, "/v1/node") <= 2);
    assert!(count_polls(&site.lab.bridge, "/v1/node?changed=1") >= REQUESTS / 2);
}

#[test]
fn nodes_are_polled_only_while_the_line_is_configured() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::new(1);
    let [first, second] = [1, 2].map(|port| mock(&site, port, |_| {}));
    let polls = |requests: &AtomicUsize| requests.load(Ordering::Relaxed);
    // Without listeners, no client can be the reason for a control process.
    let base = site.configuration(1, "@vrrpd control off", "").replace("@vrrpd metrics", "#");
    let without = base.replace("@vrrpd nodes", "#");
    let node = site.lab.host(1).start(Program::Subject, &without);
    site.lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    assert_eq!(control_processes(&node), []);

    let reload = |configuration: &str| {
        let reloads = node.count_log("Reload complete");
        node.write_configuration(configuration);
        node.signal(Signal::SIGHUP);
        site.lab.wait(LIMIT, "the reload is complete", || node.count_log("Reload complete") > reloads);
    };
    reload(&with_nodes(&base, "10.0.0.1:9165 10.0.0.254:1"));
    site.lab.wait(LIMIT, "the first node is polled", || polls(&first) > 0);
    reload(&with_nodes(&base, "10.0.0.1:9165 10.0.0.254:2"));
    site.lab.wait(LIMIT, "the second node is polled", || polls(&second) > 0);
    let before = polls(&first);
    site.lab.wait(LIMIT, "the second node is polled again", || polls(&second) > 1);
    assert_eq!(polls(&first), before);

    reload(&without);
    site.lab.wait(LIMIT, "the control process has exited", || {
        control_processes(&node).into_iter().all(|pid| kill(pid, None).is_err())
    });
}

#[test]
fn a_backup_that_stops_fails_or_is_cut_off_is_shown_without_a_request() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::new(3);
    let [master, second, third] =
        [1, 2, 3].map(|number| site.start(number, &site.configuration(number, "", "")));
    // A request over TCP starts no poll.
    let wait_for = |texts: &[&str]| {
        site.lab.wait(LIMIT, &format!("{texts:?}"), || {
            let body = get(master.host().namespace(), "10.1.0.1:9165", "/v1/nodes").1;
            texts.iter().all(|text| body.contains(text))
        });
    };
    site.set_check(2, false);
    third.host().unplug_second();
    wait_for(&["no standby", "haproxy", "\"unknown\""]);
    third.host().plug_second();
    assert_eq!(run_command(&third, &["maintenance", "on", "web", "--force"]).0, Some(0));
    second.stop(LIMIT);
    wait_for(&["in maintenance", "connection refused"]);
    assert_eq!(master.host().count_removals(VIP), 0);
}

#[test]
fn a_request_polls_the_other_nodes_while_an_earlier_poll_waits_for_a_silent_one() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::new(1);
    let silent = mock(&site, 1, |stream| drop(stream.read_to_end(&mut Vec::new())));
    let prompt = mock(&site, 2, |_| {});
    let node =
        site.start(1, &with_nodes(&site.configuration(1, "", ""), "10.1.0.1:9165 10.0.0.254:1 10.0.0.254:2"));
    let socket = read_socket(&node);
    let request = || assert!(cli::get(&socket, "/v1/nodes").unwrap().contains("timed out"));
    site.lab.wait(LIMIT, "the prompt node is polled more often than the silent one", || {
        thread::scope(|scope| {
            scope.spawn(request);
            request();
        });
        // A poll of both may just have begun.
        prompt.load(Ordering::Relaxed) > silent.load(Ordering::Relaxed) + 1
    });
}

#[test]
fn a_broken_reply_is_explained_and_changes_no_state() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::new(1);
    let configuration = site.configuration(1, "", "");
    let node = site.start(1, &configuration);
    let mut report: Value =
        serde_json::from_str(&get(node.host().namespace(), "10.1.0.1:9165", "/v1/node").1).unwrap();
    report["node"] = format!("evil\u{1b}[2J\n{}", "x".repeat(100_000)).into();
    report["instances"] = Value::Array(Vec::new());

    mock(&site, 1, |stream| {
        fixed(OK.to_owned())(stream);
        while stream.write_all(b" ").is_ok() {
            thread::sleep(Duration::from_millis(200));
        }
    });
    mock(&site, 2, |stream| while stream.write_all(format!("{OK}{:65535}", "").as_bytes()).is_ok() {});
    mock(&site, 3, fixed(format!("{OK}{{\"node\":")));
    mock(&site, 4, fixed(format!("{OK}<html>")));
    mock(&site, 5, fixed("SSH-2.0-OpenSSH\r\n".to_owned()));
    mock(&site, 6, fixed("HTTP/1.1 404 Not Found\r\n\r\n".to_owned()));
    mock(&site, 7, fixed(format!("{OK}{{\"instances\":[{}0]}}", "0,".repeat(1_500_000))));
    mock(&site, 8, fixed(format!("{OK}{report}")));
    let peers: String = (1..=9).map(|port| format!(" 10.0.0.254:{port}")).collect();
    reload(&node, &with_nodes(&configuration, &format!("10.1.0.1:9165{peers}")));
    for (port, reason) in [
        (1, "timed out"),
        (2, "larger than 4 MiB"),
        (3, "garbled"),
        (4, "not vrrpd"),
        (5, "not vrrpd"),
        (6, "not vrrpd"),
        (7, "too many values"),
        (9, "connection refused"),
    ] {
        site.lab.wait(LIMIT, reason, || {
            let body = get(node.host().namespace(), "10.1.0.1:9165", "/v1/nodes").1;
            let all: Value = serde_json::from_str(&body).unwrap();
            all["nodes"][port].to_string().contains(reason)
        });
    }
    wait_for_line(&site, &node, "evil\\x1b[2J\\x0axxx", "10.0.0.254");
    let output = run_command(&node, &["nodes"]).1;
    assert!(!output.contains('\u{1b}') && output.len() < 20_000, "{output}");
    assert_eq!((node.count_log("Entering MASTER"), node.host().count_removals(VIP)), (1, 0));
    assert_eq!(control_processes(&node).len(), 1);
}

#[test]
fn a_node_with_several_addresses_is_one_node() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::new(2);
    let nodes = [1, 2].map(|number| {
        let listener = format!("metrics 10.1.0.{number}:9165");
        let text = site.configuration(number, "", "").replace(&listener, "metrics 0.0.0.0:9165");
        site.start(number, &with_nodes(&text, "10.1.0.1:9165 10.1.0.2:9165 10.0.0.1:9165 10.0.0.2:9165"))
    });
    for node in &nodes {
        site.lab.wait(LIMIT, "the cluster is healthy", || run_command(node, &["nodes"]).0 == Some(0));
        let output = run_command(node, &["nodes"]).1;
        assert_eq!(
            ["\nlb1 ", "\nlb2 ", "this node"].map(|text| output.matches(text).count()),
            [1; 3],
            "{output}"
        );
    }
    nodes[1].host().unplug_second();
    site.lab.wait(LIMIT, "the other address is enough", || run_command(&nodes[0], &["nodes"]).0 == Some(0));
}

#[test]
fn a_node_without_a_nodes_line_can_be_polled() {
    if Program::is_keepalived_under_test() {
        return;
    }
    let site = Site::new(2);
    let master = site.start(1, &site.configuration(1, "", ""));
    let _backup = site.start(2, &site.configuration(2, "", "").replace("@vrrpd nodes", "#"));
    wait_for_line(&site, &master, "lb2", "BACKUP");
}

mod last_release {
    use super::*;

    #[test]
    fn the_last_release_and_this_build_poll_each_other() {
        let site = Site::new(2);
        let master = site.start(1, &site.configuration(1, "", ""));
        let binary = downloads::last_release();
        let backup = site.lab.host(2).start_copy_of(&binary, &site.configuration(2, "", ""), &[]);
        wait_for_line(&site, &master, "lb2", "BACKUP");
        wait_for_line(&site, &backup, "lb1", "MASTER");
    }
}
