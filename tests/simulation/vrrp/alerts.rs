//! A persistent problem with the services, lease or fencing of a `vrrp_takeover` block raises one alert when
//! it begins and one when it ends.

use vrrpd_model::config::Model;
use vrrpd_proto::engine::Action;
use vrrpd_proto::takeover::services as takeover;
use vrrpd_proto::vrrp;
use vrrpd_simulate::lan::{AgentBehavior, Lan, Observer, Step, wire};

use super::harness::conf::secs;
use super::harness::models::{fenced, leased, preempting};

/// The alerts so far: the host, the kind of problem, and whether the alert reports its end.
#[derive(Default)]
struct Alerts(Vec<(usize, &'static str, bool)>);

impl Observer for Alerts {
    fn observe(&mut self, step: &Step<'_>) {
        for action in step.actions {
            if let Action::Vrrp(_, vrrp::Action::Notify(notice)) = action
                && let vrrp::NoticeKind::Alert { what, is_over, .. } = notice.kind
            {
                self.0.push((step.host, what.code(), is_over));
            }
        }
    }
}

fn nodes(models: [Model; 2]) -> Lan<Alerts> {
    let mut lan = Lan::new(wire(models).unwrap(), 1, Alerts::default()).unwrap();
    (0..2).for_each(|host| lan.start(host).unwrap());
    lan.run_for(secs(20));
    assert_eq!(lan.observer.0, []);
    lan
}

#[test]
fn only_a_lasting_etcd_outage_raises_an_alert() {
    let mut lan = nodes([200, 100].map(|priority| leased(priority, "")));
    for (away, told) in [(2, &[][..]), (10, &[(0, "store", false), (0, "store", true)])] {
        lan.etcd.is_down = true;
        lan.run_for(secs(away));
        lan.etcd.is_down = false;
        lan.run_for(secs(20));
        let of_master: Vec<_> = lan.observer.0.drain(..).filter(|(host, ..)| *host == 0).collect();
        assert_eq!(of_master, told, "away for {away} s");
    }
}

#[test]
fn a_backup_that_cannot_reach_etcd_raises_an_alert() {
    let mut lan = nodes([200, 100].map(|priority| leased(priority, "")));
    lan.etcd.cut.push(1);
    lan.run_for(secs(80));
    assert_eq!(lan.observer.0, [(1, "store", false)]);
    lan.etcd.cut.clear();
    lan.run_for(secs(80));
    assert_eq!(lan.observer.0, [(1, "store", false), (1, "store", true)]);
}

#[test]
fn a_backup_raises_an_alert_if_it_sees_the_lease_but_no_adverts() {
    let mut lan = nodes([200, 100].map(|priority| leased(priority, "")));
    lan.network.partition(0, &[&[0], &[1]]);
    lan.run_for(secs(60));
    assert_eq!(lan.observer.0, [(1, "path", false)]);
    lan.network.heal();
    lan.run_for(secs(10));
    assert_eq!(lan.observer.0, [(1, "path", false), (1, "path", true)]);
}

#[test]
fn a_master_without_a_lease_raises_an_alert_on_peers_of_any_priority() {
    for (priority, node) in [(100, preempting(leased(200, ""))), (250, leased(200, ""))] {
        let mut plain = leased(priority, "");
        plain.takeovers.clear();
        let mut lan = Lan::new(wire([plain, node]).unwrap(), 1, Alerts::default()).unwrap();
        lan.start(0).unwrap();
        lan.run_for(secs(10));
        lan.start(1).unwrap();
        lan.run_for(secs(20));
        assert_eq!(lan.observer.0, [(1, "unguarded", false)], "{priority}");
        lan.crash(0).unwrap();
        lan.run_for(secs(20));
        assert_eq!(lan.observer.0, [(1, "unguarded", false), (1, "unguarded", true)], "{priority}");
    }
}

#[test]
fn failed_fencing_raises_one_alert() {
    let mut lan = nodes([fenced(0, 200), fenced(1, 150)]);
    lan.fence_agents = AgentBehavior::Fails;
    lan.set_agent(0, "fs", takeover::Task::Stop, AgentBehavior::Fails).unwrap();
    lan.kill_daemon(0).unwrap();
    lan.run_for(secs(120));
    assert_eq!(lan.observer.0, [(1, "fence", false)]);
    lan.fence_agents = AgentBehavior::Works;
    lan.run_for(secs(120));
    assert_eq!(lan.observer.0, [(1, "fence", false), (1, "fence", true)]);
}

#[test]
fn a_stop_ends_all_alerts() {
    let mut lan = nodes([200, 100].map(|priority| leased(priority, "")));
    lan.etcd.is_down = true;
    lan.run_for(secs(10));
    lan.observer.0.clear();
    lan.stop(0).unwrap();
    assert_eq!(lan.observer.0, [(0, "store", true)]);
}

#[test]
fn a_free_lease_before_the_first_election_raises_no_alert() {
    let mut lan = nodes([200, 100].map(|priority| leased(priority, " advert_int 3\n")));
    lan.run_for(secs(200));
    assert_eq!(lan.observer.0, []);
}
