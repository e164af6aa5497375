//! `client_probe`: when it runs, which node reports its failure, and which alerts it raises.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use super::site::{LIMIT, Site, VIP};
use crate::daemon::monitoring::metrics::get;
use crate::harness::cli::run_command;
use crate::harness::downloads;
use crate::harness::node::{Node, Program};

const PROBE: &str = "@vrrpd client_probe http://10.0.0.100/health?token=hunter2";
const HEALTHY: &str = "HTTP/1.0 200 OK\r\n\r\n";
const UNHEALTHY: &str = "HTTP/1.0 503 Unavailable\r\n\r\n";

/// A web server on port 80 of a node. It runs until the test ends.
struct Server {
    response: Arc<Mutex<Vec<u8>>>,
}

impl Server {
    fn start(site: &Site, number: usize) -> Self {
        let listener = site.lab.host(number).namespace().inside(|| TcpListener::bind("0.0.0.0:80")).unwrap();
        let response = Arc::new(Mutex::new(Vec::from(HEALTHY)));
        let shared = Arc::clone(&response);
        thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let response = shared.lock().unwrap().clone();
                let _may_be_closed = stream.read(&mut [0; 1024]).and_then(|_| stream.write_all(&response));
            }
        });
        Self { response }
    }

    fn respond_with(&self, response: impl Into<Vec<u8>>) {
        *self.response.lock().unwrap() = response.into();
    }
}

#[track_caller]
fn wait_for_status(site: &Site, node: &Node, text: &str) {
    let mut output = String::new();
    let found = site.lab.host(1).wait(LIMIT, || {
        output = run_command(node, &["status"]).1;
        output.contains(text)
    });
    assert!(found.is_some(), "no `{text}` in:\n{output}");
}

fn check(node: &Node) -> Option<i32> {
    run_command(node, &["status", "--check"]).0
}

#[test]
fn without_nodes_the_observer_alerts_once_even_in_maintenance_and_across_an_upgrade() {
    let site = Site::new(2);
    let server = Server::start(&site, 1);
    let _master = site.start(1, &site.unpolled_configuration(1, "", PROBE));
    let configuration = site.unpolled_configuration(2, &site.alert_script(2), PROBE);
    let backup = site.lab.host(2).start_copy(&configuration, &[]);
    wait_for_status(&site, &backup, "web is served by 10.0.0.1 (verified by lb2)");
    assert_eq!(run_command(&backup, &["maintenance", "on", "web"]).0, Some(0));

    server.respond_with(UNHEALTHY);
    wait_for_status(&site, &backup, "the client probe from lb2 fails: http://10.0.0.100/health returned 503");
    let begin = "ALERT web BACKUP 140 CONFLICT BEGIN client_probe_failed\n";
    site.wait_for_alert_calls(2, begin);
    assert_eq!(run_command(&backup, &["reload"]).0, Some(0));
    assert_eq!(check(&backup), Some(2));

    assert_eq!(run_command(&backup, &["upgrade"]).0, Some(0));
    // After a change of master, this would take more than 30 s.
    site.lab.wait(Duration::from_secs(25), "the outage is reported again", || check(&backup) == Some(2));
    site.lab.assert_holds(Duration::from_secs(6), "the alert stays raised", || site.alert_calls(2) == begin);
    server.respond_with(HEALTHY);
    site.wait_for_alert_calls(2, &format!("{begin}{}", begin.replace("BEGIN", "END")));
    assert!(!backup.log().contains("hunter2") && !backup.has_address(VIP));
}

#[test]
fn an_observer_in_fault_reports_the_outage() {
    let site = Site::new(2);
    let server = Server::start(&site, 1);
    let [master, backup] = [1, 2].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
    wait_for_status(&site, &backup, "web is served by lb1 (verified by lb2)");
    site.set_check(2, false);
    wait_for_status(&site, &backup, "FAULT");

    server.respond_with(UNHEALTHY);
    for node in [&backup, &master] {
        wait_for_status(&site, node, "the client probe from lb2 fails");
    }
    assert_eq!(check(&master), Some(2));
}

