//! `vrrpd service NAME cleanup|restart|unmanage|manage`, and the service status that operators see.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::ServiceAction::{Cleanup, Manage, Restart, Unmanage};
use vrrpd_proto::engine::{
    CommandInfo, OperatorAction, OperatorCommand, OperatorReply, ServiceAction, ServiceOutcome,
    TakeoverStatus, TargetOutcome,
};
use vrrpd_proto::takeover::services::{self as takeover, ServiceState, ServiceStatus};
use vrrpd_simulate::lan::{AgentBehavior, Lan, wire};

use super::harness::conf::{ms, secs};
use super::harness::models::{SERVICES, address, instance, model};
use super::history::History;

/// Simulated time that is enough for a service's monitor to detect a failure and for the service to recover.
const MONITOR_ROUND: Duration = secs(12);

fn configuration(priority: u8, services: &str) -> Model {
    model(&(instance("VI", 51, "eth0", priority, " nopreempt\n state BACKUP\n") + services))
}

/// A simulated cluster in which host 0 is MASTER, holds the VIP and runs the services `fs` and `app`.
struct Cluster {
    lan: Lan<History>,
}

impl Cluster {
    fn new(hosts: usize) -> Self {
        Self::with(hosts, SERVICES)
    }

    fn with(hosts: usize, services: &str) -> Self {
        let models = [200, 100].into_iter().take(hosts).map(|priority| configuration(priority, services));
        let mut lan = Lan::new(wire(models).unwrap(), 7, History::default()).unwrap();
        for host in 0..hosts {
            lan.start(host).unwrap();
            lan.run_for(secs(10));
        }
        let cluster = Self { lan };
        assert_eq!((cluster.holders(), cluster.running(0)), (vec![0], vec!["app", "fs"]));
        cluster
    }

    fn holders(&self) -> Vec<usize> {
        self.lan.holders(address(51)).into_iter().map(|holder| holder.host).collect()
    }

    fn running(&self, host: usize) -> Vec<&'static str> {
        ["app", "fs"].into_iter().filter(|name| self.lan.hosts()[host].is_running(name)).collect()
    }

    fn takeover(&self, host: usize) -> TakeoverStatus {
        let (_, status, _) = self.lan.hosts()[host].engine().unwrap().view().statuses(0, 1).remove(0);
        *status.takeover.unwrap()
    }

    fn service(&self, host: usize, name: &str) -> ServiceStatus {
        self.takeover(host).services.into_iter().find(|(service, _)| service.name == name).unwrap().0
    }

    fn priority(&self, host: usize) -> u8 {
        self.lan.hosts()[host].engine().unwrap().view().statuses(0, 1)[0].1.priority.get()
    }

    fn send(&mut self, host: usize, service: &str, action: ServiceAction, remark: CommandInfo) {
        let (names, task) = (vec![service.to_owned()], OperatorAction::Service(action));
        self.lan
            .send_command(host, OperatorCommand { id: 7, names, action: task, info: Arc::new(remark) })
            .unwrap();
    }

    /// Runs the simulation just until `host` responds to a `vrrpd service` command, and returns the outcome.
    fn outcome(&mut self, host: usize) -> ServiceOutcome {
        for _ in 0..10_000 {
            for (_, answer) in self.lan.take_replies(host) {
                if let OperatorReply::Service(answer) = answer {
                    return answer.outcome;
                }
            }
            self.lan.run_for(ms(10));
        }
        panic!("the command was not answered");
    }

    fn command(&mut self, host: usize, service: &str, action: ServiceAction) -> ServiceOutcome {
        self.send(host, service, action, CommandInfo::default());
        self.outcome(host)
    }

    fn set_agent(&mut self, service: &str, task: takeover::Task, behavior: AgentBehavior) {
        self.lan.set_agent(0, service, task, behavior).unwrap();
    }
}

fn restarted(services: &[&str]) -> ServiceOutcome {
    ServiceOutcome::Restarted(services.iter().map(|name| (*name).to_owned()).collect())
}

