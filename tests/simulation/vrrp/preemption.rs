//! Preemption with a lease: a returning higher-priority node asks the master for an orderly handover, and
//! never takes the VIP by force.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Model, Preemption, StoreLoss};
use vrrpd_model::units::{IfName, Priority};
use vrrpd_proto::engine::{CommandInfo, OperatorAction, OperatorCommand, OperatorReply, TargetOutcome};
use vrrpd_simulate::lan::{Lan, Random, wire};

use super::harness::conf::{ms, secs};
use super::harness::faults::{inject_fault, repair_all};
use super::harness::models::{address, grouped, instance, leased, leased_with, model, preempting};
use super::harness::seeds::{seeds, single_seed};
use super::leases::{Invariants, RECOVERY_LIMIT, await_one_holder, holders};

/// Maximum outage in a handover: the new master's skew time and two etcd round trips.
const MAX_HANDOVER_GAP: Duration = ms(450);

fn nodes_of(models: Vec<Model>, seed: u64) -> Lan<Invariants> {
    Lan::new(wire(models).unwrap(), seed, Invariants::new(seed)).unwrap()
}

/// Creates two nodes and starts only the lower-priority one, which becomes MASTER.
fn low_priority_master(seed: u64) -> Lan<Invariants> {
    let mut lan = nodes_of([200, 100].map(|priority| preempting(leased(priority, ""))).into(), seed);
    lan.start(1).unwrap();
    lan.run_for(secs(10) + ms(seed * 37));
    assert_eq!(holders(&lan), [1]);
    lan
}

/// Runs for `time`. Returns the longest outage and how often the VIP moved.
fn watch(lan: &mut Lan<Invariants>, time: Duration) -> (Duration, u32) {
    watch_with(lan, time, Duration::MAX, |_| {})
}

/// Like [`watch`], but also calls `happen` when the time `after` has elapsed.
fn watch_with(
    lan: &mut Lan<Invariants>,
    time: Duration,
    after: Duration,
    happen: impl Fn(&mut Lan<Invariants>),
) -> (Duration, u32) {
    let (mut none, mut longest, mut moves) = (Duration::ZERO, Duration::ZERO, 0);
    let mut last = holders(lan);
    for step in 0..u64::try_from(time.as_millis() / 10).unwrap() {
        if ms(step * 10) == after {
            happen(lan);
        }
        lan.run_for(ms(10));
        let now = holders(lan);
        none = if now.is_empty() { none + ms(10) } else { Duration::ZERO };
        longest = longest.max(none);
        if !now.is_empty() && now != last {
            (last, moves) = (now, moves + 1);
        }
    }
    (longest, moves)
}

#[test]
fn a_returning_higher_priority_node_preempts_with_a_short_gap() {
    for seed in 0..20 {
        let mut lan = low_priority_master(seed);
        lan.start(0).unwrap();
        let (none, moves) = watch(&mut lan, secs(6));
        assert_eq!((holders(&lan), moves), (vec![0], 1), "seed {seed}");
        assert!(none < MAX_HANDOVER_GAP, "seed {seed}: {none:?}");
        assert_eq!(watch(&mut lan, secs(200)), (Duration::ZERO, 0), "seed {seed}");
    }
}

#[test]
fn an_equal_priority_or_a_holder_that_refuses_is_not_preempted() {
    for (priority, ignores) in [(100, false), (200, true)] {
        let mut lan = nodes_of([priority, 100].map(|priority| preempting(leased(priority, ""))).into(), 1);
        lan.etcd.ignores_requests = ignores;
        lan.start(1).unwrap();
        lan.run_for(secs(10));
        lan.start(0).unwrap();
        assert_eq!(watch(&mut lan, secs(100)), (Duration::ZERO, 0));
        lan.crash(1).unwrap();
        let (host, took) = await_one_holder(&mut lan);
        assert!(host == 0 && took > secs(5) && took < ms(7_200), "{took:?}");
    }
}

#[test]
fn a_challenger_respects_preempt_delay() {
    let mut best = preempting(leased(200, ""));
    Arc::make_mut(&mut best.instances[0]).preemption = Preemption::Delayed(secs(30));
    let mut lan = nodes_of(vec![best, preempting(leased(100, ""))], 1);
    lan.start(1).unwrap();
    lan.run_for(secs(10));
    lan.start(0).unwrap();
    assert_eq!(watch(&mut lan, secs(30)), (Duration::ZERO, 0));
    assert_eq!(watch(&mut lan, secs(6)).1, 1);
}

