//! A VIP that a node may hold only with a lease from a three-member etcd. The `guarantees` module measures
//! the outage that each failure causes.

use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use vrrpd_test_support::sandbox;

use crate::harness::cli::run_command;
use crate::harness::cluster::{ADDRESS, Cluster, ETCD_NODES, configuration};
use crate::harness::node::Node;
use crate::harness::script::executable;
use crate::harness::strace::Strace;

const LIMIT: Duration = Duration::from_secs(30);

#[test]
fn a_hung_etcd_client_is_replaced_before_the_vip_expires() {
    let cluster = Cluster::new();
    let client = || {
        let log = cluster.nodes[0].log();
        let (_, pid) = log.rsplit_once("Starting store child process, pid=").unwrap();
        Pid::from_raw(pid.lines().next().unwrap().trim().parse().unwrap())
    };
    let (started_at, hanging) = (Instant::now(), client());
    kill(hanging, Signal::SIGSTOP).unwrap();
    cluster.assert_holder_stays(Duration::from_secs(8), 0);
    assert_ne!(client(), hanging);
    let times = cluster.prober.since(started_at);
    assert!(times.is_unnoticeable(), "{times:?}");
}

#[test]
fn a_switchover_succeeds_while_the_first_etcd_endpoint_is_down() {
    let cluster = Cluster::new();
    cluster.lab.host(ETCD_NODES[0]).unplug();
    // Allow time for the master to switch endpoints and for the remaining members to elect a leader.
    cluster.assert_holder_stays(Duration::from_secs(4), 0);
    let started_at = Instant::now();
    let (status, output) = run_command(&cluster.nodes[0], &["switchover", "web"]);
    assert_eq!(status, Some(0), "{output}");
    let times = cluster.wait_for_holder(1, started_at);
    assert!(times.split_brain.is_zero() && times.outage < Duration::from_millis(1_500), "{times:?}");
}

#[test]
fn a_hung_first_etcd_member_does_not_delay_a_switchover() {
    // With this TTL, each new client process would wait 2.5 s for the hung member.
    let long_lease =
        |_, priority| configuration(priority, "release").replace("on_store_loss", "ttl 30\n on_store_loss");
    let cluster = Cluster::of(long_lease);
    cluster.etcd.signal([0], Signal::SIGSTOP);
    // Allow time for an election in etcd, and for the backup's next probe to find another member.
    cluster.assert_holder_stays(Duration::from_secs(14), 0);
    let started_at = Instant::now();
    let (status, output) = run_command(&cluster.nodes[0], &["switchover", "web"]);
    assert_eq!(status, Some(0), "{output}");
    let times = cluster.wait_for_holder(1, started_at);
    assert!(times.split_brain.is_zero() && times.outage < Duration::from_millis(1_800), "{times:?}");
}

#[test]
fn doctor_mentions_pre_vote_only_for_etcd_3_4() {
    let cluster = Cluster::new();
    let is_3_4 = cluster.lab.host(1).output("etcd --version").contains("etcd Version: 3.4.");
    let node = &cluster.nodes[1];
    let arguments = format!("-r {}/vrrp.pid doctor --for 2s", node.directory().display());
    let output = node.host().output(&format!("{} {arguments}", env!("CARGO_BIN_EXE_vrrpd")));
    assert_eq!(output.contains("--pre-vote"), is_3_4, "{output}");
    assert!(output.contains("0 errors, 0 warnings"), "{output}");
}

#[test]
fn a_backup_with_wrong_etcd_endpoints_reports_it_before_a_failover() {
    let right = configuration(100, "release");
    let wrong = right.replace(":2379", ":2378");
    let cluster = Cluster::of(
        |number, priority| if number == 1 { configuration(priority, "release") } else { wrong.clone() },
    );
    let node = &cluster.nodes[1];
    let reported = || node.count_log("this node would be unable to acquire the lease");
    cluster.lab.wait(LIMIT, "the problem is logged", || reported() > 0);
    let command = |text: &[&str]| run_command(node, text);
    assert!(command(&["why", "web"]).1.contains("etcd_unavailable"));
    let (status, output) = command(&["status", "--check"]);
    assert!(
        status == Some(1) && output.contains("etcd_unavailable") && output.contains("10.0.0."),
        "{output}"
    );
    reload_in_maintenance(node, &right);
    cluster.lab.wait(LIMIT, "etcd answers", || node.count_log("etcd is available again") > 0);
    cluster.lab.wait(LIMIT, "all is well", || command(&["status", "--check"]).0 == Some(0));
    assert_eq!(reported(), 1);
    cluster.assert_holder_stays(Duration::from_secs(1), 0);
}

