//! Services with fencing. Under any faults they never run on two nodes, unless a fence agent reports a false
//! success, and in the end they run on one.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Model, StoreLoss, VrrpTakeover};
use vrrpd_proto::engine::{CommandInfo, OperatorAction, OperatorCommand, OperatorReply, TargetOutcome};
use vrrpd_proto::takeover::fence::ConfirmationResult;
use vrrpd_proto::takeover::services as takeover;
use vrrpd_proto::vrrp::State;
use vrrpd_simulate::lan::{AgentBehavior, Cause, HostState, Lan, Observer, Random, Step, wire};

use super::harness::action_trace;
use super::harness::conf::{ms, secs};
use super::harness::faults::{inject_fault, repair_all};
use super::harness::models::{address, fenced, instance, model, preempting};
use super::harness::seeds::seeds;

/// Checks after every event that no service runs on two nodes, including suspended nodes.
#[derive(Default)]
pub(crate) struct Invariants {
    seed: u64,
    /// Allows a service to run on two nodes, in tests where fencing is expected to be ineffective.
    allows_overlap: bool,
    last: Vec<String>,
}

impl Observer for Invariants {
    fn observe(&mut self, step: &Step<'_>) {
        action_trace::record(step);
        if !matches!(step.cause, Cause::Setup) && std::env::var("SHOW").is_ok() {
            self.last.push(format!("{} host {} {:?} {:?}", step.at, step.host, step.cause, step.actions));
        }
        for service in ["fs", "app"] {
            let runs = |host: &&vrrpd_simulate::lan::Host| host.services().any(|one| one == service);
            if step.hosts.iter().filter(runs).count() > 1 && !self.allows_overlap {
                let last = self.last.len().saturating_sub(80);
                panic!(
                    "seed {}: {service} runs twice at {}\n{}",
                    self.seed,
                    step.at,
                    self.last[last..].join("\n")
                );
            }
        }
    }
}

fn nodes(seed: u64) -> Lan<Invariants> {
    nodes_of(seed, &fenced)
}

pub(crate) fn nodes_of(seed: u64, model: &dyn Fn(usize, u8) -> Model) -> Lan<Invariants> {
    let machines = wire([(0, 200), (1, 150), (2, 100)].map(|(own, priority)| model(own, priority))).unwrap();
    let mut lan = Lan::new(machines, seed, Invariants { seed, ..Invariants::default() }).unwrap();
    (0..3).for_each(|host| lan.start(host).unwrap());
    lan.run_for(secs(15));
    assert_eq!(active_node(&lan), Some(0));
    lan
}

/// Returns the only node that holds the VIP, if it also runs both services.
pub(crate) fn active_node(lan: &Lan<Invariants>) -> Option<usize> {
    let [holder] = lan.holders(address(51))[..] else { return None };
    lan.hosts()[holder.host].services().eq(["app", "fs"]).then_some(holder.host)
}

/// Whether `host` is waiting for another node to be fenced.
pub(crate) fn is_waiting_for_fence(lan: &Lan<Invariants>, host: usize) -> bool {
    let engine = lan.hosts()[host].engine();
    engine.is_some_and(|engine| engine.view().statuses(0, 1)[0].1.waits_for_fence.is_some())
}

/// Runs until a node other than `before` is active. Returns that node and the time it took.
pub(crate) fn await_next_active(
    lan: &mut Lan<Invariants>,
    before: Option<usize>,
    limit: Duration,
) -> (usize, Duration) {
    let began = lan.now();
    loop {
        lan.run_for(ms(10));
        let took = lan.now().since(began);
        match active_node(lan) {
            Some(host) if Some(host) != before => return (host, took),
            _ => assert!(took < limit, "seed {}: no node is active", lan.observer.seed),
        }
    }
}

#[test]
fn a_master_whose_daemon_dies_is_fenced_before_its_services_start_elsewhere() {
    let mut lan = nodes(1);
    lan.kill_daemon(0).unwrap();
    let (host, took) = await_next_active(&mut lan, Some(0), secs(12));
    assert!(host == 1 && took > secs(6), "{took:?}");
    assert_eq!((lan.fence_count, lan.hosts()[0].services().count()), (1, 0));
    lan.run_for(secs(60));
    assert_eq!(
        (active_node(&lan), lan.fence_count, lan.hosts()[0].state()),
        (Some(1), 1, HostState::Running),
        "the fenced node does not fence its peer in return"
    );
}