#[test]
fn a_restart_is_answered_when_the_dependents_run_again_and_counts_no_failure() {
    let mut cluster = Cluster::new(2);
    cluster.set_agent("app", takeover::Task::Start, AgentBehavior::Sluggish);
    // More often than `fail_limit` allows.
    for _ in 0..4 {
        cluster.send(0, "fs", Restart, CommandInfo::default());
        cluster.lan.run_for(ms(500));
        assert_eq!((cluster.running(0), cluster.lan.take_replies(0)), (vec![], vec![]));
        assert_eq!(cluster.takeover(0).vip_blocked_by, None, "no service has failed");
        assert_eq!(cluster.outcome(0), restarted(&["fs", "app"]));
        assert_eq!((cluster.holders(), cluster.running(0)), (vec![0], vec!["app", "fs"]));
    }
    let since = cluster.lan.hosts()[0].holds_since(address(51));
    assert_eq!(cluster.command(0, "app", Restart), restarted(&["app"]));
    assert_eq!(cluster.lan.hosts()[0].holds_since(address(51)), since, "the VIP does not depend on app");
    assert!(cluster.takeover(0).services.iter().all(|(service, _)| service.failure_count == 0));
}

#[test]
fn a_restart_reports_the_agent_call_that_failed() {
    for service in ["fs", "app"] {
        for task in [takeover::Task::Stop, takeover::Task::Start] {
            for behavior in [AgentBehavior::Fails, AgentBehavior::Hangs] {
                let mut cluster = Cluster::new(2);
                cluster.set_agent(service, task, behavior);
                let outcome = cluster.command(0, "fs", Restart);
                let ServiceOutcome::Failed(name, failure) = outcome else { panic!("{outcome:?}") };
                assert_eq!((name.as_str(), failure.task), (service, task), "{behavior:?}");
            }
        }
    }
}

#[test]
fn a_restart_that_cannot_complete_is_rejected_before_anything_stops() {
    let mut cluster = Cluster::new(2);
    assert_eq!(cluster.command(1, "app", Restart), ServiceOutcome::NotActive);
    assert_eq!(cluster.command(0, "apq", Restart), ServiceOutcome::Unknown(Some("app".into())));
    cluster.command(0, "app", Unmanage);
    assert_eq!(cluster.command(0, "fs", Restart), ServiceOutcome::BlockedByUnmanaged("app".into()));
    cluster.lan.run_for(secs(1));
    assert_eq!((cluster.running(0), cluster.running(1)), (vec!["app", "fs"], vec![]));
}

#[test]
fn a_switchover_or_a_reload_ends_the_wait_for_a_restart() {
    let mut cluster = Cluster::new(2);
    cluster.send(0, "app", Restart, CommandInfo::default());
    let without_app = SERVICES.replace("  app\n", "  api\n").replace("service app", "service api");
    cluster.lan.reload(0, configuration(200, &without_app)).unwrap();
    assert_eq!(cluster.outcome(0), ServiceOutcome::Removed);

    let mut cluster = Cluster::new(2);
    cluster.send(0, "app", Restart, CommandInfo::default());
    let task = OperatorAction::SwitchOver { release: true };
    cluster
        .lan
        .send_command(0, OperatorCommand { id: 8, names: Vec::new(), action: task, info: Arc::default() })
        .unwrap();
    assert_eq!(cluster.outcome(0), ServiceOutcome::Interrupted);
}

#[test]
fn cleanup_restores_the_priority_of_a_node_that_gave_up() {
    let mut cluster = Cluster::new(2);
    cluster.set_agent("fs", takeover::Task::Start, AgentBehavior::Sluggish);
    cluster.set_agent("app", takeover::Task::Start, AgentBehavior::Fails);
    cluster.lan.end_service(0, "app").unwrap();
    cluster.lan.run_for(2 * MONITOR_ROUND);
    assert_eq!((cluster.holders(), cluster.priority(0)), (vec![1], 1));
    assert_eq!(cluster.takeover(0).demoted_by.unwrap().service.as_deref(), Some("app"));
    let app = cluster.service(0, "app");
    assert_eq!((app.state, app.failure_count), (ServiceState::Failed, 2));

    let cleaned = |also_failed| ServiceOutcome::CleanedUp { state: ServiceState::Stopped, also_failed };
    assert_eq!(cluster.command(0, "fs", Cleanup), cleaned(Some("app".into())));
    assert_eq!(cluster.priority(0), 1);
    assert_eq!(cluster.command(0, "app", Cleanup), cleaned(None));
    let app = cluster.service(0, "app");
    assert_eq!((app.failure_count, app.last_failure, cluster.takeover(0).demoted_by), (0, None, None));
    assert_eq!(cluster.priority(0), 200);
}

