//! Debian's resource agents, and the environment that such agents expect.

use std::fs;
use std::time::Duration;

use tempfile::TempDir;

use crate::checks::executable;
use crate::lab::Lab;
use crate::node::{Node, Program};

const VIP: &str = "10.0.0.100/24";
/// An election and a few agent calls on a busy machine.
const LIMIT: Duration = Duration::from_secs(40);

/// A `vrrp_service` block.
fn service(name: &str, agent: &str, params: &[&str]) -> String {
    format!(
        "vrrp_service {name} {{\n agent {agent}\n interval 1\n params {{\n{}\n }}\n}}\n",
        params.join("\n")
    )
}

/// A configuration whose `services` blocks start before the VIP, in the order of `names`.
fn configuration(priority: u8, services: &str, names: &str) -> String {
    format!(
        "vrrp_instance web {{\n interface eth0\n state BACKUP\n nopreempt\n virtual_router_id 51\n version 3\n \
         advert_int 0.5\n priority {priority}\n virtual_ipaddress {{\n  {VIP}\n }}\n}}\n{services}\
         vrrp_takeover web {{\n services {{\n  {names} address\n }}\n}}\n"
    )
}

/// Starts vrrpd with its own mounts, an empty `/run` and these additional environment variables.
pub(crate) fn start_isolated(lab: &Lab, number: usize, variables: &[&str], configuration: &str) -> Node {
    let script = r#"mount -t tmpfs -o mode=755 run /run && exec env "$@""#;
    let launcher = [&["unshare", "--mount", "sh", "-c", script, "sh"], variables].concat();
    lab.place(number).start_by(&launcher, Program::Subject, configuration)
}

#[test]
fn an_agent_runs_in_the_environment_that_pacemaker_provides() {
    let (lab, directory) = (Lab::new(1), TempDir::with_prefix("vrrpd-agent-").unwrap());
    let report = directory.path().join("report");
    let script = format!(
        r#"case $1 in
start) echo $(umask) $(pwd) $(stat -c %a /run/resource-agents) ${{NOTIFY_SOCKET-unset}} $OCF_CHECK_LEVEL $PATH >{0} ;;
monitor) [ -e {0} ] || exit 7 ;;
esac"#,
        report.display()
    );
    let agent = executable(directory.path(), "agent", &script);
    let trace = directory.path().join("trace");
    let services = service("own", agent.to_str().unwrap(), &["OCF_CHECK_LEVEL 10"])
        + &service(
            "dummy",
            "ocf:heartbeat:Dummy",
            &["trace_ra 1", &format!("trace_file {}", trace.display())],
        );
    let socket = format!("NOTIFY_SOCKET={}/notify", directory.path().display());
    let variables = ["PATH=/usr/bin", &socket];
    let node = start_isolated(&lab, 1, &variables, &configuration(150, &services, "own dummy"));
    lab.wait(LIMIT, "the node holds the VIP", || node.has(VIP));
    assert_eq!(
        fs::read_to_string(report).unwrap(),
        "0022 / 1755 unset 10 /usr/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin:/bin\n"
    );
    assert!(fs::read_to_string(trace).unwrap().contains("dummy_start"));
}