/// Tests that a node that fails while it preempts causes no longer outage than a failing master. At varying times it
/// crashes, loses etcd, loses its link or has its VRRP process replaced.
#[test]
fn a_failing_challenger_causes_no_longer_outage_than_a_failing_master() {
    let mut failed_attempts = 0;
    for seed in 0..80 {
        let mut lan = low_priority_master(seed);
        lan.start(0).unwrap();
        lan.run_for(ms(2_900 + seed / 4 * 100));
        match seed % 4 {
            0 => lan.crash(0).unwrap(),
            1 => lan.etcd.cut.push(0),
            2 => lan.set_link(0, &IfName::new("eth0").unwrap(), false).unwrap(),
            _ => {
                lan.kill_worker(0).unwrap();
                lan.run_for(ms(50));
                lan.respawn_worker(0).unwrap();
            }
        }
        let (none, moved) = watch(&mut lan, secs(30));
        assert!(none < ms(7_600), "seed {seed}: {none:?}");
        assert!(moved <= 1 && holders(&lan).len() == 1, "seed {seed}: {moved}");
        if moved == 0 && !none.is_zero() {
            assert!(none < ms(4_900), "seed {seed}: {none:?}");
            failed_attempts += 1;
        }
    }
    assert!(failed_attempts > 2, "{failed_attempts}");
}

#[test]
fn a_challenger_that_misses_the_priority_0_advert_still_takes_over() {
    for seed in 0..20 {
        let mut lan = low_priority_master(seed);
        lan.start(0).unwrap();
        while lan.hosts()[0].engine().unwrap().view().statuses(0, 1)[0].1.lease_blocker.is_none() {
            lan.run_for(ms(1));
        }
        lan.network.partition(0, &[&[0], &[1]]);
        let (none, moves) = watch_with(&mut lan, secs(60), ms(1_200), |lan| lan.network.heal());
        assert!(none < secs(4), "seed {seed}: {none:?}");
        assert!(moves == 1 && holders(&lan) == [0], "seed {seed}: {moves}");
    }
}

#[test]
fn a_handover_continues_after_a_worker_crash() {
    for seed in 0..40 {
        let mut lan = low_priority_master(seed);
        lan.start(0).unwrap();
        lan.run_for(ms(3_000 + seed * 40));
        lan.kill_worker(1).unwrap();
        lan.run_for(ms(50));
        lan.respawn_worker(1).unwrap();
        let (none, _) = watch(&mut lan, secs(20));
        assert!(none < secs(5) && holders(&lan) == [0], "seed {seed}: {none:?}");
    }
}

/// Tests that a preempting node that keeps losing its connection to etcd takes the VIP at most once per minute.
#[test]
fn an_unstable_challenger_moves_the_vip_rarely() {
    let mut lan = low_priority_master(1);
    lan.start(0).unwrap();
    let mut moves = 0;
    for _ in 0..30 {
        moves += watch(&mut lan, secs(10)).1;
        lan.etcd.cut.push(0);
        moves += watch(&mut lan, secs(10)).1;
        lan.etcd.cut.clear();
    }
    assert!((10..=20).contains(&moves), "{moves} in ten minutes");
}

#[test]
fn a_master_whose_check_fails_repeatedly_yields_each_time() {
    let check = "vrrp_script web {\n script /bin/true\n interval 1\n weight -150\n}\n".to_owned();
    let checked = model(&(check + &instance("VI", 51, "eth0", 200, " track_script {\n web\n }\n")));
    let best = Model { takeovers: leased(200, "").takeovers, ..checked };
    let mut lan = nodes_of(vec![best, preempting(leased(100, ""))], 1);
    (0..2).for_each(|host| lan.start(host).unwrap());
    for round in 0..3 {
        let is_back = (0..70).any(|_| {
            lan.run_for(secs(1));
            holders(&lan) == [0]
        });
        assert!(is_back, "round {round}");
        lan.set_check(0, "web", false).unwrap();
        lan.run_for(secs(8));
        assert_eq!(holders(&lan), [1], "round {round}");
        lan.set_check(0, "web", true).unwrap();
    }
}

