//! `switchover` and `maintenance` for instances with services: the command reports only what it has verified, and is undone
//! when a stop fails here or no peer starts the services.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_control::{Outcome, outcome_of};
use vrrpd_model::config::{Model, OnFail};
use vrrpd_proto::engine::{OperatorAction, OperatorCommand};
use vrrpd_proto::takeover::services::Task::{Start, Stop};
use vrrpd_simulate::lan::{AgentBehavior, Lan, Observer, Step, wire};

use crate::vrrp::harness::action_trace;
use crate::vrrp::harness::conf::{ms, secs};
use crate::vrrp::harness::models::{SERVICES, address, fenced, instance, leased, model, preempting};

const SWITCHOVER: OperatorAction = OperatorAction::SwitchOver { release: false };
const MAINTENANCE: OperatorAction = OperatorAction::EnterMaintenance { release: false, force: false };
const UNFORCED: [OperatorAction; 4] = [
    SWITCHOVER,
    MAINTENANCE,
    OperatorAction::SwitchOver { release: true },
    OperatorAction::EnterMaintenance { release: true, force: false },
];
const NOPREEMPT: &str = " state BACKUP\n nopreempt\n";

/// Records whether a service has ever run on two nodes, and how often a node has released a VIP.
#[derive(Default)]
struct OverlapRecorder {
    ran_twice: bool,
    releases: usize,
}

impl Observer for OverlapRecorder {
    fn observe(&mut self, step: &Step<'_>) {
        action_trace::record(step);
        let nodes_with =
            |name| step.hosts.iter().filter(|host| host.services().any(|one| one == name)).count();
        self.ran_twice |= nodes_with("fs") > 1 || nodes_with("app") > 1;
        self.releases += step.removed.len();
    }
}

struct Cluster {
    lan: Lan<OverlapRecorder>,
}

/// The exit status of a command, its output, and how long it took.
#[derive(Debug)]
struct Reply {
    succeeded: bool,
    text: String,
    took: Duration,
}

fn plain(_: usize, priority: u8) -> Model {
    model(&(instance("VI", 51, "eth0", priority, NOPREEMPT) + SERVICES))
}

fn with_lease(node: usize, priority: u8) -> Model {
    let mut model = fenced(node, priority);
    model.takeovers[0].fence = None;
    model
}

fn vip_last(node: usize, priority: u8) -> Model {
    let mut model = plain(node, priority);
    let takeover = &mut model.takeovers[0];
    takeover.above.append(&mut takeover.below);
    model
}

fn sync_group(_: usize, priority: u8) -> Model {
    let members =
        instance("A", 51, "eth0", priority, NOPREEMPT) + &instance("B", 52, "eth0", priority, NOPREEMPT);
    model(&format!("vrrp_sync_group VI {{\n group {{\n A\n B\n }}\n}}\n{members}{SERVICES}"))
}

type Layout = fn(usize, u8) -> Model;
const LAYOUTS: [(&str, Layout); 4] =
    [("plain", plain), ("lease", with_lease), ("VIP last", vip_last), ("sync group", sync_group)];

impl Cluster {
    /// Starts a simulated cluster in which node 0 has the highest priority and is active.
    fn new(nodes: usize, layout: Layout) -> Self {
        let models = [200, 150, 100]
            .into_iter()
            .take(nodes)
            .enumerate()
            .map(|(node, priority)| layout(node, priority));
        let mut lan = Lan::new(wire(models).unwrap(), 1, OverlapRecorder::default()).unwrap();
        for node in 0..nodes {
            lan.start(node).unwrap();
            lan.run_for(secs(10));
        }
        let cluster = Self { lan };
        assert_eq!(cluster.active(), Some(0));
        cluster
    }

    /// Returns the node that holds the VIP, if it is the only such node and runs both services.
    fn active(&self) -> Option<usize> {
        let [holder] = self.lan.holders(address(51))[..] else { return None };
        self.lan.hosts()[holder.host].services().eq(["app", "fs"]).then_some(holder.host)
    }

    fn send(&mut self, node: usize, task: OperatorAction) {
        self.lan
            .send_command(
                node,
                OperatorCommand { id: 1, names: Vec::new(), action: task, info: Arc::default() },
            )
            .unwrap();
    }

