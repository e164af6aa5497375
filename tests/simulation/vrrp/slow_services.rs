//! Services that need longer to start or stop than the default timeout of 20 s.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_control::{Outcome, outcome_of};
use vrrpd_model::config::{Agent, Model};
use vrrpd_proto::engine::{OperatorAction, OperatorCommand};
use vrrpd_proto::takeover::services::Task;
use vrrpd_simulate::lan::{AgentBehavior, Lan, Observer, Step, wire};

use super::harness::conf::secs;
use super::harness::models::{address, instance, model};

const NOPREEMPT: &str = " state BACKUP\n nopreempt\n";

/// Checks after every event that the service runs on at most one node.
struct RunsOnce;

impl Observer for RunsOnce {
    fn observe(&mut self, step: &Step<'_>) {
        let nodes = step.hosts.iter().filter(|host| host.services().next().is_some()).count();
        assert!(nodes <= 1, "the service runs on {nodes} nodes at {}", step.at);
    }
}

fn node(priority: u8, instance_lines: &str, service_lines: &str) -> Model {
    let service = format!("vrrp_service db {{\n agent /agent\n {service_lines}\n}}\n");
    let takeover = "vrrp_takeover VI {\n services {\n db\n address\n }\n}\n";
    model(&(instance("VI", 51, "eth0", priority, instance_lines) + &service + takeover))
}

fn node_with_unit(priority: u8) -> Model {
    let mut model = node(priority, "", "");
    Arc::make_mut(&mut model.takeovers[0].above[0]).agent = Agent::Systemd("db.service".to_owned());
    model
}

struct Pair {
    lan: Lan<RunsOnce>,
}

impl Pair {
    /// Starts two nodes, on each of which `task` takes `duration`.
    fn start(model_of: impl Fn(u8) -> Model, task: Task, duration: Duration) -> Self {
        let mut lan = Lan::new(wire([200, 100].map(model_of)).unwrap(), 1, RunsOnce).unwrap();
        for host in 0..2 {
            lan.set_agent(host, "db", task, AgentBehavior::Slow(duration)).unwrap();
            lan.start(host).unwrap();
        }
        Self { lan }
    }

    /// Returns the node that holds the VIP and runs the service.
    fn active(&self) -> Option<usize> {
        let [holder] = self.lan.holders(address(51))[..] else { return None };
        self.lan.hosts()[holder.host].services().eq(["db"]).then_some(holder.host)
    }

    fn active_within(&mut self, limit: Duration) -> Option<usize> {
        let end = self.lan.now() + limit;
        while self.active().is_none() && self.lan.now() < end {
            self.lan.run_for(secs(1));
        }
        self.active()
    }

    fn switch_over(&mut self, host: usize) -> Outcome {
        let action = OperatorAction::SwitchOver { release: false };
        let command = OperatorCommand { id: 1, names: Vec::new(), action, info: Arc::default() };
        self.lan.send_command(host, command).unwrap();
        for _ in 0..3_600 {
            self.lan.run_for(secs(1));
            if let Some((_, reply)) = self.lan.take_replies(host).pop() {
                return outcome_of(&reply);
            }
        }
        panic!("the command did not return");
    }
}

#[test]
fn a_pair_whose_service_starts_slowly_ends_up_serving() {
    for (lines, needed, limit) in [("", 23, 80), ("", 90, 420), (NOPREEMPT, 90, 420)] {
        let mut pair = Pair::start(|priority| node(priority, lines, ""), Task::Start, secs(needed));
        assert!(pair.active_within(secs(limit)).is_some(), "{needed} s, {lines:?}");

        // The service may move when a penalty expires, after 600 s.
        pair.lan.run_for(secs(900));
        assert!(pair.active().is_some(), "{needed} s, {lines:?}");
    }
}

#[test]
fn a_configured_timeout_is_never_raised() {
    let mut pair = Pair::start(|priority| node(priority, "", "start_timeout 20"), Task::Start, secs(23));
    assert_eq!(pair.active_within(secs(300)), None);
}

#[test]
fn a_raised_timeout_survives_reloads_and_new_processes() {
    type Interruption = fn(&mut Lan<RunsOnce>, usize);
    let interruptions: [(&str, Interruption); 3] = [
        ("reload", |lan, host| {
            for lines in ["interval 5", ""] {
                lan.reload(host, node([200, 100][host], "", lines)).unwrap();
            }
        }),
        ("upgrade", |lan, host| lan.upgrade(host).unwrap()),
        ("crash", |lan, host| {
            lan.kill_worker(host).unwrap();
            lan.respawn_worker(host).unwrap();
        }),
    ];
    for (name, interrupt) in interruptions {
        let mut pair = Pair::start(|priority| node(priority, "", ""), Task::Start, secs(90));
        let is_served = (0..30).any(|_| {
            let active = pair.active_within(secs(15));
            interrupt(&mut pair.lan, 0);
            interrupt(&mut pair.lan, 1);
            active.is_some()
        });
        assert!(is_served, "{name}");
    }
}

#[test]
fn a_switchover_with_a_slow_stop_eventually_succeeds() {
    let mut pair = Pair::start(|priority| node(priority, NOPREEMPT, ""), Task::Stop, secs(50));
    assert_eq!(pair.active_within(secs(10)), Some(0));

    for (limit, moves) in [(20, false), (40, false), (80, true)] {
        let outcome = pair.switch_over(0);
        assert_eq!(matches!(outcome, Outcome::Done(_)), moves, "{limit} s: {outcome:?}");
    }
    assert_eq!(pair.active(), Some(1));
}

#[test]
fn a_switchover_with_a_slow_start_eventually_succeeds() {
    let mut pair = Pair::start(|priority| node(priority, NOPREEMPT, ""), Task::Start, secs(90));
    let first = pair.active_within(secs(420)).unwrap();

    let has_moved = (0..3).any(|_| {
        pair.lan.run_for(secs(900));
        assert_eq!(pair.active(), Some(first));
        matches!(pair.switch_over(first), Outcome::Done(_))
    });
    assert!(has_moved);
    assert_eq!(pair.active(), Some(1 - first));
}

#[test]
fn a_switchover_to_a_broken_agent_is_undone_after_the_default_timeouts() {
    let mut pair = Pair::start(|priority| node(priority, "", ""), Task::Start, secs(1));
    assert_eq!(pair.active_within(secs(10)), Some(0));
    for task in [Task::Start, Task::Stop] {
        pair.lan.set_agent(1, "db", task, AgentBehavior::Fails).unwrap();
    }

    let began = pair.lan.now();
    let outcome = pair.switch_over(0);
    assert!(!matches!(outcome, Outcome::Done(_)), "{outcome:?}");
    assert!(pair.lan.now() < began + secs(90), "{}", pair.lan.now());
}

#[test]
fn a_unit_gets_its_time_in_the_first_attempt_and_in_a_switchover() {
    let mut pair = Pair::start(node_with_unit, Task::Start, secs(300));
    assert_eq!(pair.active_within(secs(310)), Some(0));

    pair.lan.set_agent(0, "db", Task::Stop, AgentBehavior::Slow(secs(300))).unwrap();
    let outcome = pair.switch_over(0);
    assert!(matches!(outcome, Outcome::Done(_)), "{outcome:?}");
    assert_eq!(pair.active(), Some(1));
}

#[test]
fn a_hung_start_of_a_unit_still_fails_over() {
    let mut pair = Pair::start(node_with_unit, Task::Start, secs(1));
    pair.lan.set_agent(0, "db", Task::Start, AgentBehavior::Hangs).unwrap();
    assert_eq!(pair.active_within(secs(930)), Some(1));
}