#[test]
fn a_sync_group_comes_back_as_a_whole_or_not_at_all() {
    for (worse, moves) in [([100, 100], 1), ([100, 210], 0)] {
        let mut other = preempting(grouped(100));
        for (instance, priority) in other.instances.iter_mut().zip(worse) {
            Arc::make_mut(instance).priority = Priority::clamped(priority);
        }
        let mut lan = nodes_of(vec![preempting(grouped(200)), other], 1);
        lan.observer.others = vec![52];
        lan.start(1).unwrap();
        lan.run_for(secs(15));
        lan.start(0).unwrap();
        let (none, moved) = watch(&mut lan, secs(60));
        assert!(moved == moves && none < MAX_HANDOVER_GAP, "{worse:?}: {moved} {none:?}");
        let others = lan.holders(address(52)).into_iter().map(|holder| holder.host);
        assert!(others.eq(holders(&lan)), "{worse:?}");
    }
}

/// Tests that a sync group preempts through its higher-priority member, although its other member has a lower priority
/// than the peer and receives no adverts from it.
#[test]
fn a_sync_group_preempts_although_a_member_receives_no_adverts() {
    let with = |priorities: [u8; 2]| {
        let mut model = preempting(grouped(100));
        for (instance, priority) in model.instances.iter_mut().zip(priorities) {
            Arc::make_mut(instance).priority = Priority::clamped(priority.into());
        }
        Arc::make_mut(&mut model.instances[1]).interface = Some(IfName::new("eth1").unwrap());
        model
    };
    let mut lan = nodes_of(vec![with([200, 50]), with([100, 100])], 1);
    lan.observer.others = vec![52];
    lan.network.partition(1, &[&[0], &[1]]);
    lan.start(1).unwrap();
    lan.run_for(secs(15));
    lan.start(0).unwrap();
    let (none, moves) = watch(&mut lan, secs(30));
    assert_eq!((holders(&lan), moves), (vec![0], 1), "{none:?}");
}

fn command(lan: &mut Lan<Invariants>, host: usize, task: OperatorAction) {
    let names = vec!["VI".to_owned()];
    lan.send_command(
        host,
        OperatorCommand { id: 1, names, action: task, info: Arc::<CommandInfo>::default() },
    )
    .unwrap();
}

#[test]
fn operator_commands_override_priorities() {
    let mut lan = low_priority_master(1);
    lan.start(0).unwrap();
    watch(&mut lan, secs(10));
    assert_eq!(holders(&lan), [0]);
    // The VIP returns at once for an operator command. Otherwise a node that has just acquired it keeps it
    // for a while.
    for (leave, back, time) in [
        (OperatorAction::SwitchOver { release: false }, OperatorAction::Return, secs(10)),
        (
            OperatorAction::EnterMaintenance { release: false, force: false },
            OperatorAction::LeaveMaintenance,
            secs(100),
        ),
    ] {
        command(&mut lan, 0, leave);
        let (none, moves) = watch(&mut lan, time);
        assert!(none < secs(1) && moves == 1 && holders(&lan) == [1], "{leave:?}: {none:?}");
        lan.take_replies(0);
        command(&mut lan, 0, back);
        let (none, moves) = watch(&mut lan, secs(10));
        assert!(none < MAX_HANDOVER_GAP && moves == 1 && holders(&lan) == [0], "{back:?}: {none:?}");
        let answers = lan.take_replies(0);
        let [(_, OperatorReply::Ended(endings))] = &answers[..] else { panic!("{answers:?}") };
        assert!(
            matches!(endings[0].1, TargetOutcome::IsMaster | TargetOutcome::Rejoined(_, true, _)),
            "{endings:?}"
        );
    }
}

#[test]
fn a_lower_priority_master_without_a_lease_is_preempted_eventually() {
    for on_loss in [StoreLoss::Release, StoreLoss::Vrrp, StoreLoss::Keep] {
        let plain = Model { takeovers: Vec::new(), ..preempting(leased(100, "")) };
        let mut lan = nodes_of(vec![preempting(leased_with(on_loss, 200, "")), plain], 1);
        lan.start(1).unwrap();
        lan.run_for(secs(10));
        lan.start(0).unwrap();
        assert_eq!(watch(&mut lan, secs(12)).1, 0, "it may have lost its lease a moment ago");
        // The lease guarantees nothing when a peer does not use it.
        lan.observer.split_brain_until = Some(lan.now() + secs(10));
        lan.run_for(secs(10));
        assert_eq!(holders(&lan), [usize::from(on_loss != StoreLoss::Vrrp)], "{on_loss:?}");
    }
}

