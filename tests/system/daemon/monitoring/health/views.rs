//! Reads a node's problems from each of its views: the commands, JSON, the web page, metrics and systemd's status line.

use std::os::unix::net::UnixDatagram;
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;
use vrrpd_proto::health::{Code, Severity};

use crate::daemon::monitoring::metrics::get;
use crate::harness::cli::run_command;
use crate::harness::node::{Host, Node, Program};

/// The metrics listener of every node. It is on the loopback interface, which no fault affects.
pub(super) const LISTENER: &str = "127.0.0.1:9165";
/// Pause between two readings of the views, each of which starts several processes.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A problem that every view must show.
#[derive(Clone, Copy, Debug)]
pub(super) struct Expected<'a> {
    pub(super) code: Code,
    pub(super) severity: Severity,
    pub(super) object: &'a str,
    /// A part of the problem's cause.
    pub(super) cause: &'a str,
}

/// A daemon that reports to a socket in the place of systemd.
pub(super) struct ObservedNode {
    node: Node,
    systemd: UnixDatagram,
    status_line: String,
    _directory: TempDir,
}

impl ObservedNode {
    pub(super) fn start(host: &Host, configuration: &str) -> Self {
        let directory = TempDir::new().unwrap();
        let path = directory.path().join("notify");
        let systemd = UnixDatagram::bind(&path).unwrap();
        systemd.set_nonblocking(true).unwrap();
        let variable = format!("NOTIFY_SOCKET={}", path.display());
        let node = host.start_wrapped(&["env", &variable], Program::Subject, configuration);
        Self { node, systemd, status_line: String::new(), _directory: directory }
    }

    pub(super) fn node(&self) -> &Node {
        &self.node
    }

    /// Waits until all views show `expected`, or no problem if it is `None`. The error quotes a view that does not.
    pub(super) fn wait_for(&mut self, expected: Option<Expected<'_>>, limit: Duration) -> Result<(), String> {
        let deadline = Instant::now() + limit;
        loop {
            let is_last_attempt = Instant::now() > deadline;
            let result = self.compare(expected);
            if result.is_ok() || is_last_attempt {
                return result;
            }
            self.node.host().wait(POLL_INTERVAL, || false);
        }
    }

    fn compare(&mut self, expected: Option<Expected<'_>>) -> Result<(), String> {
        self.read_notifications();
        check_text("systemd", &self.status_line, expected)?;

        let (_, json) = run_command(&self.node, &["status", "--json"]);
        let status: Value = serde_json::from_str(&json).map_err(|_| format!("JSON: {json}"))?;
        require("JSON", &json, json_agrees(&status["health"], expected))?;

        let (exit_status, line) = run_command(&self.node, &["status", "--check"]);
        check_text("status --check", &line, expected)?;
        let verdict = status["health"]["verdict"].as_str().unwrap().to_uppercase();
        let position = ["OK", "WARNING", "CRITICAL"].iter().position(|word| *word == verdict).unwrap();
        require("status --check", &line, line.starts_with(&verdict) && exit_status == Some(position as i32))?;

        for command in ["status", "why"] {
            check_text(command, &run_command(&self.node, &[command]).1, expected)?;
        }
        let namespace = self.node.host().namespace();
        check_text("the page", &get(namespace, LISTENER, "/").1, expected)?;

        let metrics = get(namespace, LISTENER, "/metrics").1;
        let series: Vec<_> = metrics.lines().filter(|line| line.starts_with("vrrpd_problem{")).collect();
        let agrees = expected.map_or(series.is_empty(), |Expected { code, severity, object, .. }| {
            let labels = [("code", code.as_str()), ("severity", severity.as_str()), ("object", object)];
            let labels = labels.map(|(name, value)| format!("{name}=\"{value}\""));
            series.iter().any(|line| labels.iter().all(|label| line.contains(label)))
        });
        require("metrics", &series.join("\n"), agrees)
    }

    fn read_notifications(&mut self) {
        let mut buffer = [0; 4096];
        while let Ok(length) = self.systemd.recv(&mut buffer) {
            let text = String::from_utf8_lossy(&buffer[..length]);
            if let Some(line) = text.lines().find_map(|line| line.strip_prefix("STATUS=")) {
                line.clone_into(&mut self.status_line);
            }
        }
    }
}

fn json_agrees(health: &Value, expected: Option<Expected<'_>>) -> bool {
    let problems = health["problems"].as_array().unwrap();
    let Some(expected) = expected else { return problems.is_empty() && health["verdict"] == "ok" };
    problems.iter().any(|problem| {
        problem["code"] == expected.code.as_str()
            && problem["severity"] == expected.severity.as_str()
            && problem["object"]["name"] == expected.object
            && problem["cause"].as_str().unwrap().contains(expected.cause)
            && problem["since"].is_string()
            && problem["remedy"].is_string()
    })
}

fn check_text(view: &str, text: &str, expected: Option<Expected<'_>>) -> Result<(), String> {
    let agrees = match expected {
        Some(expected) => text.contains(expected.code.as_str()) && text.contains(expected.object),
        None => !text.is_empty() && !Code::ALL.iter().any(|code| names_problem(text, *code)),
    };
    require(view, text, agrees)
}

fn names_problem(text: &str, code: Code) -> bool {
    // The history uses the word `maintenance` too, as the reason for a state change.
    code != Code::Maintenance && text.contains(code.as_str())
}

fn require(view: &str, text: &str, agrees: bool) -> Result<(), String> {
    if agrees { Ok(()) } else { Err(format!("{view}: {text}")) }
}