#[test]
fn two_takeovers_fence_a_dead_node_once() {
    let with = |(own, priority)| {
        let lines = " state BACKUP\n nopreempt\n";
        let text = instance("VI", 51, "eth0", priority, lines) + &instance("VJ", 52, "eth0", priority, lines);
        let first = fenced(own, priority).takeovers.remove(0);
        let (name, members) = ("VJ".to_owned(), vec!["VJ".to_owned()]);
        let second = VrrpTakeover { name, members, above: Vec::new(), below: Vec::new(), ..first.clone() };
        Model { takeovers: vec![first, second], ..model(&text) }
    };
    let mut lan = Lan::new(wire([(0, 200), (1, 150)].map(with)).unwrap(), 1, Invariants::default()).unwrap();
    (0..2).for_each(|host| lan.start(host).unwrap());
    lan.run_for(secs(15));
    assert_eq!((active_node(&lan), lan.holders(address(52))[0].host), (Some(0), 0));
    lan.kill_daemon(0).unwrap();
    lan.run_for(secs(12));
    assert_eq!((active_node(&lan), lan.holders(address(52))[0].host, lan.fence_count), (Some(1), 1, 1));
}

#[test]
fn an_orderly_handover_causes_no_fencing() {
    let mut lan = nodes(1);
    lan.stop(0).unwrap();
    let (host, took) = await_next_active(&mut lan, Some(0), secs(5));
    assert!(host == 1 && lan.fence_count == 0, "{took:?}");
    let task = OperatorAction::SwitchOver { release: false };
    lan.send_command(
        1,
        OperatorCommand { id: 1, names: Vec::new(), action: task, info: Arc::<CommandInfo>::default() },
    )
    .unwrap();
    lan.run_for(secs(10));
    assert_eq!((active_node(&lan), lan.fence_count), (Some(2), 0));
}

#[test]
fn preemption_moves_the_services_without_fencing() {
    for behavior in [AgentBehavior::Works, AgentBehavior::Sluggish] {
        let mut lan = nodes_of(1, &|own, priority| preempting(fenced(own, priority)));
        for (host, service) in (0..3).flat_map(|host| [(host, "fs"), (host, "app")]) {
            lan.set_agent(host, service, takeover::Task::Stop, behavior).unwrap();
        }
        lan.stop(0).unwrap();
        await_next_active(&mut lan, Some(0), secs(12));
        lan.run_for(secs(10));
        assert_eq!(active_node(&lan), Some(1));
        lan.start(0).unwrap();
        let (host, took) = await_next_active(&mut lan, Some(1), secs(20));
        assert_eq!((host, lan.fence_count), (0, 0), "{took:?}");
        lan.run_for(secs(100));
        assert_eq!((active_node(&lan), lan.fence_count), (Some(0), 0));
    }
}

/// With `on_store_loss keep`, a master that loses etcd stays active although its lease expires. It must not be
/// preempted, because a node that acquired the lease would fence it.
#[test]
fn a_master_that_keeps_its_vip_without_etcd_is_not_preempted() {
    let keeps = |own, priority| {
        let mut model = preempting(fenced(own, priority));
        let lease = model.takeovers[0].lease.as_mut().unwrap();
        Arc::make_mut(lease).on_loss = StoreLoss::Keep;
        model
    };
    let mut lan = nodes_of(1, &keeps);
    lan.stop(0).unwrap();
    await_next_active(&mut lan, Some(0), secs(12));
    lan.etcd.cut.push(1);
    lan.run_for(secs(20));
    lan.start(0).unwrap();
    for _ in 0..600 {
        lan.run_for(ms(100));
        assert_eq!(active_node(&lan), Some(1));
    }
    lan.etcd.cut.clear();
    let (host, took) = await_next_active(&mut lan, Some(1), secs(20));
    assert_eq!((host, lan.fence_count), (0, 0), "{took:?}");
}