/// Tests that no split brain occurs when two nodes use different etcd lease names, so that each finds its lease free.
#[test]
fn different_lease_names_cause_no_split_brain() {
    let mut other = preempting(leased(100, ""));
    other.takeovers[0].name = "other".to_owned();
    let mut lan = nodes_of(vec![preempting(leased(200, "")), other], 1);
    lan.start(1).unwrap();
    lan.run_for(secs(10));
    lan.start(0).unwrap();
    assert_eq!((watch(&mut lan, secs(60)), holders(&lan)), ((Duration::ZERO, 0), vec![1]));
}

/// Tests that the VIP goes to the node that asked to preempt, and not to a third node that has the highest priority but
/// does not preempt. The third node would win if the master resigned with a priority 0 advert.
#[test]
fn a_handover_goes_to_the_challenger_and_not_to_a_third_node() {
    for seed in 0..20 {
        let mut third = leased(250, "");
        if seed % 2 == 0 {
            Arc::make_mut(&mut third.instances[0]).preemption = Preemption::Delayed(secs(1_000));
        }
        let mut lan = nodes_of(vec![preempting(leased(200, "")), preempting(leased(100, "")), third], seed);
        lan.start(1).unwrap();
        lan.run_for(secs(10));
        lan.start(2).unwrap();
        lan.run_for(secs(10) + ms(seed * 37));
        lan.start(0).unwrap();
        let (none, moves) = watch(&mut lan, secs(60));
        assert_eq!((holders(&lan), moves), (vec![0], 1), "seed {seed}");
        assert!(none < MAX_HANDOVER_GAP, "seed {seed}: {none:?}");
    }
}

/// Whether exactly one node holds the VIP, and no eligible node has a higher priority.
fn is_settled(lan: &Lan<Invariants>) -> bool {
    let priority = |host: usize| {
        let engine = lan.hosts()[host].engine().unwrap();
        let is_held = engine.view().statuses(0, 1)[0].1.admin_override.is_some();
        if is_held { 0 } else { engine.instances().next().unwrap().election().priority().get() }
    };
    let [host] = holders(lan)[..] else { return false };
    (0..lan.hosts().len()).all(|other| priority(other) <= priority(host))
}

#[test]
fn under_random_faults_there_is_no_split_brain_and_the_highest_priority_wins() {
    let mut passed = 0;
    for seed in seeds(100) {
        let model = |_: usize, priority| preempting(leased(priority, ""));
        let mut lan = nodes_of([200, 150, 100].map(|priority| model(0, priority)).into(), seed);
        let mut random = Random::new(seed);
        (0..3).for_each(|host| lan.start(host).unwrap());
        lan.lateness = ms(1);
        lan.network.jitter = ms(1);
        for _ in 0..40 {
            inject_fault(&mut lan, &mut random, &model);
            lan.run_for(ms([0, 100, 700, 2_000, 9_000][random.below(5)]));
        }
        // Repair twice, because a node that was not running has missed its link change.
        repair_all(&mut lan);
        repair_all(&mut lan);
        let (_, took) = await_one_holder(&mut lan);
        assert!(took <= RECOVERY_LIMIT, "seed {seed}: {took:?}");
        // The current master's lease may still expire.
        let (_, first) = watch(&mut lan, RECOVERY_LIMIT);
        // A node that has just yielded waits before it yields again.
        let (none, second) = watch(&mut lan, secs(80));
        let moves = first + second;
        assert!(is_settled(&lan) && moves <= 3, "seed {seed}: {moves} {:?}", holders(&lan));
        // The priority 0 advert of a yielding master may overtake its last regular advert.
        assert!(none < secs(4), "seed {seed}: {none:?}");
        passed += moves;
        assert_eq!(watch(&mut lan, secs(90)), (Duration::ZERO, 0), "seed {seed}");
    }
    assert!(passed > 0 || single_seed().is_some(), "no node was ever preempted");
}
