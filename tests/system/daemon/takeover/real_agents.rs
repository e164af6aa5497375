//! Debian's resource agents, and the environment that such agents expect.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use nix::unistd::{User, chown};
use tempfile::TempDir;

use crate::harness::cli::run_command;
use crate::harness::lab::Lab;
use crate::harness::node::{Node, Program};
use crate::harness::script::executable;

const VIP: &str = "10.0.0.100/24";
/// Time limit for an election and a few resource agent calls on a busy machine.
const LIMIT: Duration = Duration::from_secs(40);

/// Returns a `vrrp_service` block.
fn service(name: &str, agent: &str, params: &[&str]) -> String {
    format!(
        "vrrp_service {name} {{\n agent {agent}\n interval 1\n params {{\n{}\n }}\n}}\n",
        params.join("\n")
    )
}

/// Returns a configuration with the `vrrp_service` blocks in `services`. They start before the VIP is added,
/// in the order of `names`.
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
    lab.host(number).start_wrapped(&launcher, Program::Subject, configuration)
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
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    assert_eq!(
        fs::read_to_string(report).unwrap(),
        "0022 / 1755 unset 10 /usr/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin:/bin\n"
    );
    assert!(fs::read_to_string(trace).unwrap().contains("dummy_start"));
}

/// Whether `directory` is a mount point in the node's mount namespace.
fn is_mounted(node: &Node, directory: &Path) -> bool {
    let mounts = fs::read_to_string(format!("/proc/{}/mounts", node.supervisor())).unwrap();
    mounts.contains(&format!(" {} ", directory.display()))
}

/// Checks that a file system and a route move with the VIP. The `Route` agent's `stop` fails while its device is
/// missing, so vrrpd must probe that service instead of stopping it unconditionally.
#[test]
fn a_file_system_and_a_route_on_a_new_device_move_with_the_vip() {
    let (lab, directory) = (Lab::new(2), TempDir::with_prefix("vrrpd-agent-").unwrap());
    let device = executable(
        directory.path(),
        "device",
        "case $1 in
start) ip link add tunnel0 up type veth peer name tunnel1 && ip link set tunnel1 up ;;
stop) ip link del tunnel0 || true ;;
monitor) ip link show tunnel0 || exit 7 ;;
esac",
    );
    let mount_point = directory.path().join("data");
    fs::create_dir(&mount_point).unwrap();
    let services = [
        service(
            "fs",
            "ocf:heartbeat:Filesystem",
            &["device tmpfs", "fstype tmpfs", &format!("directory {}", mount_point.display())],
        ),
        service("device", device.to_str().unwrap(), &[]),
        service("route", "ocf:heartbeat:Route", &["destination 192.0.2.0/24", "device tunnel0"]),
    ]
    .concat();
    let start = |number, priority| {
        start_isolated(&lab, number, &[], &configuration(priority, &services, "fs device route"))
    };
    let active = |node: &Node| {
        [is_mounted(node, &mount_point), node.host().ip_output("route").contains("192.0.2.0/24")]
    };

    let first = start(1, 150);
    lab.wait(LIMIT, "node 1 holds the VIP", || first.has_address(VIP));
    assert_eq!(active(&first), [true; 2]);
    let second = start(2, 100);
    lab.wait(LIMIT, "node 2 is BACKUP", || second.count_log("Entering BACKUP STATE") > 0);

    first.host().ip("route del 192.0.2.0/24");
    lab.wait(LIMIT, "the route is restored", || active(&first) == [true; 2] && first.has_address(VIP));
    assert_eq!(active(&second), [false; 2]);

    let (status, output) = run_command(&first, &["switchover", "web"]);
    assert_eq!(status, Some(0), "{output}");
    lab.wait(LIMIT, "node 2 holds the VIP", || second.has_address(VIP));
    assert_eq!([active(&first), active(&second)], [[false; 2], [true; 2]]);
    assert_eq!(second.count_log("route: stop"), 0, "a service that never ran is not stopped");
}

#[test]
fn postgresql_runs_as_a_plain_service() {
    let (lab, directory) = (Lab::new(1), TempDir::with_prefix("vrrpd-pgsql-").unwrap());
    let user = User::from_name("postgres").unwrap().expect("the package postgresql is needed");
    chown(directory.path(), Some(user.uid), Some(user.gid)).unwrap();
    let versions = fs::read_dir("/usr/lib/postgresql").unwrap();
    let programs = versions.map(|entry| entry.unwrap().path().join("bin")).max().unwrap();
    let data = directory.path().join("data");
    let mut initdb = Command::new(programs.join("initdb"));
    initdb.args(["--no-sync", "--auth=trust"]).arg(&data).current_dir("/");
    let output = initdb.uid(user.uid.as_raw()).gid(user.gid.as_raw()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let params = [
        format!("pgctl {}/pg_ctl", programs.display()),
        format!("pgdata {}", data.display()),
        "socketdir /run/postgresql".to_owned(),
    ];
    let services = service("db", "ocf:heartbeat:pgsql", &params.each_ref().map(String::as_str));

    let node = start_isolated(&lab, 1, &[], &configuration(150, &services, "db"));
    lab.wait(LIMIT, "the node holds the VIP", || node.has_address(VIP));
    assert_eq!(node.host().output("psql -h 127.0.0.1 -U postgres -Atc select(6*7)"), "42\n");
    assert!(node.stop(LIMIT).success());
    assert!(!data.join("postmaster.pid").exists());
}

#[test]
fn an_init_script_is_monitored_through_its_status_action() {
    let (lab, directory) = (Lab::new(1), TempDir::with_prefix("vrrpd-agent-").unwrap());
    let script = executable(
        directory.path(),
        "app",
        r#"case $1 in
start) touch "$0.running" ;;
stop) rm -f "$0.running" ;;
status) echo >>"$0.checks"; [ -e "$0.running" ] || exit 3 ;;
*) exit 2 ;;
esac"#,
    );
    let configuration = configuration(150, &service("app", script.to_str().unwrap(), &[]), "app");
    let (status, output) = lab.host(1).run(Program::Subject, &configuration, &["-t"]);
    assert!(status == Some(0) && output.contains("LSB init script"), "{status:?}: {output}");

    let node = start_isolated(&lab, 1, &[], &configuration);
    let checks = || fs::read(script.with_extension("checks")).map_or(0, |lines| lines.len());
    lab.wait(LIMIT, "the service is probed and monitored", || node.has_address(VIP) && checks() >= 3);
    assert_eq!(node.count_log("service app: stop"), 0);
    let running = script.with_extension("running");
    fs::remove_file(&running).unwrap();
    lab.wait(LIMIT, "the service is restarted", || running.exists() && node.has_address(VIP));
}
