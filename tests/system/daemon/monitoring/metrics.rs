//! The HTTP listener: metrics as scraped by a real Prometheus, the example dashboard and alerts, and the HTML
//! status page.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;

use super::prometheus::Prometheus;
use crate::harness::known_differences::fails_in_keepalived;
use crate::harness::lab::Lab;
use crate::harness::namespace::Namespace;
use crate::harness::node::Program;

const LIMIT: Duration = Duration::from_secs(20);

fn configuration(number: u8, more: &str) -> String {
    format!(
        "global_defs {{\nscript_user root\n@vrrpd metrics 10.0.0.{number}:9165\n{more}}}\n\
         vrrp_script well {{\nscript /bin/true\ninterval 1\n}}\n\
         vrrp_instance web {{\ninterface eth0\nvirtual_router_id 51\npriority {}\ntrack_script {{\nwell\n}}\n\
         virtual_ipaddress {{\n10.0.0.100/24\n}}\n}}\n",
        150 - 10 * number
    )
}

/// Sends a raw HTTP request and returns the head and the body of the response.
fn send_request(from: &Namespace, to: &str, request: &str) -> (String, String) {
    let answer = from.inside(|| {
        let mut stream = TcpStream::connect(to).unwrap();
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer
    });
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head.to_owned(), body.to_owned())
}

pub(crate) fn get(from: &Namespace, to: &str, path: &str) -> (String, String) {
    send_request(from, to, &format!("GET {path} HTTP/1.1\r\nHost: {to}\r\n\r\n"))
}

/// Returns every PromQL expression of the Grafana dashboard, with its variables set to match all nodes.
fn expressions() -> Vec<String> {
    let text = include_str!("../../../../examples/monitoring/grafana-dashboard.json");
    let dashboard: serde_json::Value = serde_json::from_str(text).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let targets = panels.flat_map(|panel| panel["targets"].as_array().unwrap());
    let all = targets.chain(dashboard["annotations"]["list"].as_array().unwrap());
    let filled = |expression: &str| {
        let filled = [("$job", ".*"), ("$address", ".*"), ("$__rate_interval", "1m")];
        filled.iter().fold(expression.to_owned(), |text, (variable, value)| text.replace(variable, value))
    };
    all.map(|target| filled(target["expr"].as_str().unwrap())).collect()
}

#[test]
fn prometheus_scrapes_two_nodes_and_answers_the_dashboard_queries() {
    fails_in_keepalived("prometheus_scrapes_two_nodes_and_answers_the_dashboard_queries", || {
        let lab = Lab::new(2);
        let nodes = [1, 2]
            .map(|number: u8| lab.host(number.into()).start(Program::Subject, &configuration(number, "")));
        lab.wait(LIMIT, "node 1 holds the VIP", || nodes[0].has_address("10.0.0.100/24"));
        let prometheus = Prometheus::start(&lab, &["10.0.0.1:9165", "10.0.0.2:9165"]);
        let served =
            "sum by (address) (vrrpd_address_held) == 1 and sum by (address) (vrrpd_address_ready) == 2";
        lab.wait(LIMIT, "both are read", || {
            prometheus.query(served).is_some_and(|output| output.contains("10.0.0.100"))
        });
        nodes[0].signal(Signal::SIGTERM);
        lab.wait(LIMIT, "Prometheus sees the failover", || {
            prometheus.query("vrrpd_transitions_total{to=\"master\",reason=\"release\"} == 1").is_some()
        });
        lab.wait(LIMIT, "the alert waits for its minute", || {
            prometheus.query("ALERTS{alertname=\"VrrpDaemonAway\",alertstate=\"pending\"}").is_some()
        });
        for expression in expressions() {
            // No packet was rejected, and there are no problems, virtual servers, BFD sessions, services or polled nodes.
            let silent = [
                "rejected_by_reason",
                "_problem",
                "virtual_server",
                "real_server",
                "_bfd_",
                "_service_",
                "_node_",
                "_standbys",
            ];
            let is_silent = silent.iter().any(|part| expression.contains(part));
            assert_eq!(prometheus.query(&expression).is_none(), is_silent, "{expression}");
        }
    });
}