    fn reply(&mut self, node: usize) -> Reply {
        let began = self.lan.now();
        while self.lan.now().since(began) < secs(200) {
            if let Some((_, answer)) = self.lan.take_replies(node).pop() {
                let took = self.lan.now().since(began);
                return match outcome_of(&answer) {
                    Outcome::Done(text) => Reply { succeeded: true, text, took },
                    Outcome::Failed(text) => Reply { succeeded: false, text, took },
                    other => panic!("{other:?}"),
                };
            }
            self.lan.run_for(ms(10));
        }
        panic!("the command did not return");
    }

    fn run(&mut self, node: usize, task: OperatorAction) -> Reply {
        self.send(node, task);
        self.reply(node)
    }

    /// Runs a command on node 0 whose stop of `fs` outlasts it, because a reload raises `stop_timeout` meanwhile.
    fn run_with_overdue_stop(&mut self, task: OperatorAction) -> Reply {
        self.lan.set_agent(0, "fs", Stop, AgentBehavior::Slow(secs(150))).unwrap();
        self.send(0, task);
        let mut model = plain(0, 200);
        Arc::make_mut(&mut model.takeovers[0].above[0]).stop_timeout = secs(300);
        self.lan.reload(0, model).unwrap();
        self.reply(0)
    }

    /// Asserts that the command failed with `words` in its output, and that node 0 is still active and stays
    /// active.
    #[track_caller]
    fn assert_undone(&mut self, reply: &Reply, words: &str, case: &str) {
        assert!(!reply.succeeded && reply.text.contains(words), "{case}: {reply:?}");
        assert_eq!(self.active(), Some(0), "{case}: {reply:?}");
        assert!(self.lan.hosts()[0].admin_states().is_empty(), "{case}");
        let releases = self.lan.observer.releases;
        self.lan.run_for(secs(100));
        assert_eq!((self.active(), self.lan.observer.releases), (Some(0), releases), "{case}");
        assert!(!self.lan.observer.ran_twice, "{case}");
    }
}

#[test]
fn a_healthy_move_returns_when_the_last_service_has_started_on_the_peer() {
    for (case, layout) in LAYOUTS {
        for task in UNFORCED {
            let mut cluster = Cluster::new(2, layout);
            cluster.lan.set_agent(1, "app", Start, AgentBehavior::Sluggish).unwrap();
            let reply = cluster.run(0, task);
            assert!(
                reply.succeeded && reply.text.contains("is MASTER with priority 150"),
                "{case}: {reply:?}"
            );
            assert!((secs(3)..ms(3_500)).contains(&reply.took), "{case}: {reply:?}");
            assert_eq!(cluster.active(), Some(1), "{case}");
        }
    }
}

#[test]
fn a_peer_with_no_service_after_the_vip_confirms_at_once() {
    let reordered: Layout = |node, priority| [plain, vip_last][node](node, priority);
    let lease_only: Layout =
        |node, priority| if node == 0 { with_lease(node, priority) } else { leased(priority, "") };
    for layout in [reordered, lease_only] {
        let reply = Cluster::new(2, layout).run(0, SWITCHOVER);
        assert!(reply.succeeded && reply.took < secs(2), "{reply:?}");
    }
}

#[test]
fn a_failed_stop_keeps_the_node_master_and_restarts_the_other_services() {
    for (case, layout) in LAYOUTS {
        for (service, behavior, cause) in
            [("fs", AgentBehavior::Fails, "exited with status 1"), ("app", AgentBehavior::Hangs, "timed out")]
        {
            for task in UNFORCED {
                let mut cluster = Cluster::new(2, layout);
                cluster.lan.set_agent(0, service, Stop, behavior).unwrap();
                let reply = cluster.run(0, task);
                cluster.assert_undone(
                    &reply,
                    &format!("service {service} failed to stop (stop {cause}"),
                    case,
                );
                cluster.lan.set_agent(0, service, Stop, AgentBehavior::Works).unwrap();
                assert!(cluster.run(0, task).succeeded, "{case}: after the repair");
            }
        }
    }
}

#[test]
fn a_switchover_is_undone_if_the_services_do_not_stop_in_time() {
    let mut cluster = Cluster::new(2, plain);
    let reply = cluster.run_with_overdue_stop(SWITCHOVER);
    cluster.assert_undone(&reply, "did not stop within their timeouts", "overdue stop");
}

