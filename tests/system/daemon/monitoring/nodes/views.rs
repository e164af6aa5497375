//! `vrrpd nodes`, `/v1/nodes`, and the nodes on the status page and in the metrics.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use super::site::{LIMIT, Site, VIP};
use crate::daemon::monitoring::metrics::get;
use crate::harness::cli::run_command;
use crate::harness::node::Node;

/// Waits until the text that `view` returns has all of `parts`, and returns that text.
#[track_caller]
fn wait_for(node: &Node, view: impl Fn() -> String, parts: &[&str]) -> String {
    let mut text = String::new();
    let is_met = node.host().wait(LIMIT, || {
        text = view();
        parts.iter().all(|part| text.contains(part))
    });
    assert!(is_met.is_some(), "expected {parts:?} in\n{text}");
    text
}

/// Waits until `vrrpd nodes` exits with `status` and prints all of `parts`, and returns its output.
#[track_caller]
fn wait_for_output(node: &Node, status: i32, parts: &[&str]) -> String {
    let view = || {
        let (status, text) = run_command(node, &["nodes"]);
        format!("{text}exit status {status:?}")
    };
    let status = format!("exit status Some({status})");
    wait_for(node, view, &[parts, &[status.as_str()]].concat())
}

/// Requests `path` from the metrics listener of `node`, which has the number `number`.
fn fetch(node: &Node, number: usize, path: &str) -> String {
    get(node.host().namespace(), &format!("10.1.0.{number}:9165"), path).1
}

fn start_pair(site: &Site) -> [Node; 2] {
    [1, 2].map(|number| site.start(number, &site.configuration(number, "", "")))
}