#[test]
fn cleanup_succeeds_only_once_a_failed_stop_is_resolved() {
    let mut cluster = Cluster::new(2);
    cluster.set_agent("fs", takeover::Task::Stop, AgentBehavior::Fails);
    cluster.set_agent("fs", takeover::Task::Probe, AgentBehavior::Fails);
    cluster.set_agent("fs", takeover::Task::Monitor, AgentBehavior::Fails);
    cluster.lan.run_for(secs(300));
    assert_eq!(cluster.service(0, "fs").state, ServiceState::StopFailed);
    assert_eq!(cluster.takeover(0).vip_blocked_by.as_deref(), Some("fs"));
    assert_eq!(cluster.command(0, "fs", Restart), ServiceOutcome::BlockedByFailedStop("fs".into()));
    assert!(matches!(cluster.command(0, "fs", Cleanup), ServiceOutcome::Failed(..)));
    for task in [takeover::Task::Stop, takeover::Task::Probe, takeover::Task::Monitor] {
        cluster.set_agent("fs", task, AgentBehavior::Works);
    }
    assert!(matches!(cluster.command(0, "fs", Cleanup), ServiceOutcome::CleanedUp { .. }));
    cluster.lan.run_for(secs(1));
    assert_eq!((cluster.holders(), cluster.running(0)), (vec![0], vec!["app", "fs"]));
}

#[test]
fn a_service_that_is_retried_in_place_does_not_hold_up_the_restart_of_another() {
    let mut cluster = Cluster::with(1, &SERVICES.replace("service app {", "service app {\n on_fail retry"));
    cluster.set_agent("app", takeover::Task::Start, AgentBehavior::Fails);
    cluster.lan.end_service(0, "app").unwrap();
    cluster.lan.run_for(secs(200));
    assert_eq!(cluster.service(0, "app").state, ServiceState::Retrying);
    assert_eq!(cluster.command(0, "fs", Restart), restarted(&["fs"]));
    assert!(matches!(cluster.command(0, "app", Restart), ServiceOutcome::Failed(..)));
    cluster.set_agent("app", takeover::Task::Start, AgentBehavior::Works);
    assert!(matches!(cluster.command(0, "app", Cleanup), ServiceOutcome::CleanedUp { .. }));
    cluster.lan.run_for(secs(1));
    assert_eq!(cluster.running(0), ["app", "fs"]);
}

#[test]
fn an_unmanaged_service_is_left_alone_across_reloads_crashes_and_upgrades() {
    type Event = fn(&mut Lan<History>);
    let events: [(&str, Event); 4] = [
        ("reload", |lan| {
            let changed = SERVICES.replace("interval 5", "interval 4");
            lan.reload(0, configuration(200, &changed)).unwrap();
        }),
        ("worker crash", |lan| lan.kill_worker(0).and_then(|()| lan.respawn_worker(0)).unwrap()),
        ("upgrade", |lan| lan.upgrade(0).unwrap()),
        ("daemon crash", |lan| lan.kill_daemon(0).and_then(|()| lan.start(0)).unwrap()),
    ];
    for (name, event) in events {
        let mut cluster = Cluster::new(1);
        assert_eq!(cluster.command(0, "app", Unmanage), ServiceOutcome::Unmanaged { is_active: true });
        cluster.lan.end_service(0, "app").unwrap();
        event(&mut cluster.lan);
        cluster.lan.run_for(3 * MONITOR_ROUND);
        let app = cluster.service(0, "app");
        assert!(!app.is_managed && app.failure_count == 0, "{name}: {app:?}");
        assert!(!cluster.running(0).contains(&"app"), "{name}");

        assert_eq!(cluster.command(0, "app", Manage), ServiceOutcome::Managed);
        cluster.lan.run_for(MONITOR_ROUND);
        assert_eq!(
            (cluster.running(0), cluster.service(0, "app").failure_count),
            (vec!["app", "fs"], 0),
            "{name}"
        );
    }
}

#[test]
fn unmanage_expires_on_time_in_a_replacement_worker() {
    let mut cluster = Cluster::new(1);
    let until = cluster.lan.now().since(Instant::ZERO).as_secs() + 100;
    cluster.send(0, "app", Unmanage, CommandInfo { until: Some(until), ..CommandInfo::default() });
    cluster.lan.end_service(0, "app").unwrap();
    cluster.lan.upgrade(0).unwrap();
    cluster.lan.run_for(secs(98));
    assert_eq!(cluster.running(0), ["fs"]);
    cluster.lan.run_for(secs(3));
    assert_eq!(cluster.running(0), ["app", "fs"]);
    cluster.lan.upgrade(0).unwrap();
    assert_eq!(cluster.takeover(0).services[1].1, None);
}