/// A higher-priority node whose services fail to start returns the VIP, and its later preemptions are rate-limited.
#[test]
fn a_preempting_node_whose_services_fail_returns_the_vip() {
    let mut lan = nodes_of(1, &|own, priority| preempting(fenced(own, priority)));
    lan.crash(0).unwrap();
    await_next_active(&mut lan, Some(0), secs(12));
    lan.set_agent(0, "fs", takeover::Task::Start, AgentBehavior::Fails).unwrap();
    lan.start(0).unwrap();
    let (mut none, mut moments) = (Duration::ZERO, 0);
    for _ in 0..5_500 {
        lan.run_for(ms(100));
        if active_node(&lan).is_none() {
            none += ms(100);
            moments += 1;
        }
    }
    assert!(active_node(&lan) == Some(1) && moments > 0 && none < secs(4), "{none:?}");
}

/// A preempted master resumes if its peer cannot take over. During the six seconds that it needs to stop its services,
/// the preempting node dies, or etcd fails so that no node could acquire the lease.
#[test]
fn a_yielding_master_resumes_if_the_challenger_cannot_take_over() {
    for dies in [true, false] {
        let slow = |(own, priority)| {
            let mut model = preempting(fenced(own, priority));
            let takeover = &mut model.takeovers[0];
            let mut disk = takeover.above[0].clone();
            Arc::make_mut(&mut disk).name = "disk".to_owned();
            takeover.above.push(disk);
            Arc::make_mut(takeover.lease.as_mut().unwrap()).on_loss = StoreLoss::Keep;
            model
        };
        let mut lan =
            Lan::new(wire([(0, 200), (1, 100)].map(slow)).unwrap(), 1, Invariants::default()).unwrap();
        lan.start(1).unwrap();
        lan.run_for(secs(15));
        for service in ["disk", "fs", "app"] {
            lan.set_agent(1, service, takeover::Task::Stop, AgentBehavior::Sluggish).unwrap();
        }
        lan.start(0).unwrap();
        while lan.hosts()[1].engine().unwrap().view().statuses(0, 1)[0].1.pending.is_none() {
            lan.run_for(ms(10));
        }
        if dies {
            lan.crash(0).unwrap();
        } else {
            lan.etcd.is_down = true;
        }
        for _ in 0..120 {
            lan.run_for(ms(100));
            let state = lan.hosts()[1].engine().unwrap().instances().next().unwrap().state();
            assert_eq!(state, State::Master, "dies: {dies}");
        }
        assert!(lan.holders(address(51))[0].host == 1 && lan.hosts()[1].services().eq(["app", "disk", "fs"]));
    }
}

/// A preempting node backs off if it cannot fence the old master, which has failed to stop a service. The old master
/// becomes active again.
#[test]
fn a_challenger_that_cannot_fence_backs_off() {
    let mut lan = nodes_of(1, &|own, priority| preempting(fenced(own, priority)));
    lan.stop(0).unwrap();
    await_next_active(&mut lan, Some(0), secs(12));
    lan.fence_agents = AgentBehavior::Fails;
    lan.set_agent(1, "fs", takeover::Task::Stop, AgentBehavior::Fails).unwrap();
    lan.run_for(secs(10));
    lan.start(0).unwrap();
    while !is_waiting_for_fence(&lan, 0) {
        lan.run_for(ms(10));
    }
    lan.set_agent(1, "fs", takeover::Task::Stop, AgentBehavior::Works).unwrap();
    await_next_active(&mut lan, None, secs(100));
    for _ in 0..5_000 {
        lan.run_for(ms(100));
        assert_eq!(active_node(&lan), Some(1));
    }
}

#[test]
fn a_failed_stop_causes_fencing_even_in_an_orderly_shutdown() {
    let mut lan = nodes(1);
    lan.set_agent(0, "fs", takeover::Task::Stop, AgentBehavior::Fails).unwrap();
    lan.stop(0).unwrap();
    let (host, _) = await_next_active(&mut lan, Some(0), secs(10));
    assert_eq!((host, lan.fence_count), (1, 1));
}

