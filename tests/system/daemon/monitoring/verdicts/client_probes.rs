//! Faults that cut off a client although the master's own checks pass. With `client_probe`, both nodes and a real
//! Prometheus must report each of them.

use std::path::Path;
use std::time::{Duration, Instant};

use super::episodes::Action;
use super::layout::Choice::{self, *};
use super::layout::Layout;
use super::run::{NEW_MASTER_DEADLINE, VERDICT_DEADLINE};
use super::site::Site;
use crate::daemon::monitoring::prometheus::Prometheus;
use crate::harness::cli::run_command;

/// Time limit for anything that is certain to happen. The alert rules wait for a minute.
const LIMIT: Duration = Duration::from_secs(100);
/// Pause between two readings, each of which starts a process.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

fn layout(choices: &[Choice]) -> Layout {
    Layout::new(&[&[TwoNodes, Ungrouped, Polled, Probed], choices].concat())
}

/// Boots both nodes, and returns when lb1 holds the VIPs.
fn boot(layout: &Layout) -> Site<'_> {
    let mut site = Site::new(layout, Path::new(env!("CARGO_BIN_EXE_vrrpd")));
    site.lab().bridge.ip("address add 10.1.0.254/24 dev br1");
    for node in layout.nodes() {
        site.apply(Action::Boot, node);
    }
    wait(&site, LIMIT, "lb1 holds the VIPs", || site.observer().vips().iter().all(|vip| vip.holders == [1]));
    site
}

#[track_caller]
fn wait(site: &Site<'_>, limit: Duration, what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + limit;
    loop {
        let is_last_attempt = Instant::now() > deadline;
        if condition() {
            return;
        }
        assert!(
            !is_last_attempt,
            "not within {limit:?}: {what}\n{}",
            run_command(site.daemon(2), &["status"]).1
        );
        site.lab().host(1).wait(POLL_INTERVAL, || false);
    }
}

fn wait_until_served(site: &Site<'_>) {
    for node in [1, 2] {
        wait(site, LIMIT, "the VIPs are verified", || {
            let status = run_command(site.daemon(node), &["status"]).1;
            status.contains("OK, no problems")
                && status.matches("is served by lb1 (verified by lb2)").count() == 2
        });
    }
    assert!(site.observer().vips().iter().all(|vip| vip.is_answered));
}

/// Asserts that both nodes report `error` within `deadline`, that Prometheus pages, and that the VIPs stay on lb1.
fn assert_outage_is_reported(layout: &Layout, site: &Site<'_>, deadline: Duration, error: &str) {
    let vip = layout.address(51).to_string();
    let parts = ["client_probe_failed web51: web51 is held by lb1", "from lb2", &vip, error];
    let is_reported = |node| {
        let (status, line) = run_command(site.daemon(node), &["status", "--check"]);
        status == Some(2) && parts.iter().all(|part| line.contains(part))
    };
    wait(site, deadline, "both nodes are CRITICAL", || is_reported(2) && is_reported(1));

    let prometheus = Prometheus::start(site.lab(), &["10.1.0.1:9165", "10.1.0.2:9165"]);
    let firing = "ALERTS{alertname='VrrpMasterFailing',alertstate='firing',severity='critical',name='web51'}";
    wait(site, LIMIT, "Prometheus raises a critical alert", || prometheus.query(firing).is_some());
    assert!(site.observer().vips().iter().all(|vip| vip.holders == [1] && !vip.is_answered));
}

/// Breaks a healthy cluster with `fault` on the master, and then repairs it.
fn break_and_repair(choices: &[Choice], fault: Action, error: &str, repair: Action) {
    let layout = layout(choices);
    let mut site = boot(&layout);
    wait_until_served(&site);
    site.apply(fault, 1);
    assert_outage_is_reported(&layout, &site, VERDICT_DEADLINE, error);
    site.apply(repair, 1);
    wait_until_served(&site);
}

#[test]
fn a_firewall_that_drops_the_port_is_critical() {
    break_and_repair(&[Vmac], Action::DropPort, "no answer", Action::AcceptPort);
}

#[test]
fn a_service_that_is_not_bound_to_the_vip_is_critical() {
    break_and_repair(&[Ipv6], Action::BindToOwnAddresses, "refused", Action::BindToAllAddresses);
}

#[test]
fn a_dead_service_without_a_check_is_critical() {
    break_and_repair(&[Unchecked, Unicast], Action::StopService, "refused", Action::StartService);
}

#[test]
fn strict_mode_is_critical() {
    let layout = layout(&[Strict]);
    let site = boot(&layout);
    assert_outage_is_reported(&layout, &site, NEW_MASTER_DEADLINE, "no answer");
}
