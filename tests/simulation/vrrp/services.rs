//! Simulation tests for services that move with a VIP. They check that an orderly handover never runs a service on two
//! nodes, and that no node waits forever.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::units::IfName;
use vrrpd_proto::engine::{CommandInfo, OperatorAction, OperatorCommand};
use vrrpd_proto::takeover::services as takeover;
use vrrpd_proto::vrrp::State;
use vrrpd_simulate::lan::{AgentBehavior, Cause, HostState, Lan, Observer, Random, Step, wire};

use super::harness::action_trace;
use super::harness::conf::{ms, secs};
use super::harness::models::{SERVICES, address, instance, model};

const HOUR: Duration = secs(3_600);

/// Checks after every event that no service runs on two nodes, and that no node holds the VIP without running
/// the service `fs`.
#[derive(Default)]
struct Invariants {
    /// Whether services may run on two nodes at once, because a node lost the VIP before it could stop them.
    is_forced: bool,
    /// Allows a node to hold the VIP without running the service `fs`, in tests where a service or an agent
    /// fails.
    is_unsure: bool,
}

impl Observer for Invariants {
    fn observe(&mut self, step: &Step<'_>) {
        action_trace::record(step);
        if matches!(step.cause, Cause::Setup) {
            return;
        }
        for service in ["fs", "app"] {
            let there = step.hosts.iter().filter(|host| host.services().any(|one| one == service)).count();
            assert!(
                there <= 1 || self.is_forced,
                "{service} runs on {there} nodes at {} after {:?}",
                step.at,
                step.cause
            );
        }
        let host = &step.hosts[step.host];
        let holds = host.holds_since(address(51)).is_some();
        assert!(!holds || self.is_unsure || host.services().any(|one| one == "fs"), "no fs at {}", step.at);
    }
}

fn pair(more: &str) -> Lan<Invariants> {
    let text = |priority| instance("VI", 51, "eth0", priority, more) + SERVICES;
    let machines = wire([200, 100].map(|priority| model(&text(priority)))).unwrap();
    let mut lan = Lan::new(machines, 7, Invariants::default()).unwrap();
    lan.start(0).unwrap();
    lan.settle(HOUR).unwrap();
    lan.start(1).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan), [0]);
    lan
}

/// Returns the nodes that hold the VIP. Asserts that exactly those nodes run the services.
fn holders(lan: &Lan<Invariants>) -> Vec<usize> {
    let holders: Vec<usize> = lan.holders(address(51)).into_iter().map(|holder| holder.host).collect();
    for (number, host) in lan.hosts().iter().enumerate() {
        let services: Vec<&str> = host.services().collect();
        let wanted: &[&str] = if holders.contains(&number) { &["app", "fs"] } else { &[] };
        assert_eq!(services, wanted, "host {number} of {holders:?}");
    }
    holders
}

fn command(lan: &mut Lan<Invariants>, host: usize, task: OperatorAction) {
    lan.send_command(
        host,
        OperatorCommand { id: 1, names: Vec::new(), action: task, info: Arc::<CommandInfo>::default() },
    )
    .unwrap();
}

#[test]
fn services_stop_before_the_vip_is_removed_and_start_before_it_is_added() {
    let mut lan = pair("");
    command(&mut lan, 0, OperatorAction::SwitchOver { release: false });
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan), [1], "after a switchover");
    command(&mut lan, 1, OperatorAction::EnterMaintenance { release: false, force: false });
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan), [0], "the other one is in maintenance");
    command(&mut lan, 1, OperatorAction::LeaveMaintenance);
    lan.stop(0).unwrap();
    assert_eq!(lan.hosts()[0].state(), HostState::Running, "it waits for its services");
    lan.settle(HOUR).unwrap();
    assert_eq!((holders(&lan), lan.hosts()[0].state()), (vec![1], HostState::Stopped));
}

#[test]
fn a_node_whose_services_do_not_start_leaves_the_vip_to_its_peer() {
    for behavior in [AgentBehavior::Fails, AgentBehavior::Hangs] {
        let mut lan = pair(" nopreempt\n state BACKUP\n");
        lan.set_agent(0, "fs", takeover::Task::Start, behavior).unwrap();
        lan.end_service(0, "fs").unwrap();
        lan.observer.is_unsure = true;
        lan.settle(HOUR).unwrap();
        assert_eq!(holders(&lan), [1], "{behavior:?}");
    }
}