#[test]
fn a_backup_that_cannot_stop_a_service_is_fenced_before_the_next_start() {
    for recovers in [false, true] {
        let mut lan = nodes(1);
        lan.crash(2).unwrap();
        // The probe reports a running service, as after a start by hand.
        lan.set_agent(2, "fs", takeover::Task::Probe, AgentBehavior::FalseSuccess).unwrap();
        lan.set_agent(2, "fs", takeover::Task::Stop, AgentBehavior::Fails).unwrap();
        lan.start(2).unwrap();
        lan.run_for(secs(10));
        if recovers {
            lan.set_agent(2, "fs", takeover::Task::Stop, AgentBehavior::Works).unwrap();
        }
        lan.run_for(secs(70));
        assert_eq!((active_node(&lan), lan.fence_count), (Some(0), 0));
        lan.stop(0).unwrap();
        let (host, _) = await_next_active(&mut lan, Some(0), secs(20));
        assert_eq!((host, lan.fence_count == 0), (1, recovers));
    }
}

#[test]
fn a_failed_stop_survives_a_worker_crash() {
    for dies in [false, true] {
        let mut lan = nodes(1);
        lan.set_agent(0, "app", takeover::Task::Stop, AgentBehavior::Fails).unwrap();
        let mut model = fenced(0, 200);
        model.takeovers[0].below.clear();
        lan.reload(0, model).unwrap();
        lan.run_for(secs(5));
        if dies {
            lan.kill_worker(0).unwrap();
            lan.run_for(ms(50));
            lan.respawn_worker(0).unwrap();
            lan.run_for(secs(5));
        }
        assert!(lan.holders(address(51))[0].host == 0 && lan.hosts()[0].services().eq(["app", "fs"]));
        lan.stop(0).unwrap();
        let (host, _) = await_next_active(&mut lan, Some(0), secs(20));
        assert_eq!((host, lan.fence_count), (1, 1), "{dies}");
    }
}

#[test]
fn a_stop_in_progress_survives_a_worker_crash() {
    for is_removed in [false, true] {
        let mut lan = nodes(1);
        lan.set_agent(0, "app", takeover::Task::Stop, AgentBehavior::Sluggish).unwrap();
        let mut model = fenced(0, 200);
        let below = &mut model.takeovers[0].below;
        match is_removed {
            true => below.clear(),
            false => Arc::make_mut(&mut below[0]).params.push(("port".to_owned(), "81".into())),
        }
        lan.reload(0, model).unwrap();
        lan.run_for(secs(1));
        lan.kill_worker(0).unwrap();
        lan.run_for(ms(50));
        lan.respawn_worker(0).unwrap();
        lan.run_for(secs(5));
        let running: Vec<&str> = lan.hosts()[0].services().collect();
        assert_eq!(running, if is_removed { &["fs"][..] } else { &["app", "fs"] });
        lan.stop(0).unwrap();
        let (host, _) = await_next_active(&mut lan, Some(0), secs(20));
        assert_eq!((host, lan.fence_count), (1, 0), "the adopted stop succeeded; removed: {is_removed}");
    }
}

#[test]
fn a_node_still_stopping_its_services_when_etcd_returns_is_not_fenced() {
    for away in [3_600, 4_200, 4_800] {
        let mut lan = nodes(1);
        for service in ["fs", "app"] {
            lan.set_agent(0, service, takeover::Task::Stop, AgentBehavior::Sluggish).unwrap();
        }
        lan.etcd.is_down = true;
        lan.run_for(ms(away));
        lan.etcd.is_down = false;
        lan.run_for(ms(500));
        await_next_active(&mut lan, None, secs(15));
        assert_eq!(lan.fence_count, 0, "{away}");
    }
}

#[test]
fn removing_the_lease_keeps_the_fencing_record_of_running_services() {
    for whole in [false, true] {
        let mut lan = nodes(1);
        let mut model = fenced(0, 200);
        match whole {
            true => model.takeovers.clear(),
            false => (model.takeovers[0].lease, model.takeovers[0].fence) = (None, None),
        }
        lan.reload(0, model).unwrap();
        lan.run_for(secs(3));
        assert_eq!((active_node(&lan), lan.fence_count), (Some(0), 0));
        lan.kill_daemon(0).unwrap();
        // Simulated fence agents cannot find a node that has no `fence` block, so the peer keeps waiting.
        let mut is_waited_for = false;
        for _ in 0..150 {
            lan.run_for(ms(100));
            is_waited_for |= is_waiting_for_fence(&lan, 1);
        }
        assert!(is_waited_for);
    }
}