#[test]
fn forced_maintenance_takes_effect_even_if_the_services_do_not_stop_in_time() {
    let mut cluster = Cluster::new(1, plain);
    let reply =
        cluster.run_with_overdue_stop(OperatorAction::EnterMaintenance { release: false, force: true });
    assert!(reply.succeeded && reply.text.contains("is in maintenance because of --force"), "{reply:?}");
    assert!(cluster.lan.hosts()[0].engine().unwrap().instances().all(|instance| !instance.is_master()));
}

#[test]
fn force_moves_the_vip_after_a_failed_stop_and_names_the_service() {
    let maintenance = |release| OperatorAction::EnterMaintenance { release, force: true };
    for task in [OperatorAction::ForceSwitchOver { release: false }, maintenance(false), maintenance(true)] {
        let mut cluster = Cluster::new(2, plain);
        cluster.lan.set_agent(0, "app", Stop, AgentBehavior::Fails).unwrap();
        let reply = cluster.run(0, task);
        assert!(reply.succeeded && reply.text.contains("service app failed to stop"), "{reply:?}");
        assert_eq!(cluster.active(), Some(1), "{task:?}");
    }
}

#[test]
fn a_failed_stop_does_not_block_a_node_that_can_be_fenced() {
    let mut cluster = Cluster::new(2, fenced);
    cluster.lan.set_agent(0, "fs", Stop, AgentBehavior::Fails).unwrap();
    cluster.send(0, SWITCHOVER);
    cluster.lan.run_for(secs(20));
    assert_eq!(
        (cluster.active(), cluster.lan.fence_count, cluster.lan.observer.ran_twice),
        (Some(1), 1, false)
    );
}

#[test]
fn a_failed_stop_blocks_a_node_whose_fence_agent_is_known_to_fail() {
    let mut cluster = Cluster::new(2, fenced);
    cluster.lan.fence_agents = AgentBehavior::Fails;
    cluster.lan.run_for(secs(130));
    cluster.lan.set_agent(0, "fs", Stop, AgentBehavior::Fails).unwrap();
    let reply = cluster.run(0, SWITCHOVER);
    cluster.assert_undone(&reply, "service fs failed to stop", "broken fence");
}

#[test]
fn a_master_whose_stop_fails_does_not_give_way_or_try_again() {
    let mut cluster = Cluster::new(2, |node, priority| preempting(with_lease(node, priority)));
    assert!(cluster.run(0, SWITCHOVER).text.contains("switchover --back VI"));
    cluster.lan.set_agent(1, "fs", Stop, AgentBehavior::Fails).unwrap();
    cluster.lan.observer.releases = 0;
    assert!(!cluster.run(0, OperatorAction::Return).succeeded);
    cluster.lan.run_for(secs(1_000));
    assert_eq!((cluster.active(), cluster.lan.observer.releases), (Some(1), 1));
    assert!(!cluster.lan.observer.ran_twice);
}

#[test]
fn the_vip_is_taken_back_when_a_service_fails_to_start_on_the_peer() {
    for (case, layout) in LAYOUTS {
        for (service, behavior) in
            [("fs", AgentBehavior::Fails), ("app", AgentBehavior::Fails), ("app", AgentBehavior::Hangs)]
        {
            for (task, drops_announcements) in
                [(SWITCHOVER, false), (MAINTENANCE, false), (MAINTENANCE, true)]
            {
                let mut cluster = Cluster::new(2, layout);
                cluster.lan.network.drops_announcements = drops_announcements;
                cluster.lan.set_agent(1, service, Start, behavior).unwrap();
                cluster.lan.set_agent(1, service, Stop, AgentBehavior::Sluggish).unwrap();
                let reply = cluster.run(0, task);
                cluster.assert_undone(&reply, "took over, but released the VIP", case);
            }
        }
    }
}

#[test]
fn the_vip_is_taken_back_when_the_peer_dies_while_starting_or_is_absent() {
    for (case, layout) in LAYOUTS {
        for (delay, words) in [(ms(0), "no other node took over"), (secs(2), "stopped advertising")] {
            let mut cluster = Cluster::new(2, layout);
            cluster.lan.set_agent(1, "app", Start, AgentBehavior::Sluggish).unwrap();
            cluster.send(0, MAINTENANCE);
            cluster.lan.run_for(delay);
            cluster.lan.crash(1).unwrap();
            let reply = cluster.reply(0);
            cluster.assert_undone(&reply, words, case);
        }
    }
}

