//! Faults of services and of etcd.

use nix::sys::signal::Signal;
use vrrpd_proto::health::Code;

use super::site::{LIMIT, Site, critical, warning};
use super::views::LISTENER;
use crate::daemon::takeover::services::Agents;
use crate::harness::cli::run_command;
use crate::harness::etcd_server::{self, Etcd};
use crate::harness::lab::Lab;

/// Starts a pair with the services `fs` and `app`.
fn start_with_services<'a>(lab: &'a Lab, agents: &Agents) -> Site<'a> {
    let site = Site::start_with(lab, |number| {
        let blocks = agents.configuration(number, [150, 100][number - 1], "nopreempt");
        format!(
            "global_defs {{\nmetrics {LISTENER}\n}}\n{}",
            blocks.replace("advert_int 0.3", "advert_int 1")
        )
    });
    // `app` starts only after the VIP has been added.
    lab.wait(LIMIT, "both services run on node 1", || agents.is_active(site.node(1), 1));
    site
}

#[test]
fn a_service_that_the_master_keeps_retrying_is_an_outage() {
    let (lab, agents) = (Lab::new(2), Agents::new());
    let site = start_with_services(&lab, &agents);
    site.reload_with(1, "vrrp_service app {", "vrrp_service app {\non_fail retry");
    site.command(1, &["reload"]);
    agents.set_flag(1, "app.fail-start");
    agents.remove_file(1, "app.runs");
    lab.wait(LIMIT, "the master is CRITICAL", || {
        run_command(site.node(1), &["status", "--check"]).0 == Some(2)
    });
    site.wait_for_verdict(1, "master_failing");
}

#[test]
fn a_service_that_does_not_start_is_reported() {
    let (lab, agents) = (Lab::new(2), Agents::new());
    let mut site = start_with_services(&lab, &agents);
    agents.set_flag(1, "app.fail-start");
    agents.remove_file(1, "app.runs");
    site.wait_for_holders([false, true]);
    site.assert_reports(1, warning(Code::ServiceFailed, "app", "cannot start"));
    agents.remove_file(1, "app.fail-start");
    site.command(1, &["service", "app", "cleanup"]);
    site.assert_healthy();
}

#[test]
fn a_service_that_is_unmanaged_or_does_not_stop_is_reported() {
    let (lab, agents) = (Lab::new(2), Agents::new());
    let mut site = start_with_services(&lab, &agents);

    site.command(1, &["service", "app", "unmanage"]);
    site.assert_reports(1, warning(Code::ServiceUnmanaged, "app", "app"));
    site.command(1, &["service", "app", "manage"]);
    site.assert_healthy();

    agents.set_flag(1, "app.fail-stop");
    // A service that passes its monitor after a failed stop counts as running again.
    agents.set_flag(1, "app.fail-monitor");
    site.assert_reports(1, critical(Code::ServiceStopFailed, "app", "cannot stop"));
    agents.remove_file(1, "app.fail-monitor");
    agents.remove_file(1, "app.fail-stop");
    site.command(1, &["service", "app", "cleanup"]);
    site.assert_healthy();
}

#[test]
fn an_etcd_outage_is_reported_on_both_nodes() {
    let lab = Lab::new(3);
    let etcd = Etcd::start(&lab, &etcd_server::installed(), &[]);
    let takeover =
        format!("vrrp_takeover web {{\nlease {{\netcd {}\non_store_loss keep\n}}\n}}", etcd_server::URL);
    let mut site = Site::start(&lab, &takeover, "nopreempt");
    etcd.signal(Signal::SIGSTOP);
    site.assert_reports(1, warning(Code::EtcdUnavailable, "web", "etcd"));
    site.assert_reports(2, warning(Code::EtcdUnavailable, "web", "etcd"));
    etcd.signal(Signal::SIGCONT);
    site.assert_healthy();
}
