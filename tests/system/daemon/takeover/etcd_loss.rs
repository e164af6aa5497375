//! `on_store_loss keep` and `vrrp`: VIPs that stay or fail over while a real etcd is unavailable.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;

use crate::harness::cluster::Cluster;

const LIMIT: Duration = Duration::from_secs(30);

#[test]
fn with_keep_a_master_keeps_the_vip_without_etcd_and_no_backup_takes_over() {
    let cluster = Cluster::with("keep");
    let started_at = Instant::now();
    cluster.etcd.signal(0..3, Signal::SIGSTOP);
    cluster.lab.assert_holds(Duration::from_secs(12), "node 1 keeps the VIP", || {
        cluster.vip_holders() == [true, false]
    });
    let output = crate::harness::cli::run_command(&cluster.nodes[0], &["why", "web"]).1;
    assert!(
        output.contains("holding the VIP without the etcd lease") && output.contains("etcd is unavailable"),
        "{output}"
    );
    cluster.etcd.signal(0..3, Signal::SIGCONT);
    cluster.lab.assert_holds(Duration::from_secs(8), "node 1 keeps the VIP", || {
        cluster.vip_holders() == [true, false]
    });
    let times = cluster.prober.since(started_at);
    assert!(times.is_unnoticeable(), "{times:?}");

    // The worker renews the address lifetimes, so they expire when it is stopped.
    cluster.etcd.signal(0..3, Signal::SIGSTOP);
    cluster.lab.assert_holds(Duration::from_secs(8), "node 1 keeps the VIP", || {
        cluster.vip_holders() == [true, false]
    });
    cluster.signal_all(Signal::SIGSTOP);
    let gone = cluster.lab.wait(LIMIT, "the kernel removes the VIP", || {
        !cluster.nodes[0].has_address(crate::harness::cluster::ADDRESS)
    });
    // The lifetime is 8 s, and the kernel takes up to a second longer.
    assert!(gone < Duration::from_millis(9_500), "{gone:?}");
    cluster.lab.assert_holds(Duration::from_secs(8), "no node is active", || {
        cluster.vip_holders() == [false, false]
    });
    cluster.etcd.signal(0..3, Signal::SIGCONT);
    cluster.lab.wait(LIMIT, "node 2 holds the VIP", || cluster.vip_holders() == [false, true]);
}

#[test]
fn with_vrrp_a_backup_takes_over_without_etcd_and_stays_when_etcd_returns() {
    let cluster = Cluster::with("vrrp");
    cluster.etcd.signal(0..3, Signal::SIGSTOP);
    cluster.lab.assert_holds(Duration::from_secs(8), "node 1 keeps the VIP", || {
        cluster.vip_holders() == [true, false]
    });
    cluster.nodes[0].kill();
    cluster.nodes[0].host().ip("address flush dev eth0");
    let took = cluster.lab.wait(LIMIT, "node 2 holds the VIP", || cluster.vip_holders() == [false, true]);
    eprintln!("node 2 serves after {took:?}");
    assert!(took < Duration::from_secs(9), "{took:?}");
    let started_at = Instant::now();
    cluster.etcd.signal(0..3, Signal::SIGCONT);
    cluster.lab.assert_holds(Duration::from_secs(15), "node 2 keeps the VIP", || {
        cluster.vip_holders() == [false, true]
    });
    let times = cluster.prober.since(started_at);
    assert!(times.is_unnoticeable(), "{times:?}");
    cluster.nodes[1].wait_for_log("acquired the lease");
}