#[test]
fn a_repaired_peer_takes_over_alone_while_it_still_has_the_lowest_priority() {
    let mut cluster = Cluster::new(2, plain);
    cluster.lan.set_agent(1, "fs", Start, AgentBehavior::Fails).unwrap();
    let reply = cluster.run(0, SWITCHOVER);
    cluster.assert_undone(&reply, "released the VIP", "before the repair");
    cluster.lan.set_agent(1, "fs", Start, AgentBehavior::Works).unwrap();
    let reply = cluster.run(0, SWITCHOVER);
    assert!(reply.succeeded && !cluster.lan.observer.ran_twice, "{reply:?}");
    assert_eq!(cluster.active(), Some(1));
}

#[test]
fn a_third_node_completes_the_move_when_the_second_fails() {
    for (case, layout) in LAYOUTS {
        let mut cluster = Cluster::new(3, layout);
        cluster.lan.set_agent(1, "app", Start, AgentBehavior::Fails).unwrap();
        let reply = cluster.run(0, MAINTENANCE);
        assert_eq!((reply.succeeded, cluster.active()), (true, Some(2)), "{case}: {reply:?}");

        let mut cluster = Cluster::new(3, layout);
        for node in [1, 2] {
            cluster.lan.set_agent(node, "app", Start, AgentBehavior::Fails).unwrap();
        }
        let reply = cluster.run(0, MAINTENANCE);
        cluster.assert_undone(&reply, "took over, but released the VIP", case);
    }
}

#[test]
fn without_a_confirmation_the_command_waits_out_the_timeouts_and_reports_that() {
    let unicast = |node, priority| {
        let lines = format!("{NOPREEMPT} unicast_peer {{\n  198.51.100.{}\n }}\n", 2 - node);
        model(&(instance("VI", 51, "eth0", priority, &lines) + SERVICES))
    };
    let mut cluster = Cluster::new(2, unicast);
    cluster.lan.network.drops_announcements = true;
    let reply = cluster.run(0, MAINTENANCE);
    assert!(reply.succeeded && reply.text.contains("did not arrive") && reply.took > secs(12), "{reply:?}");
    assert_eq!(cluster.active(), Some(1));
}

#[test]
fn a_peer_that_advertises_but_can_neither_start_nor_stop_is_not_reported_as_success() {
    let mut cluster = Cluster::new(2, plain);
    cluster.lan.set_agent(1, "fs", Start, AgentBehavior::Fails).unwrap();
    cluster.lan.set_agent(1, "fs", Stop, AgentBehavior::Fails).unwrap();
    let reply = cluster.run(0, MAINTENANCE);
    assert!(!reply.succeeded && reply.text.contains("has not announced the VIP"), "{reply:?}");
    cluster.lan.set_agent(1, "fs", Stop, AgentBehavior::Works).unwrap();
    cluster.lan.run_for(secs(70));
    assert_eq!(cluster.active(), Some(0), "the maintenance was undone");
}

#[test]
fn a_peer_that_keeps_retrying_a_start_is_not_reported_as_success() {
    let retrying = |node, priority| {
        let mut model = vip_last(node, priority);
        Arc::make_mut(&mut model.takeovers[0].above[0]).on_fail = OnFail::Retry;
        model
    };
    let mut cluster = Cluster::new(2, retrying);
    let reply = cluster.run(0, SWITCHOVER);
    assert!(reply.succeeded && reply.took < secs(3), "{reply:?}");
    cluster.lan.set_agent(0, "fs", Start, AgentBehavior::Fails).unwrap();
    let reply = cluster.run(1, SWITCHOVER);
    assert!(!reply.succeeded && reply.text.contains("on_fail retry"), "{reply:?}");
}

#[test]
fn forced_maintenance_stays_in_effect_and_reports_that_the_peer_failed() {
    for release in [false, true] {
        let mut cluster = Cluster::new(2, plain);
        cluster.lan.set_agent(1, "fs", Start, AgentBehavior::Fails).unwrap();
        let reply = cluster.run(0, OperatorAction::EnterMaintenance { release, force: true });
        assert!(reply.text.contains("no node is known to hold the VIP"), "{reply:?}");
        cluster.lan.run_for(secs(30));
        assert_eq!(cluster.lan.hosts()[0].services().count(), 0);
    }
}