#[test]
fn the_network_may_read_metrics_and_nothing_else() {
    fails_in_keepalived("the_network_may_read_metrics_and_nothing_else", || {
        let lab = Lab::new(1);
        let text = configuration(1, "@vrrpd metrics 10.0.0.77:9165 [::1]:9165\n@vrrpd metrics_names vrrpd\n");
        let node = lab.host(1).start(Program::Subject, &text);
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        let (here, own) = (&*lab.bridge, lab.host(1));
        let (head, body) = get(here, "10.0.0.1:9165", "/metrics");
        assert!(head.starts_with("HTTP/1.1 200 ") && head.contains("text/plain; version=0.0.4"), "{head}");
        assert!(body.contains("vrrpd_address_served{address=\"10.0.0.100\",name=\"web\"} 1\n"), "{body}");
        assert!(!body.contains("keepalived_"));
        assert!(get(own.namespace(), "[::1]:9165", "/metrics?names=mehdy").1.contains("\nkeepalived_up 1\n"));
        let length =
            |head: &str| head.lines().find(|line| line.starts_with("Content-Length")).map(str::to_owned);
        let (head, body) = send_request(here, "10.0.0.1:9165", "HEAD /metrics HTTP/1.1\r\n\r\n");
        assert!(body.is_empty() && length(&head).is_some_and(|line| line != "Content-Length: 0"), "{head}");
        for path in ["/v1/status", "/v1/why/web", "/v1/events", "/v1/wait/web/fault", "/other"] {
            assert!(get(here, "10.0.0.1:9165", path).0.starts_with("HTTP/1.1 404 "), "{path}");
        }
        for (request, status) in [
            ("POST /metrics HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}", "405"),
            ("GET /metrics?names=other HTTP/1.1\r\n\r\n", "400"),
            ("GET http://10.0.0.1:9165/metrics HTTP/1.1\r\n\r\n", "200"),
            ("nonsense\r\n\r\n", "400"),
        ] {
            let (head, _) = send_request(here, "10.0.0.1:9165", request);
            assert!(head.starts_with(&format!("HTTP/1.1 {status} ")), "{request}: {head}");
            assert_eq!(head.contains("\r\nAllow: GET, HEAD\r\n"), status == "405", "{head}");
        }
        own.ip("address add 10.0.0.77/24 dev eth0");
        assert!(
            get(here, "10.0.0.77:9165", "/metrics").0.starts_with("HTTP/1.1 200 "),
            "an address that came later"
        );
        let found = get(here, "10.0.0.1:9165", "/metrics").1;
        let mut check =
            Command::new("promtool").args(["check", "metrics"]).stdin(Stdio::piped()).spawn().unwrap();
        check.stdin.take().unwrap().write_all(found.as_bytes()).unwrap();
        assert!(check.wait().unwrap().success(), "{found}");
        node.write_configuration(&configuration(1, "").replace("9165", "9166"));
        node.signal(Signal::SIGHUP);
        lab.wait(LIMIT, "the new port answers", || {
            node.count_log("Reload complete") == 1
                && get(here, "10.0.0.1:9166", "/metrics").0.contains(" 200 ")
        });
        assert!(here.inside(|| TcpStream::connect("10.0.0.1:9165")).is_err(), "the old port is closed");
    });
}

#[test]
fn names_are_escaped_on_the_status_page() {
    fails_in_keepalived("names_are_escaped_on_the_status_page", || {
        let lab = Lab::new(1);
        let text = configuration(1, "router_id <b>node</b>\n");
        let text = text.replace("vrrp_instance web", "vrrp_instance <script>alert(1)</script>");
        let node = lab.host(1).start(Program::Subject, &text.replace("well", "</ul><img/src=x>"));
        lab.wait(LIMIT, "the node holds the VIP", || node.has_address("10.0.0.100/24"));
        let (head, page) = get(&lab.bridge, "10.0.0.1:9165", "/");
        assert!(head.starts_with("HTTP/1.1 200 ") && head.contains("text/html; charset=utf-8"), "{head}");
        assert!(head.contains("Content-Security-Policy: default-src 'none'; "), "{head}");
        for shown in [
            "&lt;script&gt;alert(1)&lt;/script&gt;",
            "&lt;b&gt;node&lt;/b&gt;",
            "&lt;/ul&gt;&lt;img/src=x&gt;",
        ] {
            assert!(page.contains(shown), "{shown} in {page}");
        }
        assert_eq!(page.matches("<script>").count(), 1, "our own");
        assert!(!page.contains("<b>node") && !page.contains("<img"), "{page}");
        let metrics = get(&lab.bridge, "10.0.0.1:9165", "/metrics").1;
        assert!(metrics.contains("name=\"<script>alert(1)</script>\""), "{metrics}");
    });
}

#[test]
fn the_example_alert_rules_pass_their_tests() {
    let tests = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/monitoring/prometheus-rules-tests.yml");
    assert!(Command::new("promtool").args(["test", "rules", tests]).status().unwrap().success());
}
