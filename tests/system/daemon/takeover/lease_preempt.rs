//! Preemption with a lease from a real etcd: a returning higher-priority node gets the VIP through an orderly
//! handover.

use std::fs;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::daemon::takeover::services::{Agents, TAKEN};
use crate::harness::cli::run_command;
use crate::harness::cluster::{Cluster, LIMIT, configuration, lease};
use crate::harness::script::executable;

#[test]
fn a_returning_higher_priority_node_regains_the_vip() {
    let cluster = Cluster::of(|_, priority| {
        configuration(priority, "release").replace("state BACKUP\n nopreempt", "state MASTER")
    });
    let [first, second] = &cluster.nodes;
    first.signal(Signal::SIGTERM);
    cluster.wait_for_holder(1, Instant::now());
    let started_at = Instant::now();
    first.restart();
    let none = cluster.wait_for_holder(0, started_at).outage;
    assert!(none < Duration::from_secs(1), "{none:?}");
    let request = "10.0.0.1 requests the lease with the higher priority 150; handing over";
    second.assert_logged(request, 1);
    // Node 2 does not yield twice within a minute, and `why` on node 1 names the node that it waits for.
    first.signal(Signal::SIGTERM);
    cluster.wait_for_holder(1, Instant::now());
    first.restart();
    cluster.lab.wait(LIMIT, "node 1 requests the lease again", || {
        first.count_log("10.0.0.2 holds the lease; requesting that it steps down") == 2
    });
    cluster.lab.assert_holds(Duration::from_secs(3), "node 2 keeps the VIP", || {
        cluster.vip_holders() == [false, true]
    });
    let output = run_command(first, &["why", "web"]).1;
    for text in [
        "waiting for the etcd lease",
        "10.0.0.2 holds the lease and has been requested to release it",
        "10.0.0.2 is MASTER with priority 100",
    ] {
        assert!(output.contains(text), "{output}");
    }
}

/// A busy machine can make etcd elect another leader, which would prolong the outage.
mod exclusive {
    use super::*;

    #[test]
    fn services_stop_before_they_start_on_the_preempting_node() {
        let (agents, directory) = (Agents::new(), TempDir::with_prefix("vrrpd-hook-").unwrap());
        let received = directory.path().join("tokens");
        let notify =
            executable(directory.path(), "hook", &format!("echo $VRRPD_TOKEN >> {}", received.display()));
        let cluster = Cluster::of(|number, priority| {
            let text =
                agents.configuration(number, priority, &format!("notify_master {} root", notify.display()));
            text.replace(" fail_limit", &(lease("release") + " fail_limit"))
        });
        let [first, second] = &cluster.nodes;
        let wait = |what, condition: &dyn Fn() -> bool| {
            cluster.lab.wait(LIMIT, what, || {
                for service in ["fs", "app"] {
                    assert!(!(agents.runs(1, service) && agents.runs(2, service)), "{service} runs on both");
                }
                condition()
            })
        };
        wait("node 1 serves", &|| agents.is_active(first, 1));
        let token = |number| {
            wait("it has a token", &|| agents.token(number, "app").is_some());
            agents.token(number, "fs").unwrap()
        };
        let mut tokens = vec![token(1)];
        first.signal(Signal::SIGTERM);
        wait("node 2 serves", &|| agents.is_active(second, 2));
        tokens.push(token(2));
        wait("its hook has run", &|| {
            fs::read_to_string(&received).is_ok_and(|text| text.contains(&format!("{}\n", tokens[1])))
        });
        agents.calls(2);
        let started_at = Instant::now();
        first.restart();
        wait("node 1 serves again", &|| agents.is_active(first, 1));
        assert_eq!(agents.calls(2), "stop app with, stop fs without");
        assert!(agents.calls(1).ends_with(TAKEN));
        tokens.push(token(1));
        assert!(tokens.is_sorted_by(|earlier, later| earlier < later), "{tokens:?}");
        let none = cluster.wait_for_holder(0, started_at).outage;
        assert!(none < Duration::from_secs(2), "{none:?}");
    }
}