#[test]
fn a_move_waits_for_a_start_that_is_still_running() {
    let mut cluster = Cluster::new(2, plain);
    cluster.lan.set_agent(1, "fs", Start, AgentBehavior::Sluggish).unwrap();
    cluster.send(0, SWITCHOVER);
    cluster.lan.run_for(ms(1_500));
    assert!(cluster.lan.hosts()[1].services().eq(["fs"]));
    let second = cluster.run(1, MAINTENANCE);
    assert!(second.succeeded, "{second:?}");
    cluster.lan.run_for(ms(10));
    let first = cluster.reply(0);
    cluster.assert_undone(&first, "released the VIP", "both nodes move");
}

#[test]
fn switchover_back_succeeds_only_when_the_services_run_here() {
    for behavior in [AgentBehavior::Sluggish, AgentBehavior::Fails] {
        let mut cluster = Cluster::new(2, |node, priority| preempting(with_lease(node, priority)));
        assert!(cluster.run(0, SWITCHOVER).succeeded);
        cluster.lan.set_agent(0, "app", Start, behavior).unwrap();
        let reply = cluster.run(0, OperatorAction::Return);
        if behavior == AgentBehavior::Fails {
            assert!(!reply.succeeded && reply.text.contains("service app failed to start"), "{reply:?}");
        } else {
            assert!(reply.succeeded, "{reply:?}");
            let engine = cluster.lan.hosts()[0].engine().unwrap();
            assert!(
                engine
                    .view()
                    .services()
                    .all(|(_, condition)| condition == vrrpd_proto::takeover::services::Condition::Running)
            );
        }
    }
}

#[test]
fn maintenance_off_ends_the_wait_for_the_peer() {
    let mut cluster = Cluster::new(2, plain);
    cluster.lan.network.drops_announcements = true;
    cluster.send(0, MAINTENANCE);
    cluster.lan.run_for(secs(5));
    cluster.send(0, OperatorAction::LeaveMaintenance);
    let outcomes: Vec<_> = cluster.lan.take_replies(0).iter().map(|(_, answer)| outcome_of(answer)).collect();
    assert!(matches!(outcomes[..], [Outcome::Failed(_), Outcome::Done(_)]), "{outcomes:?}");
    cluster.lan.run_for(secs(60));
    assert!(cluster.lan.hosts()[0].admin_states().is_empty());
}

#[test]
fn the_recommended_command_brings_the_vip_back() {
    for lines in ["", NOPREEMPT] {
        let models = [200, 100].map(|priority| model(&instance("VI", 51, "eth0", priority, lines)));
        let mut cluster =
            Cluster { lan: Lan::new(wire(models).unwrap(), 1, OverlapRecorder::default()).unwrap() };
        (0..2).for_each(|node| cluster.lan.start(node).unwrap());
        cluster.lan.run_for(secs(10));
        // The second round starts on the lower-priority node, which cannot preempt either.
        for (node, peer) in [(0, 1), (1, 0)] {
            let recommends_back = cluster.run(node, SWITCHOVER).text.contains("--back");
            assert_eq!(recommends_back, lines.is_empty() && node == 0);
            let reply = if recommends_back {
                cluster.run(node, OperatorAction::Return)
            } else {
                cluster.run(peer, SWITCHOVER)
            };
            assert!(reply.succeeded, "{reply:?}");
            cluster.lan.run_for(secs(5));
            assert_eq!(cluster.lan.holders(address(51))[0].host, node);
            assert!(cluster.run(node, SWITCHOVER).succeeded);
            cluster.lan.run_for(secs(5));
        }
    }
}

#[test]
fn forced_maintenance_with_release_waits_only_briefly_if_no_peer_reacts() {
    for (case, layout) in LAYOUTS {
        let mut cluster = Cluster::new(1, layout);
        let reply = cluster.run(0, OperatorAction::EnterMaintenance { release: true, force: true });
        assert!(reply.succeeded && reply.took < secs(4), "{case}: {reply:?}");
        assert_eq!(cluster.lan.hosts()[0].services().count(), 0, "{case}");
        assert!(cluster.lan.holders(address(51)).is_empty(), "{case}");
    }
}
