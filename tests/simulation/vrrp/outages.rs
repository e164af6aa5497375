//! The outages that the nodes estimate, compared with what the simulated client sees.

use std::time::Duration;

use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::engine::Interruption;
use vrrpd_proto::track::Outage;
use vrrpd_simulate::lan::{Lan, Observer, Step, wire};

use super::harness::conf::{ms, secs};

const VIP: [u8; 4] = [192, 0, 2, 100];

struct Unobserved;

impl Observer for Unobserved {
    fn observe(&mut self, _: &Step<'_>) {}
}

/// Starts a pair that tracks the check `service`, which has the further lines `check`.
fn pair(check: &str, phase: Duration) -> Lan<Unobserved> {
    let model = |priority| {
        let text = format!(
            "vrrp_script service {{\nscript /bin/true\ninterval 1\n{check}\n}}\nvrrp_instance web {{\ninterface eth0\n\
             virtual_router_id 51\npriority {priority}\ntrack_script {{\nservice\n}}\n\
             virtual_ipaddress {{\n192.0.2.100/24\n}}\n}}\n"
        );
        vrrpd_config::read_text(&text).for_start().unwrap()
    };
    let mut lan = Lan::new(wire([150, 100].map(model)).unwrap(), 1, Unobserved).unwrap();
    lan.add_client(VIP.into(), vec!["service".to_owned()]);
    lan.start(0).unwrap();
    lan.start(1).unwrap();
    lan.run_for(secs(20) + phase);
    lan
}

/// Returns the time that the outages of both nodes cover.
fn estimated(lan: &Lan<Unobserved>) -> Duration {
    let observed = lan.hosts().iter().flat_map(|host| host.interruptions());
    let mut outages: Vec<&Outage> = observed
        .filter_map(|one| if let Interruption::Outage(outage) = one { Some(outage) } else { None })
        .collect();
    outages.sort_by_key(|outage| outage.began);

    let (mut total, mut until) = (Duration::ZERO, Instant::ZERO);
    for outage in outages {
        total += (outage.began + outage.length).since(outage.began.max(until));
        until = until.max(outage.began + outage.length);
    }
    total
}

#[track_caller]
fn assert_estimate_is_close(check: &str, event: impl Fn(&mut Lan<Unobserved>)) {
    for phase in [0, 250, 500, 750].map(ms) {
        let mut lan = pair(check, phase);
        assert_eq!(estimated(&lan), Duration::ZERO, "a start is no outage");
        let start = lan.now();
        event(&mut lan);
        lan.run_for(secs(30));

        let seen = lan.client(VIP.into()).unwrap().unanswered_between(start, lan.now());
        let estimate = estimated(&lan);
        assert!(
            !estimate.is_zero() && seen.abs_diff(estimate) < secs(1),
            "{check} {phase:?}: {seen:?}, {estimate:?}"
        );
    }
}

#[test]
fn a_power_loss_and_a_stop() {
    assert_estimate_is_close("", |lan| lan.crash(0).unwrap());
    assert_estimate_is_close("", |lan| lan.stop(0).unwrap());
}

#[test]
fn a_failure_of_the_service_with_a_failback() {
    for check in ["fall 3", "weight -60", "weight 60\nfall 2"] {
        assert_estimate_is_close(check, |lan| {
            lan.set_check(0, "service", false).unwrap();
            lan.run_for(secs(20));
            lan.set_check(0, "service", true).unwrap();
        });
    }
}

#[test]
fn a_failure_that_both_nodes_share() {
    for check in ["", "weight -60\nrise 5"] {
        assert_estimate_is_close(check, |lan| {
            for passes in [false, true] {
                lan.set_check(0, "service", passes).unwrap();
                lan.set_check(1, "service", passes).unwrap();
                lan.run_for(secs(40));
            }
        });
    }
}

#[test]
fn a_pulled_cable_counts_only_until_the_takeover() {
    assert_estimate_is_close("", |lan| {
        for is_up in [false, true] {
            lan.set_link(0, &IfName::new("eth0").unwrap(), is_up).unwrap();
            lan.run_for(secs(60));
        }
    });
}

#[test]
fn a_failure_of_the_backup_is_no_outage() {
    let mut lan = pair("", Duration::ZERO);
    for is_healthy in [false, true] {
        lan.set_check(1, "service", is_healthy).unwrap();
        lan.set_link(1, &IfName::new("eth0").unwrap(), is_healthy).unwrap();
        lan.run_for(secs(30));
    }
    assert_eq!(estimated(&lan), Duration::ZERO);
}
