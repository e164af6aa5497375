//! `vrrpd service` and the status of services, with a real daemon and agent.

use std::fs;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use serde_json::Value;
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::Node;
use crate::harness::script::executable;

const VIP: &str = "10.0.0.100/24";
const TIMEOUT: Duration = Duration::from_secs(30);
/// Observation time that covers several monitor intervals of a service.
const OBSERVATION: Duration = Duration::from_millis(1500);

/// A resource agent for tests. The file `NAME.fail-ACTION` makes an action fail, with its content as the exit
/// reason.
const AGENT: &str = r#"own=$(dirname "$0")/$OCF_RESOURCE_INSTANCE
case $1 in start | stop) echo "$1 $OCF_RESOURCE_INSTANCE" >>"$(dirname "$0")/calls" ;; esac
if [ -e "$own.fail-$1" ]; then echo "ocf-exit-reason:$(cat "$own.fail-$1")" >&2; exit 1; fi
case $1 in
start) : >"$own.runs" ;;
stop) rm -f "$own.runs" ;;
monitor) [ -e "$own.runs" ] || exit 7 ;;
*) exit 3 ;;
esac
"#;

/// One node that starts the service `fs` before it adds its VIP, and the service `app` afterwards.
struct Site {
    node: Node,
    files: TempDir,
    lab: Lab,
}

impl Site {
    fn start() -> Self {
        let (lab, files) = (Lab::new(1), TempDir::with_prefix("vrrpd-agent-").unwrap());
        let agent = executable(files.path(), "agent", AGENT);
        let service =
            |name| format!("vrrp_service {name} {{\n agent {}\n interval 0.3\n}}\n", agent.display());
        let configuration = format!(
            "vrrp_instance web {{\n interface eth0\n virtual_router_id 51\n version 3\n advert_int 0.5\n nopreempt\n \
             virtual_ipaddress {{\n  {VIP}\n }}\n}}\n{}{}vrrp_takeover web {{\n services {{\n  fs\n  address\n  app\n }}\n}}\n",
            service("fs"),
            service("app"),
        );
        let node = lab.host(1).start_copy(&configuration, &[]);
        let site = Self { node, files, lab };
        site.wait_until_running();
        site
    }

    fn wait_until_running(&self) {
        self.lab.wait(TIMEOUT, "the services run", || {
            self.service("app")["state"] == "running" && self.runs("app") && self.node.has_address(VIP)
        });
    }

    fn runs(&self, service: &str) -> bool {
        self.files.path().join(format!("{service}.runs")).exists()
    }

    /// Returns the service starts and stops that the agent has logged since the previous call.
    fn calls(&self) -> String {
        let path = self.files.path().join("calls");
        let text = fs::read_to_string(&path).unwrap_or_default();
        fs::write(path, "").unwrap();
        text.lines().collect::<Vec<_>>().join(", ")
    }

    /// Runs a vrrpd subcommand that must exit with `status`, and returns its output.
    fn command(&self, line: &str, status: i32) -> String {
        let (found, text) = run_command(&self.node, &line.split(' ').collect::<Vec<_>>());
        assert_eq!(found, Some(status), "{line}: {text}\n{}", self.node.log());
        text
    }

    /// Returns the entry for the service `name` in `vrrpd status --json`, or null while the daemon does not
    /// respond.
    fn service(&self, name: &str) -> Value {
        let status: Value =
            serde_json::from_str(&run_command(&self.node, &["status", "--json"]).1).unwrap_or_default();
        let services = status["instances"][0]["takeover"]["services"].as_array().cloned().unwrap_or_default();
        services.into_iter().find(|service| service["name"] == name).unwrap_or_default()
    }
}

#[test]
fn restart_and_cleanup_report_what_the_agent_did() {
    let site = Site::start();
    site.calls();
    assert_eq!(site.command("service fs restart", 0), "Restarted fs, app\n");
    assert_eq!(site.calls(), "stop app, stop fs, start fs, start app");
    assert_eq!(site.service("fs")["failure_count"], 0);
    site.lab.wait(TIMEOUT, "the user is logged", || {
        site.node.count_log("restart of service fs requested by root") == 1
    });
    assert!(site.command("service apq restart", 2).contains("did you mean \"app\"?"));
    assert!(site.command("service app restrat", 2).contains("did you mean `restart`?"));

    let failure = site.files.path().join("app.fail-start");
    fs::write(&failure, "port 80 is in use").unwrap();
    let report: Value = serde_json::from_str(&site.command("service app restart --json", 1)).unwrap();
    assert!(
        report["done"] == false && report["message"].to_string().contains("port 80 is in use"),
        "{report}"
    );
    for line in ["status", "why web", "metrics"] {
        assert!(site.command(line, 0).contains("port 80 is in use"), "{line}");
    }
    let (status, line) = run_command(&site.node, &["status", "--check"]);
    assert!(matches!(status, Some(1 | 2)) && line.contains("service_failed app"), "{line}");

    fs::remove_file(failure).unwrap();
    site.wait_until_running();
    assert!(site.command("status --check", 1).contains("service_failed app"));
    site.command("service app cleanup", 0);
    // No waiting here: a command must invalidate the cached status.
    site.command("status --check", 0);
    let app = site.service("app");
    assert!(app["failure_count"] == 0 && app["last_failure"].is_null(), "{app}");
}

#[test]
fn an_unmanaged_service_stays_so_across_a_reload_an_upgrade_and_crashes() {
    let site = Site::start();
    site.command("service app unmanage --for 1h", 0);
    assert!(site.command("status --check", 1).contains("service_unmanaged app"));
    let unmanaged = site.service("app")["unmanaged"].clone();
    assert!(unmanaged["by"] == "root" && unmanaged["until"].is_string(), "{unmanaged}");
    fs::remove_file(site.files.path().join("app.runs")).unwrap();
    site.calls();

    let is_unchanged = |event: &str| {
        site.lab.wait(TIMEOUT, event, || site.service("app")["unmanaged"] == unmanaged);
        site.lab.assert_holds(OBSERVATION, event, || !site.runs("app"));
        assert_eq!(site.service("app")["failure_count"], 0, "{event}");
    };
    for line in ["reload", "upgrade"] {
        site.command(line, 0);
        is_unchanged(line);
    }
    let worker = site.node.worker().unwrap();
    kill(worker, Signal::SIGKILL).unwrap();
    site.lab.wait(TIMEOUT, "a new worker runs", || site.node.worker().is_some_and(|new| new != worker));
    is_unchanged("worker crash");
    assert_eq!(site.calls(), "");
    site.node.kill();
    site.node.restart();
    is_unchanged("daemon crash");

    site.command("service app manage", 0);
    site.wait_until_running();
    site.command("status --check", 0);
    assert!(!site.node.directory().join("vrrp.pid.d/maintenance").exists());

    site.command("service app unmanage --for 1s", 0);
    fs::remove_file(site.files.path().join("app.runs")).unwrap();
    site.lab.wait(TIMEOUT, "the command expires", || site.runs("app"));
    assert!(site.service("app")["unmanaged"].is_null());
}