#[test]
fn three_failures_reach_the_limit_and_count_until_they_expire() {
    let mut lan = pair("");
    for failure in 1..=3 {
        lan.observer.is_unsure = true;
        lan.end_service(0, "app").unwrap();
        lan.run_for(secs(12));
        assert_eq!(holders(&lan), [usize::from(failure == 3)], "failure {failure}");
    }
    lan.run_for(secs(560));
    assert_eq!(holders(&lan), [1], "they count still");
    lan.run_for(secs(60));
    assert_eq!(holders(&lan), [0], "they are forgotten");
}

#[test]
fn the_last_node_keeps_retrying() {
    let mut lan = pair("");
    lan.crash(1).unwrap();
    lan.set_agent(0, "fs", takeover::Task::Start, AgentBehavior::Fails).unwrap();
    lan.end_service(0, "fs").unwrap();
    lan.observer.is_unsure = true;
    lan.run_for(secs(60));
    assert!(holders(&lan).is_empty());
    lan.set_agent(0, "fs", takeover::Task::Start, AgentBehavior::Works).unwrap();
    lan.run_for(secs(70));
    assert_eq!(holders(&lan), [0]);
}

#[test]
fn a_worker_crash_stops_no_service() {
    let mut lan = pair("");
    lan.kill_worker(0).unwrap();
    lan.respawn_worker(0).unwrap();
    lan.run_for(secs(10));
    assert_eq!(holders(&lan), [0]);
    // Crash the worker during a switchover, while no node holds the VIP.
    command(&mut lan, 0, OperatorAction::SwitchOver { release: false });
    lan.run_for(ms(450));
    lan.kill_worker(0).unwrap();
    lan.respawn_worker(0).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan).len(), 1);
}

#[test]
fn under_random_commands_a_service_never_runs_twice_and_one_node_recovers() {
    for seed in 0..200 {
        let mut random = Random::new(seed);
        let mut lan = pair(" nopreempt\n state BACKUP\n");
        for _ in 0..12 {
            let host = random.below(2);
            let runs = lan.hosts()[host].state() == HostState::Running;
            match random.below(6) {
                0 if runs => {
                    command(&mut lan, host, OperatorAction::SwitchOver { release: random.below(2) == 0 })
                }
                1 if runs => {
                    command(&mut lan, host, OperatorAction::EnterMaintenance { release: false, force: false })
                }
                2 if runs => command(&mut lan, host, OperatorAction::LeaveMaintenance),
                3 if runs => lan.stop(host).unwrap(),
                4 if !runs => lan.start(host).unwrap(),
                5 => {
                    lan.observer.is_unsure = true;
                    let service = ["fs", "app"][random.below(2)];
                    lan.end_service(host, service).unwrap();
                }
                _ => {}
            }
            lan.run_for(ms([100, 300, 1_000, 5_000, 20_000][random.below(5)]));
        }
        lan.run_for(secs(60));
        for host in 0..2 {
            if lan.hosts()[host].state() != HostState::Running {
                lan.start(host).unwrap();
            }
            command(&mut lan, host, OperatorAction::LeaveMaintenance);
        }
        lan.run_for(secs(1_000));
        assert_eq!(holders(&lan).len(), 1, "seed {seed}");
    }
}

#[test]
fn a_lost_link_removes_the_vip_before_the_services_stop() {
    let mut lan = pair("");
    lan.observer.is_forced = true;
    let eth0 = IfName::new("eth0").unwrap();
    lan.set_link(0, &eth0, false).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan), [1]);
    lan.set_link(0, &eth0, true).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan), [0]);
}

#[test]
fn a_hung_stop_blocks_neither_the_shutdown_nor_the_peer() {
    let mut lan = pair("");
    lan.set_agent(0, "fs", takeover::Task::Stop, AgentBehavior::Hangs).unwrap();
    lan.observer.is_forced = true;
    lan.stop(0).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(lan.hosts()[0].state(), HostState::Stopped);
    assert!(lan.hosts()[0].services().eq(["fs"]) && lan.hosts()[1].services().eq(["app", "fs"]));
}