/// Rebuilds etcd once both nodes have used it, and waits until both report the changed cluster ID.
fn with_rebuilt_etcd(on_loss: &str) -> Cluster {
    let mut cluster = Cluster::of(|_, priority| configuration(priority, on_loss).replace("nopreempt", ""));
    let saved = cluster.nodes[1].directory().join("vrrp.pid.takeovers");
    cluster.lab.wait(LIMIT, "node 2 has saved the cluster ID", || {
        std::fs::read_to_string(&saved).is_ok_and(|text| text.contains("10.0.0.3:2379"))
    });
    cluster.etcd.rebuild(&cluster.lab);
    for node in &cluster.nodes {
        cluster.lab.wait(LIMIT, "the node reports the changed cluster ID", || rejects_etcd(node));
    }
    cluster
}

fn rejects_etcd(node: &Node) -> bool {
    run_command(node, &["status"]).1.contains("different etcd cluster")
}

fn reload(cluster: &Cluster, node: usize) {
    let node = &cluster.nodes[node];
    let (status, output) = run_command(node, &["reload"]);
    assert_eq!(status, Some(0), "{output}");
    cluster.lab.wait(LIMIT, "the node accepts the rebuilt etcd", || !rejects_etcd(node));
}

#[test]
fn every_node_rejects_a_rebuilt_etcd_until_it_is_reloaded() {
    let cluster = with_rebuilt_etcd("release");
    let has_no_holder = || cluster.vip_holders() == [false, false];
    cluster.lab.wait(LIMIT, "node 1 releases the VIP", has_no_holder);
    kill(cluster.nodes[1].worker().unwrap(), Signal::SIGKILL).unwrap();
    cluster.lab.assert_holds(Duration::from_secs(8), "a new VRRP process also rejects it", has_no_holder);
    cluster.lab.wait(LIMIT, "node 2 still reports it", || rejects_etcd(&cluster.nodes[1]));

    let started_at = Instant::now();
    reload(&cluster, 1);
    cluster.wait_for_holder(1, started_at);
    // Node 1 has the higher priority, but must not write a preemption request to a cluster that it rejects.
    cluster.assert_holder_stays(Duration::from_secs(10), 1);
    reload(&cluster, 0);
    assert!(cluster.wait_for_holder(0, started_at).split_brain.is_zero());
}

#[test]
fn a_master_that_keeps_the_vip_moves_to_a_rebuilt_etcd_without_an_outage() {
    let cluster = with_rebuilt_etcd("keep");
    for node in [0, 1] {
        reload(&cluster, node);
    }
    let is_healthy = |node| run_command(node, &["status", "--check"]).0 == Some(0);
    cluster.lab.wait(LIMIT, "no problem remains", || cluster.nodes.iter().all(is_healthy));
    assert_eq!(cluster.vip_holders(), [true, false]);
    assert_eq!(cluster.nodes[0].host().count_removals(ADDRESS), 0);
    assert_eq!(cluster.nodes[1].count_log("Entering MASTER STATE"), 0);
}

fn reload_in_maintenance(node: &Node, configuration: &str) {
    node.write_configuration(configuration);
    for line in ["maintenance on web", "reload", "maintenance off web"] {
        let (status, output) = run_command(node, &Vec::from_iter(line.split(' ')));
        assert_eq!(status, Some(0), "{line}: {output}");
    }
}

#[test]
fn a_reload_that_adds_a_lease_keeps_the_worker() {
    let cluster = Cluster::new();
    let node = &cluster.nodes[0];
    let (with, worker) = (configuration(150, "release"), node.worker());
    let (without, _) = with.split_once("vrrp_takeover").unwrap();
    for text in [without, &with] {
        reload_in_maintenance(node, text);
        cluster.lab.wait(LIMIT, "one node is active", || cluster.vip_holders() != [false, false]);
    }
    assert_eq!(node.worker(), worker);
}