#[test]
fn a_failure_on_one_of_two_observers_is_a_warning_about_that_observer() {
    let site = Site::new(3);
    let _server = Server::start(&site, 1);
    let [master, second, third] =
        [1, 2, 3].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
    site.set_check(3, false);
    wait_for_status(&site, &third, "FAULT");
    wait_for_status(&site, &second, "web is served by lb1 (verified by lb2)");

    site.lab.host(2).output(
        "nft add table inet block ; add chain inet block out { type filter hook output priority 0 ; } ; \
         add rule inet block out tcp dport 80 drop",
    );
    wait_for_status(&site, &second, "answers the client probe from lb3, but not that from lb2");
    wait_for_status(&site, &master, "web is served by lb1 (verified by lb3)");
    assert_eq!([check(&master), check(&second)], [Some(0), Some(1)]);
}

#[test]
fn the_probe_pauses_while_its_result_would_not_be_that_of_a_client() {
    let site = Site::new(2);
    let _servers = [1, 2].map(|number| Server::start(&site, number));
    let [master, backup] = [1, 2].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
    wait_for_status(&site, &master, "this node holds the VIP");

    let host = site.lab.host(2);
    for (fault, reason, repair) in [
        ("address add 10.0.0.100/32 dev lo", "would answer itself", "address delete 10.0.0.100/32 dev lo"),
        (
            "route add unreachable 10.0.0.100",
            "has no route to 10.0.0.100",
            "route delete unreachable 10.0.0.100",
        ),
        ("link set eth0 down", "no adverts arrive", "link set eth0 up"),
    ] {
        wait_for_status(&site, &backup, "web is served by lb1 (verified by lb2)");
        host.ip(fault);
        wait_for_status(&site, &backup, reason);
        assert!(!run_command(&backup, &["status"]).1.contains("served"), "{fault}");
        host.ip(repair);
    }
    wait_for_status(&site, &backup, "web is served by lb1 (verified by lb2)");
}

#[test]
fn a_hostile_reply_is_bounded_and_escaped_and_the_query_stays_private() {
    let site = Site::new(2);
    let server = Server::start(&site, 1);
    let [master, _backup] = [1, 2].map(|number| site.start(number, &site.configuration(number, "", PROBE)));
    assert_eq!(run_command(&master, &["wait", "web", "verified"]).0, Some(0));
    server.respond_with("<script>\x1b[2J".repeat(100_000));
    wait_for_status(&site, &master, "client_probe_failed");
    assert_eq!(run_command(&master, &["wait", "web", "verified", "--timeout", "1"]).0, Some(1));

    for number in [1, 2] {
        for path in ["/", "/metrics", "/v1/node", "/v1/nodes"] {
            let body = get(site.lab.host(number).namespace(), &format!("10.1.0.{number}:9165"), path).1;
            assert!(body.contains("client_probe") || (number, path) == (1, "/v1/node"), "{path}: {body}");
            assert!(!body.contains("hunter2") && !body.contains('\x1b'), "{path}: {body}");
            assert!(body.len() < 50_000, "{path}");
            assert!(path != "/" || body.contains("not HTTP: <code>&lt;script&gt;"), "{body}");
        }
    }
}

#[test]
fn an_invalid_probe_is_ignored_at_a_start_and_rejects_a_reload() {
    let site = Site::new(1);
    let node =
        site.lab.host(1).start(Program::Subject, &site.unpolled_configuration(1, "", "client_probe tcp web"));
    site.wait_for_election(1, &node);
    wait_for_status(&site, &node, "invalid `client_probe`");

    node.write_configuration(&site.unpolled_configuration(1, "", "client_probe ftp://10.0.0.100/"));
    assert_ne!(run_command(&node, &["reload"]).0, Some(0));
    node.write_configuration(&site.unpolled_configuration(1, "", PROBE));
    assert_eq!(run_command(&node, &["reload"]).0, Some(0));
    wait_for_status(&site, &node, "this node holds the VIP");
    assert_eq!(check(&node), Some(0));
}

mod last_release {
    use super::*;

    #[test]
    fn a_master_on_the_last_release_is_probed_and_accepts_the_report() {
        let site = Site::new(2);
        let server = Server::start(&site, 1);
        let binary = downloads::released(downloads::LAST_RELEASE);
        let master = site.lab.host(1).start_copy_of(&binary, &site.configuration(1, "", ""), &[]);
        let backup = site.start(2, &site.configuration(2, "", PROBE));
        wait_for_status(&site, &backup, "web is served by lb1 (verified by lb2)");
        server.respond_with(UNHEALTHY);
        wait_for_status(&site, &backup, "client_probe_failed");
        wait_for_status(&site, &master, "client_probe_failed");
    }
}
