//! Faults of the daemon itself: its configuration, its processes, and states that an operator has set.

use nix::sys::signal::{Signal, kill};
use vrrpd_proto::health::Code;

use super::site::{LIMIT, Site, warning};
use crate::harness::cli::run_command;
use crate::harness::lab::Lab;

#[test]
fn configuration_errors_are_reported_whether_or_not_the_reload_is_applied() {
    let lab = Lab::new(2);
    let mut site = Site::start(&lab, "", "nopreempt");
    let file = site.node(2).directory().join("daemon.conf").display().to_string();

    site.reload_with(2, "nopreempt", "nopremept");
    site.assert_reports(2, warning(Code::ConfigError, &file, "nopremept"));
    site.restore(2);
    site.assert_healthy();

    site.reload_with(2, "interface eth0", "interface eth9");
    site.assert_reports(2, warning(Code::ReloadRejected, &file, "eth9"));
    site.restore(2);
    site.assert_healthy();
}

#[test]
fn maintenance_and_a_switchover_are_reported_only_on_their_node() {
    let lab = Lab::new(2);
    let mut site = Site::start(&lab, "", "");

    site.command(1, &["maintenance", "on", "web", "--reason", "kernel update"]);
    site.assert_reports(1, warning(Code::Maintenance, "web", "kernel update"));
    site.assert_clean(2);
    site.command(1, &["maintenance", "off", "web"]);
    site.wait_for_holders([true, false]);
    site.assert_healthy();

    site.command(1, &["switchover", "web"]);
    site.assert_reports(1, warning(Code::SwitchoverHold, "web", "root"));
    site.assert_clean(2);
    site.command(1, &["switchover", "--back", "web"]);
    site.assert_healthy();
}

#[test]
fn only_a_reload_that_recreates_an_instance_in_maintenance_explains_absent_adverts() {
    let lab = Lab::new(2);
    let site = Site::start(&lab, "", "");
    site.command(2, &["maintenance", "on", "web"]);
    site.node(1).stop(LIMIT);
    site.node(2).stop(LIMIT);
    site.node(2).restart();
    site.wait_for_verdict(2, "no_master");
    site.command(2, &["reload"]);
    site.wait_for_verdict(2, "no_master");
    assert_eq!(run_command(site.node(2), &["status", "--check", "web", "10.0.0.100"]).0, Some(2));

    site.reload_with(2, "interface eth0", "interface eth0\nunicast_peer {\n10.0.0.1\n}");
    site.wait_for_verdict(2, "unknown");
    // The wait outlasts the master down interval.
    assert_eq!(run_command(site.node(2), &["wait", "web", "held", "--timeout", "5"]).0, Some(1));
    site.wait_for_verdict(2, "unknown");
}

#[test]
fn a_process_that_keeps_crashing_is_reported() {
    let lab = Lab::new(2);
    let mut site = Site::start(&lab, "", "");
    for _ in 0..3 {
        let worker = site.node(2).worker().unwrap();
        kill(worker, Signal::SIGKILL).unwrap();
        lab.wait(LIMIT, "the VRRP process is replaced", || {
            site.node(2).worker().is_some_and(|next| next != worker)
        });
    }
    site.assert_reports(2, warning(Code::ProcessRestarting, "vrrp", "VRRP"));
    site.assert_healthy();
}