#[test]
fn every_view_shows_a_healthy_pair_and_then_a_stopped_backup() {
    let site = Site::new(2);
    let [first, second] = start_pair(&site);
    let rows = [
        "NODE  ADDRESS   VERSION  LAST SEEN  web\nlb1   10.1.0.1 ",
        "this node  MASTER 150\nlb2   10.1.0.2 ",
        "BACKUP 140\nexit",
    ];
    wait_for_output(&first, 0, &rows);
    let fields = [
        r#""verdict":"ok""#,
        r#""instances":[{"name":"web","state":"backup","priority":140,"maintenance":false}]"#,
        r#""instances":[{"name":"web","standbys":1}],"findings":[]"#,
    ];
    wait_for(&first, || run_command(&first, &["nodes", "--json"]).1, &fields);
    wait_for(&first, || fetch(&first, 1, "/v1/nodes"), &fields);
    wait_for(&first, || fetch(&first, 1, "/"), &[r#"<a href="http://10.1.0.2:9165/">lb2</a>"#]);
    let wait_for_metrics = |value: u8| {
        let reachable = format!("vrrpd_node_reachable{{node=\"10.1.0.2:9165\"}} {value}\n");
        let standbys = format!("vrrpd_instance_standbys{{name=\"web\"}} {value}\n");
        let series = [
            reachable.as_str(),
            standbys.as_str(),
            "vrrpd_node_last_seen_timestamp_seconds{node=\"10.1.0.2:9165\"} ",
        ];
        wait_for(&first, || fetch(&first, 1, "/metrics"), &series);
    };
    wait_for_metrics(1);

    second.stop(LIMIT);
    let no_standby = "web has no standby: lb2 is unknown";
    wait_for_output(&first, 1, &[" ago ", "unknown\n", no_standby, "lb2 is unknown since 2"]);
    wait_for_metrics(0);
    wait_for(&first, || fetch(&first, 1, "/"), &[no_standby]);
    assert_eq!(run_command(&second, &["nodes"]).0, Some(3), "the daemon is not running");
}

#[test]
fn the_exit_status_and_the_findings_follow_the_cluster() {
    let site = Site::new(2);
    let [first, second] = start_pair(&site);
    assert_eq!(run_command(&second, &["maintenance", "on", "web"]).0, Some(0));
    wait_for_output(&first, 1, &["(maintenance)\n", "lb2 is in maintenance"]);
    assert_eq!(run_command(&second, &["maintenance", "off", "web"]).0, Some(0));

    site.set_check(2, false);
    wait_for_output(&first, 1, &["FAULT\n", "web has no standby: lb2 is in FAULT (check haproxy)\n"]);
    site.set_check(1, false);
    wait_for_output(&first, 2, &["web is on no node"]);
    site.lab
        .wait(LIMIT, "--json has the same status", || run_command(&first, &["nodes", "--json"]).0 == Some(2));
    site.set_check(1, true);
    site.set_check(2, true);
    wait_for_output(&first, 0, &["MASTER 150", "BACKUP 140"]);

    second.write_configuration(&site.configuration(2, "", "").replace(VIP, &format!("{VIP}\n10.0.0.77/24")));
    assert_eq!(run_command(&second, &["reload"]).0, Some(0));
    wait_for_output(&second, 1, &["web differs: ", "10.0.0.77"]);

    second.write_configuration(&site.configuration(2, "", "").replace("router_id 51", "router_id 52"));
    assert_eq!(run_command(&second, &["reload", "--force"]).0, Some(0));
    wait_for_output(&first, 2, &["web (lb2)\n", "MASTER 150  -\n", "split brain"]);
}

#[test]
fn a_node_that_cannot_take_over_reports_whether_another_is_master() {
    let site = Site::new(2);
    // Many sites give every node the same list of peers.
    let peers = "unicast_peer {\n10.0.0.1\n10.0.0.2\n}";
    let without_nodes = |number| site.configuration(number, "", peers).replace("@vrrpd nodes", "# nodes");
    let [first, second] = [1, 2].map(|number| site.start(number, &without_nodes(number)));
    let status = |node: &Node, parts: &[&str]| wait_for(node, || run_command(node, &["status"]).1, parts);
    site.set_check(1, false);
    status(&first, &["lb1: CRITICAL", "web is held by 10.0.0.2"]);
    assert_eq!(run_command(&first, &["wait", "web", "held"]).0, Some(0));
    assert_eq!(run_command(&first, &["maintenance", "on", "web"]).0, Some(0));
    site.set_check(1, true);
    status(&first, &["lb1: WARNING", "BACKUP"]);
    status(&second, &["lb2: OK"]);
    second.assert_logged("with our IP address", 0);
    second.stop(LIMIT);
    status(&first, &["lb1: CRITICAL", "web is on no node", "Run `vrrpd maintenance off web` on lb1"]);
    assert!(run_command(&first, &["status", "--check"]).1.starts_with("CRITICAL - no_master web: "));
    assert_eq!(run_command(&first, &["maintenance", "off", "web"]).0, Some(0));
    status(&first, &["lb1: OK", "web is held by lb1"]);
    assert!(first.has_address(VIP));
}

#[test]
fn a_backup_that_moves_to_unicast_in_maintenance_reports_no_outage() {
    let site = Site::new(2);
    let without_nodes =
        |number, lines| site.configuration(number, "", lines).replace("@vrrpd nodes", "# nodes");
    let [_first, second] = [1, 2].map(|number| site.start(number, &without_nodes(number, "")));
    assert_eq!(run_command(&second, &["maintenance", "on", "web"]).0, Some(0));
    second.write_configuration(
        &without_nodes(2, "advert_int 0.1\nunicast_peer {\n10.0.0.1\n}").replace("advert_int 1\n", ""),
    );
    assert_eq!(run_command(&second, &["reload"]).0, Some(0));
    site.lab.assert_holds(Duration::from_secs(2), "the maintenance is only a warning", || {
        run_command(&second, &["status", "--check"]).0 == Some(1)
    });
}

#[test]
fn text_from_a_peer_is_bounded_and_escaped_in_every_view() {
    let site = Site::new(2);
    let [first, second] = start_pair(&site);
    let hostile = format!("\"><img>\x1b[2J\n{}", "x".repeat(10_000));
    let report = wait_for(&second, || fetch(&second, 2, "/v1/node"), &["\"web\""]);
    let report = report.replace("\"web\"", &json!(hostile).to_string());
    let mut report: Value = serde_json::from_str(&report).unwrap();
    report["node"] = json!(hostile);
    report["version"] = json!(hostile);
    report["instances"][0]["state"] = json!(hostile);
    second.stop(LIMIT);
    let listener = site.lab.host(2).namespace().inside(|| TcpListener::bind("10.1.0.2:9165")).unwrap();
    let body = report.to_string();
    let reply = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            drop(stream.read(&mut [0; 4096]).and_then(|_| stream.write_all(reply.as_bytes())));
        }
    });
    let text = wait_for_output(&first, 1, &["\"><img>\\x1b[2J\\x0axxx"]);
    let json = wait_for(&first, || run_command(&first, &["nodes", "--json"]).1, &["<img>"]);
    let page = wait_for(&first, || fetch(&first, 1, "/"), &["&quot;&gt;&lt;img&gt;"]);
    let metrics = wait_for(&first, || fetch(&first, 1, "/metrics"), &["vrrpd_instance_standbys"]);
    for view in [&text, &json, &page, &metrics] {
        assert!(!view.contains('\x1b') && !view.contains(&"x".repeat(300)), "{view}");
    }
    assert!(!page.contains("<img"), "{page}");
    assert!(!metrics.contains("img"), "{metrics}");
}

#[test]
fn a_daemon_without_a_nodes_line_explains_why_it_shows_no_nodes() {
    let site = Site::new(1);
    let node = site.start(1, &site.configuration(1, "", "").replace("@vrrpd nodes", "# nodes"));
    wait_for_output(&node, 3, &["no `nodes` line"]);
    assert!(!fetch(&node, 1, "/metrics").contains("vrrpd_node_"));
    assert!(!fetch(&node, 1, "/").contains("<h2>Nodes"));
}