const NOPREEMPT: &str = " nopreempt\n state BACKUP\n";

/// A sync group of two instances, of which the second tracks a file.
fn tracking_pair() -> Lan<Invariants> {
    let text = |priority| {
        let tracks = format!("{NOPREEMPT} track_file {{\n  standby\n }}\n");
        "track_file standby {\n file /run/standby\n weight 0\n}\nvrrp_sync_group G {\n group {\n  VI\n  inner\n }\n}\n"
            .to_owned()
            + &instance("VI", 51, "eth0", priority, NOPREEMPT)
            + &instance("inner", 52, "eth1", priority, &tracks)
            + &SERVICES.replace("vrrp_takeover VI", "vrrp_takeover G")
    };
    let machines = wire([200, 100].map(|priority| model(&text(priority)))).unwrap();
    let mut lan = Lan::new(machines, 7, Invariants::default()).unwrap();
    for host in 0..2 {
        lan.start(host).unwrap();
        lan.settle(HOUR).unwrap();
        for service in ["fs", "app"] {
            lan.set_agent(host, service, takeover::Task::Stop, AgentBehavior::Slow(ms(2_900))).unwrap();
        }
    }
    assert_eq!(holders(&lan), [0]);
    lan
}

#[test]
fn a_master_with_a_failed_check_advertises_until_its_services_have_stopped() {
    let mut lan = tracking_pair();
    lan.set_file(0, "/run/standby", 1).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan), [1]);
}

#[test]
fn a_check_that_recovers_while_the_services_stop_leaves_the_vip_in_place() {
    let mut lan = tracking_pair();
    lan.set_file(0, "/run/standby", 1).unwrap();
    lan.run_for(secs(4));
    lan.set_file(0, "/run/standby", 0).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan), [0]);
}

#[test]
fn a_group_that_loses_one_link_advertises_on_the_other_until_its_services_have_stopped() {
    let mut lan = tracking_pair();
    lan.set_link(0, &IfName::new("eth1").unwrap(), false).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan), [1]);
}

#[test]
fn a_vip_that_another_program_removes_is_restored_without_a_failover() {
    let mut lan = tracking_pair();
    lan.remove_address(0, address(51)).unwrap();
    lan.settle(HOUR).unwrap();
    assert_eq!(holders(&lan), [0]);
}

#[test]
fn a_service_that_starts_nowhere_is_retried_ever_less_often() {
    let mut lan = pair(NOPREEMPT);
    lan.observer.is_unsure = true;
    for host in 0..2 {
        lan.set_agent(host, "fs", takeover::Task::Start, AgentBehavior::Fails).unwrap();
    }
    lan.end_service(0, "fs").unwrap();
    let mut starts_in = |time: Duration| {
        let mut starts = 0;
        let mut was_starting = false;
        for _ in 0..time.as_millis() / 100 {
            lan.run_for(ms(100));
            let mut actions = lan.hosts().iter().flat_map(|host| host.agent_actions());
            let is_starting = actions.any(|(_, task)| task == takeover::Task::Start);
            starts += u32::from(is_starting && !was_starting);
            was_starting = is_starting;
        }
        starts
    };
    assert!((8..=14).contains(&starts_in(secs(120))));
    assert!((8..=10).contains(&starts_in(secs(300))), "each node tries once a minute");
}

#[test]
fn a_master_that_is_preempted_while_it_stops_its_services_for_a_fault_enters_fault() {
    let mut lan = pair("track_interface {\n eth1\n}");
    let eth1 = IfName::new("eth1").unwrap();
    lan.set_link(0, &eth1, false).unwrap();
    lan.settle(HOUR).unwrap();
    lan.set_agent(1, "app", takeover::Task::Stop, AgentBehavior::Sluggish).unwrap();
    // Node 0 preempts 3.2 s after its recovery.
    lan.set_link(0, &eth1, true).unwrap();
    lan.run_for(secs(2));
    lan.set_link(1, &eth1, false).unwrap();
    lan.run_for(secs(20));
    let state = lan.hosts()[1].engine().unwrap().instances().next().unwrap().state();
    assert_eq!((holders(&lan), state), (vec![0], State::Fault));
}
