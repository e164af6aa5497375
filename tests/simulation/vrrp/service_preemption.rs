//! Preemption of a master that runs services and has no lease.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{
    InstanceStatus, OperatorAction, OperatorCommand, OperatorReply, ServiceAction, TargetOutcome,
};
use vrrpd_proto::health::{Code, Severity};
use vrrpd_proto::takeover::services::Task;
use vrrpd_proto::vrrp::{Conflict, Reason, State};
use vrrpd_simulate::lan::{AgentBehavior, Lan, Observer, Step, wire};

use super::harness::action_trace;
use super::harness::conf::{ms, secs};
use super::harness::models::{SERVICES, address, instance, model};

/// How long each of the two services takes to stop. Both together outlast the master down interval and the time after
/// which a second master is reported.
const STOP_TIME: Duration = ms(2_900);
/// Enough for an election, and for stopping and starting both services.
const MOVE_TIME: Duration = secs(15);
const PREFERRED: usize = 0;
const STANDBY: usize = 1;

/// Fails the test as soon as two nodes have a service or the VIP, unless `allows_overlap` is set.
#[derive(Default)]
struct SingleNode {
    allows_overlap: bool,
    has_seen_conflict: bool,
}

impl Observer for SingleNode {
    fn observe(&mut self, step: &Step<'_>) {
        action_trace::record(step);
        let active = step
            .hosts
            .iter()
            .filter(|host| host.services().next().is_some() || host.holds_since(address(51)).is_some());
        assert!(active.count() <= 1 || self.allows_overlap, "two nodes are active at {}", step.at);

        for engine in step.hosts.iter().filter_map(|host| host.engine()) {
            self.has_seen_conflict |= engine.instances().any(|one| one.conflicts().next().is_some());
        }
    }
}

fn configuration(priority: u8) -> String {
    let files = "track_file standby {\nfile /run/standby\nweight 0\n}\n\
                 track_file degraded {\nfile /run/degraded\nweight -120\n}\n";
    let lines =
        if priority == 255 { "state MASTER" } else { "state BACKUP\ntrack_file {\nstandby\ndegraded\n}" };
    files.to_owned() + &instance("VI", 51, "eth0", priority, lines) + SERVICES
}

struct Cluster {
    lan: Lan<SingleNode>,
}

impl Cluster {
    /// Returns nodes with these priorities, of which only [`STANDBY`] runs. It holds the VIP.
    fn new(priorities: &[u8]) -> Self {
        let machines = wire(priorities.iter().map(|priority| model(&configuration(*priority)))).unwrap();
        let mut cluster = Self { lan: Lan::new(machines, 7, SingleNode::default()).unwrap() };

        for host in 0..priorities.len() {
            cluster.set_stop(host, "fs", AgentBehavior::Slow(STOP_TIME));
            cluster.set_stop(host, "app", AgentBehavior::Slow(STOP_TIME));
        }
        cluster.lan.start(STANDBY).unwrap();
        cluster.expect_active(STANDBY);
        cluster
    }

    /// Returns a pair in which [`STANDBY`] has just begun to stop its services for [`PREFERRED`].
    fn in_failback() -> Self {
        let mut cluster = Self::new(&[200, 100]);
        cluster.lan.start(PREFERRED).unwrap();
        cluster.run_until(|cluster| cluster.is_calling(STANDBY, Task::Stop));
        cluster
    }

    fn set_stop(&mut self, host: usize, service: &str, behavior: AgentBehavior) {
        self.lan.set_agent(host, service, Task::Stop, behavior).unwrap();
    }

    fn is_calling(&self, host: usize, task: Task) -> bool {
        self.lan.hosts()[host].agent_actions().any(|(_, called)| called == task)
    }

