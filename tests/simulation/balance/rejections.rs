//! Services that the kernel rejects: which virtual IPs are lost, and what is logged and reported.

use std::net::IpAddr;

use vrrpd_proto::balancer::{Event, StatusCursor, StatusItem};

use super::harness::Harness;

const REASON: &str = "no scheduler fo";

/// Returns a configuration with one virtual server for each pair of service address and scheduler.
fn config(services: &[(&str, &str)]) -> String {
    let server = |(service, scheduler): &(&str, &str)| {
        format!(
            "virtual_server {service} {{\nlb_algo {scheduler}\nlb_kind NAT\nprotocol TCP\nsmtp_alert no\n\
             real_server 10.1.0.1 80 {{\n}}\n}}\n"
        )
    };
    services.iter().map(server).collect()
}

/// Returns a load balancer that has not handled any event yet, on a simulated kernel without the IPVS
/// scheduler `fo`.
fn harness(services: &[(&str, &str)]) -> Harness {
    let mut harness = Harness::new(&config(services));
    harness.missing_scheduler = Some("fo");
    harness
}

/// Returns the VIPs whose IPVS services the kernel rejected, separated by spaces, or `all`.
fn lost(harness: &Harness) -> String {
    let Some(outage) = harness.balancer.outage() else { return String::new() };
    assert_eq!(outage.reason, REASON);
    let join = |addresses: Vec<IpAddr>| addresses.iter().map(IpAddr::to_string).collect::<Vec<_>>().join(" ");
    outage.addresses.map_or_else(|| "all".to_owned(), join)
}

/// Returns the IPVS error in the status of each virtual server.
fn errors(harness: &Harness) -> Vec<Option<String>> {
    let error = |piece| match piece {
        StatusItem::Server(server) => Some(server.ipvs_error),
        StatusItem::Real(_) | StatusItem::Transition(_) => None,
    };
    harness.balancer.status_page(StatusCursor::default(), 100).items.into_iter().filter_map(error).collect()
}

#[test]
fn a_virtual_ip_is_lost_only_if_all_of_its_services_are_rejected() {
    let cases: [(&[(&str, &str)], &str); 7] = [
        (&[("10.0.0.1 80", "fo")], "10.0.0.1"),
        (&[("10.0.0.1 80", "fo"), ("10.0.0.1 81", "fo")], "10.0.0.1"),
        (&[("10.0.0.1 80", "fo"), ("10.0.0.1 81", "rr")], ""),
        (&[("10.0.0.1 80", "rr"), ("10.0.0.2 80", "fo")], "10.0.0.2"),
        (&[("10.0.0.1 80", "rr"), ("fwmark 1", "fo")], ""),
        (&[("10.0.0.1 80", "fo"), ("fwmark 1", "rr")], ""),
        (&[("10.0.0.1 80", "fo"), ("fwmark 1", "fo")], "all"),
    ];
    for (services, expected) in cases {
        let mut started = harness(services);
        started.handle(Event::Due);
        started.balancer.confirm_rejections();
        assert_eq!(lost(&started), expected, "start with {services:?}");

        started.replace_worker(&config(services));
        started.balancer.confirm_rejections();
        assert_eq!(lost(&started), expected, "respawn with {services:?}");

        let mut reloaded = harness(&[("10.0.0.9 80", "rr")]);
        reloaded.run(1);
        reloaded.reload(&config(services));
        assert_eq!(lost(&reloaded), "", "the first rejection may be transient");
        reloaded.run(60);
        assert_eq!(lost(&reloaded), expected, "reload with {services:?}");
    }
}

#[test]
fn a_rejected_service_is_logged_once_and_reported_until_a_retry_succeeds() {
    let services = [("10.0.0.1 80", "rr"), ("10.0.0.1 81", "fo")];
    let mut harness = harness(&services);
    harness.run(600);
    harness.reload(&config(&services));
    harness.handle(Event::Reconcile(harness.kernel.entries()));
    harness.run(600);
    let mut log = harness.log();
    log.retain(|line| !line.starts_with("Gained quorum"));
    assert_eq!(log, [REASON]);
    assert_eq!(errors(&harness), [None, Some(REASON.to_owned())]);

    harness.missing_scheduler = None;
    harness.run(600);
    assert_eq!(harness.kernel.weight("10.0.0.1:tcp:81", "10.1.0.1:80"), Some(1));
    assert_eq!(errors(&harness), [None, None]);
}

#[test]
fn a_service_whose_change_is_rejected_keeps_serving() {
    let mut harness = harness(&[("10.0.0.1 80", "rr")]);
    harness.run(1);
    for _ in 0..2 {
        harness.log();
        harness.reload(&config(&[("10.0.0.1 80", "fo")]));
        harness.run(600);
        harness.expect_log(&[REASON]);
        assert_eq!((lost(&harness), errors(&harness)), (String::new(), vec![Some(REASON.to_owned())]));
        harness.reload(&config(&[("10.0.0.1 80", "rr")]));
        assert_eq!(errors(&harness), [None]);
    }
}