#[test]
fn failed_fencing_blocks_the_takeover_until_an_operator_confirms_it() {
    for behavior in [AgentBehavior::Fails, AgentBehavior::Hangs] {
        let mut lan = nodes(1);
        lan.fence_agents = behavior;
        lan.crash(0).unwrap();
        let mut tried = [false; 3];
        for _ in 0..1_000 {
            lan.run_for(ms(100));
            assert_eq!(active_node(&lan), None);
            (0..3).for_each(|host| tried[host] |= is_waiting_for_fence(&lan, host));
        }
        assert_eq!(tried, [false, true, true], "{behavior:?}: each lets the other one try");
        // The confirmation may go to any node, whether or not it holds the lease at that moment.
        let (task, names) = (OperatorAction::ConfirmFenced, vec!["node0".to_owned()]);
        lan.send_command(
            2,
            OperatorCommand { id: 7, names, action: task, info: Arc::<CommandInfo>::default() },
        )
        .unwrap();
        await_next_active(&mut lan, Some(0), secs(20));
        let ending = TargetOutcome::Fenced("node0".into(), ConfirmationResult::Done);
        assert_eq!(lan.take_replies(2), [(7, OperatorReply::Ended(vec![("VI".into(), ending)]))]);
        assert_eq!(lan.fence_count, 0);
    }
}

#[test]
fn a_returning_node_ends_the_wait_for_its_fencing() {
    let mut lan = nodes(1);
    lan.fence_agents = AgentBehavior::Fails;
    lan.crash(0).unwrap();
    lan.run_for(secs(30));
    assert_eq!(active_node(&lan), None);
    lan.start(0).unwrap();
    await_next_active(&mut lan, None, secs(20));
    assert_eq!(lan.fence_count, 0);
}

#[test]
fn a_false_fence_success_lets_a_service_run_twice() {
    let mut lan = nodes(1);
    lan.fence_agents = AgentBehavior::FalseSuccess;
    lan.observer.allows_overlap = true;
    lan.kill_daemon(0).unwrap();
    lan.run_for(secs(20));
    assert!([0, 1].iter().all(|host| lan.hosts()[*host].services().eq(["app", "fs"])));
}

#[test]
fn a_worker_crash_with_fencing_stops_no_service() {
    let mut lan = nodes(1);
    lan.kill_worker(0).unwrap();
    lan.run_for(ms(50));
    lan.respawn_worker(0).unwrap();
    for _ in 0..1_000 {
        lan.run_for(ms(10));
        assert_eq!(active_node(&lan), Some(0));
    }
    assert_eq!(lan.fence_count, 0);
}

#[test]
fn with_keep_services_stay_on_the_master_while_etcd_is_down() {
    let keeps = |own, priority| {
        let mut model = fenced(own, priority);
        let lease = model.takeovers[0].lease.as_mut().unwrap();
        Arc::make_mut(lease).on_loss = StoreLoss::Keep;
        model
    };
    let machines = wire([(0, 200), (1, 150), (2, 100)].map(|(own, priority)| keeps(own, priority))).unwrap();
    let mut lan = Lan::new(machines, 1, Invariants::default()).unwrap();
    (0..3).for_each(|host| lan.start(host).unwrap());
    lan.run_for(secs(15));
    lan.etcd.is_down = true;
    for _ in 0..600 {
        lan.run_for(ms(100));
        assert_eq!(active_node(&lan), Some(0));
    }
    lan.etcd.is_down = false;
    lan.run_for(secs(30));
    assert_eq!((active_node(&lan).is_some(), lan.fence_count), (true, 0));
    // The active node is isolated, and the others see its lease expire in etcd.
    let host = active_node(&lan).unwrap();
    let others: Vec<usize> = (0..3).filter(|other| *other != host).collect();
    lan.network.partition(0, &[&[host], &others]);
    lan.etcd.cut.push(host);
    await_next_active(&mut lan, Some(host), secs(30));
    assert_eq!(lan.fence_count, 1);
}

