//! The probes with which a new master searches for the VIPs of a silent one: they cover every VIP, and are few.

use std::collections::BTreeSet;
use std::net::IpAddr;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::Action;
use vrrpd_proto::vrrp;
use vrrpd_simulate::lan::{Lan, Observer, Step, wire};

use super::harness::conf::secs;
use super::harness::models::{address, instance, model};

const VRIDS: std::ops::Range<u8> = 51..71;

/// The probes and announcements of the backup.
#[derive(Default)]
struct Traffic {
    probes: Vec<(Instant, IpAddr)>,
    announcements: Vec<Instant>,
}

impl Observer for Traffic {
    fn observe(&mut self, step: &Step<'_>) {
        for action in step.actions.iter().filter(|_| step.host == 1) {
            match action {
                Action::Vrrp(_, vrrp::Action::Probe(probe)) => self.probes.push((step.at, probe.target)),
                Action::Vrrp(_, vrrp::Action::Announce { .. }) => self.announcements.push(step.at),
                _ => {}
            }
        }
    }
}

impl Traffic {
    fn most_probes_in_a_second(&self) -> usize {
        let in_second_from =
            |start| self.probes.iter().filter(|(at, _)| (start..start + secs(1)).contains(at)).count();
        self.probes.iter().map(|(start, _)| in_second_from(*start)).max().unwrap_or(0)
    }
}

/// Starts a pair with many instances, and returns the backup's traffic in the two minutes after `event`.
fn traffic_after(has_sync_group: bool, event: impl FnOnce(&mut Lan<Traffic>)) -> Traffic {
    let models = [200, 100].map(|priority| {
        let mut text: String =
            VRIDS.map(|vrid| instance(&format!("VI{vrid}"), vrid, "eth0", priority, "")).collect();
        if has_sync_group {
            let members: String = VRIDS.map(|vrid| format!("VI{vrid}\n")).collect();
            text += &format!("vrrp_sync_group all {{\ngroup {{\n{members}}}\n}}\n");
        }
        model(&text)
    });
    let mut lan = Lan::new(wire(models).unwrap(), 1, Traffic::default()).unwrap();
    lan.start(0).unwrap();
    lan.start(1).unwrap();
    lan.run_for(secs(20));

    event(&mut lan);
    lan.run_for(secs(120));
    std::mem::take(&mut lan.observer)
}

#[test]
fn after_a_power_loss_each_vip_is_probed_twice_and_never_during_a_burst() {
    for has_sync_group in [false, true] {
        let traffic = traffic_after(has_sync_group, |lan| lan.crash(0).unwrap());
        let targets: BTreeSet<_> = traffic.probes.iter().map(|(_, target)| *target).collect();
        assert_eq!(targets, VRIDS.map(address).collect());
        assert_eq!((traffic.probes.len(), traffic.most_probes_in_a_second()), (2 * VRIDS.len(), 1));

        for (probed_at, _) in traffic.probes {
            let is_apart = |burst: &Instant| burst.since(probed_at).max(probed_at.since(*burst)) >= secs(1);
            assert!(traffic.announcements.iter().all(is_apart), "{probed_at}");
        }
    }
}

#[test]
fn many_leftover_vips_cause_few_probes() {
    let traffic = traffic_after(false, |lan| lan.kill_daemon(0).unwrap());
    assert!((3..=4).contains(&traffic.most_probes_in_a_second()), "{:?}", traffic.probes);
}

#[test]
fn a_master_that_resigns_causes_no_probe() {
    assert_eq!(traffic_after(false, |lan| lan.stop(0).unwrap()).probes, []);
}