#[test]
fn a_service_that_a_reload_removes_is_managed_when_it_returns() {
    let mut cluster = Cluster::new(1);
    cluster.command(0, "app", Unmanage);
    let renamed = SERVICES.replace("  app\n", "  api\n").replace("service app", "service api");
    for services in [renamed.as_str(), SERVICES] {
        cluster.lan.reload(0, configuration(200, services)).unwrap();
        cluster.lan.run_for(MONITOR_ROUND);
    }
    cluster.lan.upgrade(0).unwrap();
    assert!(cluster.service(0, "app").is_managed);
}

#[test]
fn a_reload_that_changes_a_service_keeps_the_vip_until_the_manual_work_has_ended() {
    let mut cluster = Cluster::new(1);
    cluster.command(0, "app", Unmanage);
    cluster.lan.reload(0, configuration(200, &SERVICES.replacen("/agent", "/other", 1))).unwrap();
    cluster.lan.run_for(MONITOR_ROUND);
    assert_eq!((cluster.holders(), cluster.running(0)), (vec![0], vec!["app", "fs"]));
    cluster.command(0, "app", Manage);
    cluster.lan.run_for(MONITOR_ROUND);
    assert_eq!((cluster.holders(), cluster.running(0)), (vec![0], vec!["app", "fs"]));
}

#[test]
fn a_switchover_is_rejected_while_a_service_is_unmanaged() {
    let mut cluster = Cluster::new(2);
    cluster.command(0, "app", Unmanage);
    let task = OperatorAction::SwitchOver { release: true };
    cluster
        .lan
        .send_command(0, OperatorCommand { id: 1, names: Vec::new(), action: task, info: Arc::default() })
        .unwrap();
    cluster.lan.run_for(MONITOR_ROUND);
    let rejection = OperatorReply::Ended(vec![("VI".into(), TargetOutcome::Unmanaged("app".to_owned()))]);
    assert_eq!(cluster.lan.take_replies(0), [(1, rejection)]);
    assert_eq!((cluster.holders(), cluster.running(0)), (vec![0], vec!["app", "fs"]));
}

#[test]
fn a_service_that_runs_at_the_end_of_maintenance_is_stopped() {
    let mut cluster = Cluster::new(2);
    let run = |cluster: &mut Cluster, action| {
        let command = OperatorCommand { id: 1, names: Vec::new(), action, info: Arc::default() };
        cluster.lan.send_command(0, command).unwrap();
        cluster.lan.run_for(MONITOR_ROUND);
        (cluster.running(0), cluster.running(1))
    };
    // To vrrpd, a stop without effect is the same as a start by another program.
    cluster.set_agent("app", takeover::Task::Stop, AgentBehavior::FalseSuccess);
    let entered = run(&mut cluster, OperatorAction::EnterMaintenance { release: false, force: false });
    assert_eq!(entered, (vec!["app"], vec!["app", "fs"]));
    cluster.set_agent("app", takeover::Task::Stop, AgentBehavior::Works);
    assert_eq!(run(&mut cluster, OperatorAction::LeaveMaintenance), (vec![], vec!["app", "fs"]));
}

#[test]
fn cleanup_with_the_name_of_the_takeover_forgets_the_failed_stop_of_its_last_service() {
    let only_app =
        "vrrp_service app {\nagent /agent\n}\nvrrp_takeover VI {\nservices {\naddress\napp\n}\n}\n";
    let none = "vrrp_takeover VI {\nservices {\naddress\n}\n}\n";
    let lan = Lan::new(wire([configuration(200, only_app)]).unwrap(), 7, History::default()).unwrap();
    let mut cluster = Cluster { lan };
    cluster.lan.start(0).unwrap();
    cluster.lan.run_for(MONITOR_ROUND);
    cluster.set_agent("app", takeover::Task::Stop, AgentBehavior::Fails);
    cluster.lan.reload(0, configuration(200, none)).unwrap();
    cluster.lan.run_for(MONITOR_ROUND);
    assert!(cluster.takeover(0).removed_service_may_run);
    assert!(matches!(cluster.command(0, "VI", Restart), ServiceOutcome::Unknown(_)));
    assert_eq!(cluster.command(0, "VI", Cleanup), ServiceOutcome::RemovedForgotten);
    assert_eq!(cluster.lan.hosts()[0].engine().unwrap().view().statuses(0, 1)[0].1.takeover, None);
}
