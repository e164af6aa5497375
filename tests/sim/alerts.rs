//! A persistent problem with a takeover raises one alert when it begins and one when it ends.

use vrrpd::config::model::Model;
use vrrpd_proto::engine::Action;
use vrrpd_proto::takeover::services as takeover;
use vrrpd_proto::vrrp;
use vrrpd_simulate::lan::{Habit, Lan, Step, Witness, wire};

use crate::harness::conf::secs;
use crate::harness::models::{fenced, leased, preempting};

/// The alerts so far: the host, the kind of problem, and whether the alert reports its end.
#[derive(Default)]
//=> Alerts
struct Told(Vec<(usize, &'static str, bool)>);

impl Witness for Told {
    fn saw(&mut self, step: &Step<'_>) {
        for action in step.actions {
            if let Action::Vrrp(_, vrrp::Action::Notify(notice)) = action
                && let vrrp::NoticeKind::Trouble { what, is_over, .. } = notice.kind
            {
                self.0.push((step.host, what.word(), is_over));
            }
        }
    }
}

fn nodes(models: [Model; 2]) -> Lan<Told> {
    let mut lan = Lan::new(wire(models).unwrap(), 1, Told::default()).unwrap();
    (0..2).for_each(|host| lan.start(host).unwrap());
    lan.run_for(secs(20));
    assert_eq!(lan.witness.0, []);
    lan
}

#[test]
//=> only_a_lasting_etcd_outage_raises_an_alert
fn a_store_that_is_away_for_a_moment_is_no_trouble_and_one_that_stays_away_is() {
    let mut lan = nodes([200, 100].map(|priority| leased(priority, "")));
    for (away, told) in [(2, &[][..]), (10, &[(0, "store", false), (0, "store", true)])] {
        lan.store.is_away = true;
        lan.run_for(secs(away));
        lan.store.is_away = false;
        lan.run_for(secs(20));
        let of_master: Vec<_> = lan.witness.0.drain(..).filter(|(host, ..)| *host == 0).collect();
        assert_eq!(of_master, told, "away for {away} s");
    }
}

#[test]
//=> a_backup_that_cannot_reach_etcd_raises_an_alert
fn a_backup_that_does_not_reach_its_store_is_told_of_before_its_turn() {
    let mut lan = nodes([200, 100].map(|priority| leased(priority, "")));
    lan.store.cut.push(1);
    lan.run_for(secs(80));
    assert_eq!(lan.witness.0, [(1, "store", false)]);
    lan.store.cut.clear();
    lan.run_for(secs(80));
    assert_eq!(lan.witness.0, [(1, "store", false), (1, "store", true)]);
}

#[test]
//=> a_backup_raises_an_alert_if_it_sees_the_lease_but_no_adverts
fn a_master_that_only_the_store_hears_of_is_told_by_who_would_take_over() {
    let mut lan = nodes([200, 100].map(|priority| leased(priority, "")));
    lan.network.partition(0, &[&[0], &[1]]);
    lan.run_for(secs(60));
    assert_eq!(lan.witness.0, [(1, "path", false)]);
    lan.network.heal();
    lan.run_for(secs(10));
    assert_eq!(lan.witness.0, [(1, "path", false), (1, "path", true)]);
}

#[test]
//=> a_master_without_a_lease_raises_an_alert_on_peers_of_any_priority
fn a_master_without_the_lease_is_told_by_better_nodes_and_by_worse_ones() {
    for (priority, node) in [(100, preempting(leased(200, ""))), (250, leased(200, ""))] {
        let mut plain = leased(priority, "");
        plain.takeovers.clear();
        let mut lan = Lan::new(wire([plain, node]).unwrap(), 1, Told::default()).unwrap();
        lan.start(0).unwrap();
        lan.run_for(secs(10));
        lan.start(1).unwrap();
        lan.run_for(secs(20));
        assert_eq!(lan.witness.0, [(1, "unguarded", false)], "{priority}");
        lan.crash(0).unwrap();
        lan.run_for(secs(20));
        assert_eq!(lan.witness.0, [(1, "unguarded", false), (1, "unguarded", true)], "{priority}");
    }
}

#[test]
//=> failed_fencing_raises_one_alert
fn a_node_that_cannot_be_fenced_and_a_service_that_does_not_stop_are_told_once() {
    let mut lan = nodes([fenced(0, 200), fenced(1, 150)]);
    lan.fence_agents = Habit::Fails;
    lan.set_agent(0, "fs", takeover::Task::Stop, Habit::Fails).unwrap();
    lan.kill_daemon(0).unwrap();
    lan.run_for(secs(120));
    assert_eq!(lan.witness.0, [(1, "fence", false)]);
    lan.fence_agents = Habit::Works;
    lan.run_for(secs(120));
    assert_eq!(lan.witness.0, [(1, "fence", false), (1, "fence", true)]);
}

#[test]
//=> a_stop_ends_all_alerts
fn what_was_told_is_over_with_the_daemon() {
    let mut lan = nodes([200, 100].map(|priority| leased(priority, "")));
    lan.store.is_away = true;
    lan.run_for(secs(10));
    lan.witness.0.clear();
    lan.stop(0).unwrap();
    assert_eq!(lan.witness.0, [(0, "store", true)]);
}

#[test]
//=> a_free_lease_before_the_first_election_raises_no_alert
fn a_lease_that_was_free_before_there_was_a_master_is_no_trouble() {
    let mut lan = nodes([200, 100].map(|priority| leased(priority, " advert_int 3\n")));
    lan.run_for(secs(200));
    assert_eq!(lan.witness.0, []);
}