#[test]
fn a_reload_enables_fencing_on_the_active_node() {
    let mut lan = nodes(1);
    for is_fenced in [false, true] {
        for (host, priority) in [200, 150, 100].into_iter().enumerate() {
            let mut model = fenced(host, priority);
            model.takeovers[0].fence.take_if(|_| !is_fenced);
            lan.reload(host, model).unwrap();
            lan.run_for(secs(5));
            assert_eq!(active_node(&lan), Some(0));
        }
    }
    lan.kill_daemon(0).unwrap();
    await_next_active(&mut lan, Some(0), secs(12));
    assert_eq!(lan.fence_count, 1, "the fencing record was written");
}

#[test]
fn a_reload_that_removes_the_fence_terminates_its_agents() {
    let mut lan = nodes(1);
    lan.kill_daemon(0).unwrap();
    lan.observer.allows_overlap = true;
    while !is_waiting_for_fence(&lan, 1) {
        lan.run_for(ms(10));
    }
    let mut model = fenced(1, 150);
    model.takeovers[0].fence = None;
    lan.reload(1, model).unwrap();
    let (host, took) = await_next_active(&mut lan, Some(0), secs(2));
    lan.run_for(secs(10));
    assert_eq!((host, lan.fence_count), (1, 0), "{took:?}");
}

#[test]
fn removing_the_fence_answers_a_pending_confirmation() {
    let mut lan = nodes(1);
    lan.etcd.is_down = true;
    let (task, names) = (OperatorAction::ConfirmFenced, vec!["node0".to_owned()]);
    lan.send_command(2, OperatorCommand { id: 7, names, action: task, info: Arc::<CommandInfo>::default() })
        .unwrap();
    lan.run_for(ms(100));
    assert_eq!(lan.take_replies(2), []);
    let mut model = fenced(2, 100);
    model.takeovers[0].fence = None;
    lan.reload(2, model).unwrap();
    lan.run_for(ms(100));
    assert_eq!(lan.take_replies(2), [(7, OperatorReply::Ended(vec![("VI".into(), TargetOutcome::Removed)]))]);
}

#[test]
fn under_random_faults_no_service_runs_twice_and_one_node_recovers() {
    let mut fencings = 0;
    for seed in seeds(200) {
        let preempts = |own, priority| preempting(fenced(own, priority));
        let model: &dyn Fn(usize, u8) -> Model = if seed % 2 == 0 { &fenced } else { &preempts };
        let (mut lan, mut random) = (nodes_of(seed, model), Random::new(seed));
        lan.lateness = ms(1);
        lan.network.jitter = ms(1);
        for _ in 0..40 {
            match random.below(8) {
                0 => {
                    lan.fence_agents =
                        [AgentBehavior::Works, AgentBehavior::Fails, AgentBehavior::Hangs][random.below(3)]
                }
                1 => {
                    let task = [takeover::Task::Start, takeover::Task::Stop][random.below(2)];
                    let behavior = [
                        AgentBehavior::Works,
                        AgentBehavior::Works,
                        AgentBehavior::Fails,
                        AgentBehavior::Hangs,
                    ][random.below(4)];
                    lan.set_agent(random.below(3), ["fs", "app"][random.below(2)], task, behavior).unwrap();
                }
                _ => inject_fault(&mut lan, &mut random, model),
            }
            lan.run_for(ms([0, 100, 700, 2_000, 9_000][random.below(5)]));
        }
        lan.fence_agents = AgentBehavior::Works;
        for (host, service) in (0..3).flat_map(|host| [(host, "fs"), (host, "app")]) {
            for task in [takeover::Task::Start, takeover::Task::Stop] {
                lan.set_agent(host, service, task, AgentBehavior::Works).unwrap();
            }
        }
        repair_all(&mut lan);
        // Power on any node that was fenced with `off` in the meantime.
        lan.run_for(secs(30));
        repair_all(&mut lan);
        await_next_active(&mut lan, None, secs(60));
        lan.run_for(secs(60));
        assert!(active_node(&lan).is_some(), "seed {seed}");
        fencings += lan.fence_count;
    }
    assert!(fencings > 0, "no node was ever fenced");
}