    /// Returns the time at which `is_done` holds, to within 10 ms.
    #[track_caller]
    fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) -> Instant {
        let deadline = self.lan.now() + MOVE_TIME;
        while !is_done(self) {
            assert!(self.lan.now() < deadline, "timed out");
            self.lan.run_for(ms(10));
        }
        self.lan.now()
    }

    /// Lets a move finish, and asserts that `host` is the only master, and has the VIP and both services.
    #[track_caller]
    fn expect_active(&mut self, host: usize) {
        self.lan.run_for(MOVE_TIME);
        let holders: Vec<usize> = self.lan.holders(address(51)).iter().map(|holder| holder.host).collect();
        assert_eq!((holders, self.masters()), (vec![host], vec![host]));
        assert!(self.lan.hosts()[host].is_running("fs") && self.lan.hosts()[host].is_running("app"));
    }

    /// Returns the nodes that advertise.
    fn masters(&self) -> Vec<usize> {
        let is_master = |host: &usize| {
            self.lan.hosts()[*host]
                .engine()
                .is_some_and(|engine| engine.instances().any(|one| one.is_master()))
        };
        (0..self.lan.hosts().len()).filter(is_master).collect()
    }

    fn status(&self, host: usize) -> InstanceStatus {
        self.lan.hosts()[host].engine().unwrap().view().statuses(0, 1).remove(0).1
    }

    fn problems(&self, host: usize) -> Vec<(Code, Severity)> {
        let (problems, _) = self.lan.hosts()[host].engine().unwrap().problems(self.lan.now(), 0);
        problems.iter().map(|problem| (problem.code(), problem.severity())).collect()
    }

    fn send(&mut self, host: usize, name: &str, action: OperatorAction) {
        let command = OperatorCommand { id: 1, names: vec![name.to_owned()], action, info: Arc::default() };
        self.lan.send_command(host, command).unwrap();
    }

    fn last_outcome(&mut self, host: usize) -> TargetOutcome {
        match self.lan.take_replies(host).pop() {
            Some((_, OperatorReply::Ended(mut outcomes))) => outcomes.pop().unwrap().1,
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_failback_starts_the_services_as_soon_as_they_have_stopped() {
    for priority in [200, 255] {
        let mut cluster = Cluster::new(&[priority, 100]);
        cluster.lan.start(PREFERRED).unwrap();

        let stopped_at = cluster.run_until(|one| one.lan.hosts()[STANDBY].services().next().is_none());
        let started_at = cluster.run_until(|one| one.is_calling(PREFERRED, Task::Start));
        assert!(started_at.since(stopped_at) <= ms(20), "priority {priority}");

        cluster.expect_active(PREFERRED);
        assert!(!cluster.lan.observer.has_seen_conflict);
        assert!(matches!(cluster.status(STANDBY).reason, Reason::HigherPriority(..)));
    }
}

#[test]
fn the_waiting_node_names_the_old_master_and_reports_no_problem() {
    let mut cluster = Cluster::in_failback();
    cluster.lan.run_for(secs(4));

    let status = cluster.status(PREFERRED);
    assert_eq!((status.state, status.awaited_master), (State::Backup, cluster.status(STANDBY).source));
    assert_eq!([cluster.problems(PREFERRED), cluster.problems(STANDBY)], [[], []]);
}

#[test]
fn a_weight_the_end_of_maintenance_and_the_end_of_a_hold_move_the_services_in_order() {
    let mut cluster = Cluster::in_failback();
    cluster.expect_active(PREFERRED);

    for (value, active) in [(1, STANDBY), (0, PREFERRED)] {
        cluster.lan.set_file(PREFERRED, "/run/degraded", value).unwrap();
        cluster.expect_active(active);
    }
    for (action, active) in [
        (OperatorAction::EnterMaintenance { release: false, force: false }, STANDBY),
        (OperatorAction::LeaveMaintenance, PREFERRED),
        (OperatorAction::SwitchOver { release: false }, STANDBY),
        (OperatorAction::Return, PREFERRED),
    ] {
        cluster.send(PREFERRED, "VI", action);
        cluster.expect_active(active);
    }
    assert_eq!(cluster.last_outcome(PREFERRED), TargetOutcome::IsMaster);
}

#[test]
fn a_node_that_finds_no_master_starts_after_the_tie_break() {
    let mut cluster = Cluster::new(&[100, 200, 100]);
    for host in [0, 2] {
        cluster.lan.start(host).unwrap();
    }
    cluster.expect_active(STANDBY);
    cluster.lan.crash(STANDBY).unwrap();

    // Both backups become MASTER together, and the loser must not delay the winner.
    let elected_at = cluster.run_until(|one| !one.masters().is_empty());
    let started_at = cluster.run_until(|one| one.is_calling(2, Task::Start));
    assert!(started_at.since(elected_at) <= ms(110));
}

#[test]
fn a_hung_probe_of_the_backup_delays_no_takeover() {
    let mut cluster = Cluster::new(&[50, 100]);
    cluster.lan.start(0).unwrap();
    cluster.expect_active(STANDBY);
    cluster.lan.set_agent(0, "fs", Task::Probe, AgentBehavior::Hangs).unwrap();
    cluster.run_until(|one| one.lan.hosts()[0].agent_actions().eq([("fs", Task::Probe)]));
    cluster.lan.crash(STANDBY).unwrap();

    let elected_at = cluster.run_until(|one| !one.masters().is_empty());
    let started_at = cluster.run_until(|one| one.is_calling(0, Task::Start));
    assert!(started_at.since(elected_at) <= ms(110));
}

#[test]
fn the_services_start_one_master_down_interval_after_the_old_master_has_died() {
    let mut cluster = Cluster::in_failback();
    cluster.lan.run_for(secs(2));
    let last_advert = cluster.status(STANDBY).last_advert.unwrap();
    cluster.lan.crash(STANDBY).unwrap();

    let started_at = cluster.run_until(|one| one.is_calling(PREFERRED, Task::Start));
    assert!((ms(3_218)..ms(3_240)).contains(&started_at.since(last_advert)));
}

#[test]
fn the_old_master_restarts_its_services_if_the_new_one_dies() {
    let mut cluster = Cluster::in_failback();
    cluster.lan.crash(PREFERRED).unwrap();

    cluster.expect_active(STANDBY);
    assert_eq!(cluster.status(STANDBY).reason, Reason::Services);
}

#[test]
fn a_restarted_vrrp_process_keeps_waiting_and_one_on_the_old_master_keeps_stopping() {
    for host in [PREFERRED, STANDBY] {
        for delay in [ms(50), ms(1_200), secs(4)] {
            let mut cluster = Cluster::in_failback();
            cluster.lan.run_for(delay);
            cluster.lan.kill_worker(host).unwrap();
            cluster.lan.respawn_worker(host).unwrap();
            cluster.expect_active(PREFERRED);
        }
    }
}

#[test]
fn a_paused_new_master_does_not_mistake_the_pause_for_the_old_masters_silence() {
    let mut cluster = Cluster::in_failback();
    cluster.lan.suspend(PREFERRED).unwrap();
    cluster.lan.run_for(secs(20));
    assert!(cluster.lan.hosts()[STANDBY].is_running("app"));

    cluster.lan.wake(PREFERRED).unwrap();
    cluster.expect_active(PREFERRED);
}

#[test]
fn a_failed_stop_keeps_the_services_on_the_old_master_until_cleanup() {
    for (priority, behavior) in [
        (200, AgentBehavior::Fails),
        (200, AgentBehavior::Hangs),
        (254, AgentBehavior::Fails),
        (255, AgentBehavior::Fails),
    ] {
        // The second order gives the preempting node the higher address, which wins a tie.
        for (priorities, preferred) in [([priority, 100, 50], 0), ([50, 100, priority], 2)] {
            let mut cluster = Cluster::new(&priorities);
            cluster.set_stop(STANDBY, "fs", behavior);
            cluster.lan.start(preferred).unwrap();
            cluster.lan.run_for(secs(60));
            cluster.expect_active(STANDBY);
            assert_eq!(cluster.problems(STANDBY), [(Code::ServiceStopFailed, Severity::Warning)]);

            cluster.set_stop(STANDBY, "fs", AgentBehavior::Works);
            cluster.lan.stop(preferred).unwrap();
            cluster.lan.run_for(secs(1));
            cluster.lan.start(preferred).unwrap();
            cluster.expect_active(STANDBY);

            cluster.send(STANDBY, "fs", OperatorAction::Service(ServiceAction::Cleanup));
            cluster.expect_active(preferred);
            assert_eq!(cluster.problems(STANDBY), []);
        }
    }
}

#[test]
fn a_return_that_the_master_refuses_fails() {
    let mut cluster = Cluster::in_failback();
    cluster.expect_active(PREFERRED);
    cluster.send(PREFERRED, "VI", OperatorAction::SwitchOver { release: false });
    cluster.expect_active(STANDBY);

    cluster.set_stop(STANDBY, "fs", AgentBehavior::Fails);
    cluster.send(PREFERRED, "VI", OperatorAction::Return);
    cluster.expect_active(STANDBY);
    assert!(matches!(cluster.last_outcome(PREFERRED), TargetOutcome::StaysBackup(..)));
}

#[test]
fn a_master_with_a_fault_stays_master_until_its_services_have_stopped() {
    let mut cluster = Cluster::in_failback();
    cluster.expect_active(PREFERRED);
    cluster.set_stop(PREFERRED, "fs", AgentBehavior::Fails);
    cluster.lan.set_file(PREFERRED, "/run/standby", 1).unwrap();
    cluster.lan.run_for(secs(120));
    assert_eq!(cluster.masters(), [PREFERRED]);
    assert!(cluster.problems(PREFERRED).contains(&(Code::ServiceStopFailed, Severity::Critical)));

    cluster.set_stop(PREFERRED, "fs", AgentBehavior::Works);
    cluster.send(PREFERRED, "fs", OperatorAction::Service(ServiceAction::Cleanup));
    cluster.expect_active(STANDBY);
    assert_eq!(cluster.status(PREFERRED).state, State::Fault);
}

#[test]
fn a_forced_switchover_of_a_master_with_a_fault_and_a_failed_stop_reports_the_new_master() {
    let mut cluster = Cluster::in_failback();
    cluster.expect_active(PREFERRED);
    cluster.set_stop(PREFERRED, "fs", AgentBehavior::Fails);
    cluster.lan.set_file(PREFERRED, "/run/standby", 1).unwrap();
    cluster.lan.run_for(secs(30));

    cluster.lan.observer.allows_overlap = true;
    cluster.send(PREFERRED, "VI", OperatorAction::ForceSwitchOver { release: false });
    cluster.expect_active(STANDBY);
    let outcome = cluster.last_outcome(PREFERRED);
    assert!(matches!(outcome, TargetOutcome::Moved(Some(_), ..)), "{outcome:?}");
}

#[test]
fn a_split_brain_ends_with_one_master_even_if_no_service_stops() {
    for behavior in [AgentBehavior::Works, AgentBehavior::Fails] {
        let mut cluster = Cluster::new(&[200, 100]);
        cluster.lan.observer.allows_overlap = true;
        cluster.lan.network.partition(0, &[&[PREFERRED], &[STANDBY]]);
        cluster.lan.start(PREFERRED).unwrap();
        cluster.lan.run_for(MOVE_TIME);
        for host in [PREFERRED, STANDBY] {
            cluster.set_stop(host, "fs", behavior);
        }

        cluster.lan.network.heal();
        cluster.lan.run_for(secs(30));
        assert_eq!((cluster.masters().len(), cluster.lan.holders(address(51)).len()), (1, 1), "{behavior:?}");
    }
}

#[test]
fn a_node_whose_adverts_are_lost_starts_nothing_and_reports_the_second_master() {
    let mut cluster = Cluster::new(&[200, 100]);
    cluster.lan.network.cut(0, PREFERRED, STANDBY);
    cluster.lan.start(PREFERRED).unwrap();
    cluster.lan.run_for(secs(120));
    assert!(matches!(cluster.status(PREFERRED).conflicts[..], [(_, Conflict::SecondMaster(..))]));

    cluster.lan.network.heal();
    cluster.expect_active(PREFERRED);
}