/// A resource agent that records its node in a shared directory, which stands in for a shared disk. The
/// atomic `mkdir` detects a second start.
const SERVICE: &str = r#"
cd "$OCF_RESKEY_shared" || exit 1
node=$OCF_RESKEY_node
case $1 in
meta-data) echo '<resource-agent name="lab"><parameters><parameter name="shared"/><parameter name="node"/></parameters></resource-agent>' ;;
start) [ -e "runs/$node" ] || { mkdir runs 2>/dev/null || echo "$node" >>twice; : >"runs/$node"; } ;;
stop) [ ! -e "runs/$node" ] || { rm "runs/$node" && rmdir runs 2>/dev/null; } ; : ;;
monitor) [ -e "runs/$node" ] || exit 7 ;;
esac
"#;

#[test]
fn a_service_runs_on_one_node_whichever_cable_is_cut() {
    let shared = sandbox::directory();
    let agent = executable(shared.path(), "agent", SERVICE);
    let cluster = Cluster::of(|number, priority| {
        let (agent, shared) = (agent.display(), shared.path().display());
        let service = format!(
            "vrrp_service work {{\n agent {agent}\n params {{\n  shared {shared}\n  node {number}\n }}\n}}\n"
        );
        let services = "vrrp_takeover web {\n services {\n  work\n  address\n }\n";
        service + &configuration(priority, "release").replace("vrrp_takeover web {\n", services)
    });
    let runs = || [1, 2].map(|number| shared.path().join(format!("runs/{number}")).exists());
    let has_one_master = || {
        let runs = runs();
        runs[0] != runs[1] && runs == cluster.vip_holders()
    };
    let started_at = Instant::now();
    for hosts in [&[1][..], &[1, 2], &ETCD_NODES] {
        let cables = |to: &str| {
            hosts.iter().for_each(|host| cluster.lab.bridge.ip(&format!("link set port{host} {to}")))
        };
        cables("nomaster");
        // Long enough for lease expiry and an election.
        cluster.lab.assert_holds(Duration::from_secs(12), "no service runs on both", || runs() != [true; 2]);
        cables("master br0");
        cluster.lab.wait(LIMIT, "one node is active", has_one_master);
        cluster.lab.assert_holds(Duration::from_secs(3), "one node is active", has_one_master);
    }
    assert_eq!(
        std::fs::read_to_string(shared.path().join("twice")).unwrap_or_default(),
        "",
        "the service ran on both nodes"
    );
    assert!(cluster.prober.since(started_at).split_brain.is_zero());
}

/// Tests that run alone, because a real-time process in them occupies a CPU and the RTNL lock.
mod exclusive {
    use super::*;

    /// A killed daemon keeps its etcd lease if it restarts at once. The restart may have only one second, because a
    /// master resumes only within two advert intervals of its last advert.
    #[test]
    fn a_killed_daemon_that_restarts_immediately_keeps_its_lease() {
        let cluster = Cluster::new();
        let started_at = Instant::now();
        cluster.nodes[0].kill();
        cluster.nodes[0].restart();
        cluster.assert_holder_stays(Duration::from_secs(8), 0);
        let times = cluster.prober.since(started_at);
        assert!(times.is_unnoticeable(), "{times:?}");
    }

    #[test]
    fn the_lease_is_not_released_while_a_removed_vip_reappears() {
        let cluster = Cluster::new();
        let node = &cluster.nodes[0];
        // The VRRP process pauses after each netlink request, so that the VIP is back before it verifies the removal.
        let strace = Strace::delay(node, "sendto", "delay_exit=100ms", &cluster.lab.notifier);
        let start = || {
            let mut add = Command::new("sh");
            add.arg("-c").arg(format!("yes address add {ADDRESS} dev eth0 | ip -force -batch -"));
            add.process_group(0).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
        };
        let mut adder = node.host().namespace().inside(start).unwrap();
        cluster.lab.wait(LIMIT, "strace delays the requests", || strace.has_delayed());
        let started_at = Instant::now();
        node.signal(Signal::SIGTERM);
        strace.wait();
        killpg(Pid::from_raw(adder.id().cast_signed()), Signal::SIGKILL).unwrap();
        adder.wait().unwrap();
        node.wait_for_log("a VIP could not be removed");
        cluster.lab.wait(LIMIT, "node 2 holds the VIP", || cluster.vip_holders()[1]);
        assert!(started_at.elapsed() > Duration::from_secs(4), "{:?}", started_at.elapsed());
    }
}
