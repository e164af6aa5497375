//! `on_store_loss keep` and `vrrp`, which allow a split brain only during and shortly after an etcd outage.
//! Also covers an etcd that is full or slow.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::StoreLoss;
use vrrpd_model::units::Instant;
use vrrpd_proto::engine::{OperatorAction, OperatorCommand, OperatorReply, TargetOutcome};
use vrrpd_proto::vrrp::AdvertStatus;
use vrrpd_simulate::lan::{HostState, Random};

use super::harness::conf::{ms, secs};
use super::harness::faults::{inject_fault, repair_all};
use super::harness::models::{instance, leased_with, model, preempting};
use super::harness::seeds::{seeds, single_seed};
use super::leases::{RECOVERY_LIMIT, await_one_holder, holders, nodes_of, nodes_with};

const BOTH: [StoreLoss; 2] = [StoreLoss::Keep, StoreLoss::Vrrp];
const NEVER_ENDS: Duration = secs(1_000_000);

#[test]
fn a_master_keeps_the_vip_during_an_etcd_outage_and_regains_its_lease() {
    for on_loss in BOTH {
        let mut lan = nodes_with(on_loss, 1);
        lan.etcd.is_down = true;
        for _ in 0..600 {
            lan.run_for(ms(100));
            assert_eq!(holders(&lan), [0], "{on_loss:?}");
        }
        lan.etcd.is_down = false;
        for _ in 0..100 {
            lan.run_for(ms(100));
            assert_eq!(holders(&lan), [0], "{on_loss:?}");
        }
        lan.crash(0).unwrap();
        let (host, took) = await_one_holder(&mut lan);
        assert!(host == 1 && took > secs(5) && took < ms(7_200), "{on_loss:?}: {host} {took:?}");
    }
}

#[test]
fn without_etcd_a_backup_takes_over_with_vrrp_but_not_with_keep() {
    let mut lan = nodes_with(StoreLoss::Keep, 1);
    lan.etcd.is_down = true;
    lan.run_for(secs(10));
    lan.crash(0).unwrap();
    lan.run_for(secs(60));
    assert!(holders(&lan).is_empty());
    lan.etcd.is_down = false;
    let (host, took) = await_one_holder(&mut lan);
    assert!(host == 1 && took < secs(3), "{host} {took:?}");

    let mut lan = nodes_with(StoreLoss::Vrrp, 1);
    // After the election, etcd still lists the dead master for one lease TTL.
    lan.elect_leader(secs(30));
    lan.run_for(secs(5));
    lan.crash(0).unwrap();
    let (host, took) = await_one_holder(&mut lan);
    assert!(host == 1 && took < secs(8), "{host} {took:?}");
    for _ in 0..600 {
        lan.run_for(ms(100));
        assert_eq!(holders(&lan), [1]);
    }
}

#[test]
fn an_isolated_master_causes_a_split_brain_until_it_reconnects() {
    for on_loss in BOTH {
        let mut lan = nodes_with(on_loss, 1);
        lan.observer.split_brain_until = Some(lan.now() + NEVER_ENDS);
        lan.network.partition(0, &[&[0], &[1, 2]]);
        lan.etcd.cut.push(0);
        lan.run_for(secs(20));
        assert_eq!(holders(&lan), [0, 1], "{on_loss:?}");
        lan.network.heal();
        lan.etcd.cut.clear();
        let (host, took) = await_one_holder(&mut lan);
        assert!(host == 1 && took < secs(3), "{on_loss:?}: {host} {took:?}");
        lan.run_for(secs(30));
        assert_eq!(holders(&lan), [1], "{on_loss:?}");
    }
}

#[test]
fn the_vips_of_a_hung_daemon_expire_even_without_etcd() {
    for on_loss in BOTH {
        let mut lan = nodes_with(on_loss, 1);
        lan.etcd.is_down = true;
        lan.run_for(secs(20));
        lan.pause(0).unwrap();
        lan.run_for(if on_loss == StoreLoss::Keep { ms(9_080) } else { ms(5_080) });
        assert!(!holders(&lan).contains(&0), "{on_loss:?}");
    }
}

#[test]
fn with_keep_a_master_survives_pauses_of_several_seconds() {
    let mut lan = nodes_with(StoreLoss::Keep, 1);
    lan.etcd.is_down = true;
    lan.run_for(secs(20));
    for _ in 0..20 {
        lan.pause(0).unwrap();
        lan.run_for(ms(6_500));
        lan.wake(0).unwrap();
        for _ in 0..13 {
            lan.run_for(ms(100));
            assert_eq!(holders(&lan), [0]);
        }
    }
}

#[test]
fn a_handover_is_not_reported_as_done_while_etcd_is_down() {
    let leave = |force| OperatorAction::EnterMaintenance { release: true, force };
    for (away, task, want, left) in [
        (secs(20), OperatorAction::SwitchOver { release: true }, TargetOutcome::EtcdUnreachable, vec![0]),
        (secs(20), leave(false), TargetOutcome::EtcdUnreachable, vec![0]),
        (secs(20), leave(true), TargetOutcome::InMaintenance(AdvertStatus::Unknown), vec![]),
        // No renewal has failed yet, but the test request for a new lease before the switchover fails.
        (
            ms(1),
            OperatorAction::SwitchOver { release: true },
            TargetOutcome::LeaseUnavailable("no answer".to_owned()),
            vec![0],
        ),
    ] {
        let mut lan = nodes_with(StoreLoss::Keep, 1);
        lan.etcd.is_down = true;
        lan.run_for(away);
        lan.send_command(
            0,
            OperatorCommand { id: 1, names: vec!["VI".to_owned()], action: task, info: Arc::default() },
        )
        .unwrap();
        lan.run_for(secs(10));
        assert_eq!(lan.take_replies(0), [(1, OperatorReply::Ended(vec![("VI".into(), want)]))], "{task:?}");
        assert_eq!(holders(&lan), left, "{task:?}");
        lan.etcd.is_down = false;
        lan.run_for(secs(20));
        assert_eq!(holders(&lan).len(), 1, "{task:?}");
    }
}

#[test]
fn a_reload_to_release_removes_a_vip_that_is_held_without_etcd() {
    for on_loss in BOTH {
        let mut lan = nodes_with(on_loss, 1);
        lan.etcd.is_down = true;
        lan.run_for(secs(20));
        assert_eq!(holders(&lan), [0], "{on_loss:?}");
        lan.reload(0, leased_with(StoreLoss::Release, 200, "")).unwrap();
        lan.run_for(ms(10));
        assert!(!holders(&lan).contains(&0), "{on_loss:?}");
    }
}

#[test]
fn a_reload_with_a_longer_ttl_does_not_extend_the_current_lease() {
    for on_loss in BOTH {
        let mut lan = nodes_with(on_loss, 1);
        let mut model = leased_with(on_loss, 200, "");
        let leases = model.takeovers.iter_mut().filter_map(|one| one.lease.as_mut());
        leases.for_each(|lease| Arc::make_mut(lease).ttl = secs(60));
        lan.reload(0, model).unwrap();
        lan.run_for(secs(5));
        lan.pause(0).unwrap();
        lan.run_for(secs(10));
        assert_eq!(holders(&lan), [1], "{on_loss:?}");
    }
}

/// Tests under random faults that a split brain occurs only while some node cannot use etcd, or shortly afterwards.
/// With `on_store_loss keep`, no node may acquire the VIP while etcd is down.
#[test]
fn under_random_faults_a_split_brain_needs_an_etcd_outage_and_one_node_recovers() {
    let seeds = seeds(200);
    let mut had_two = [false; 2];
    for (nth, on_loss) in BOTH.into_iter().enumerate() {
        // `vrrp` waits for the lease of a possibly dead master to expire.
        let recovery = if on_loss == StoreLoss::Keep { secs(10) } else { secs(16) };
        for seed in seeds.clone() {
            // Every second seed enables preemption.
            let model = |_: usize, priority| match leased_with(on_loss, priority, "") {
                model if seed % 2 == 0 => model,
                model => preempting(model),
            };
            let (mut lan, mut random) = (nodes_of(seed, &model), Random::new(seed));
            lan.lateness = ms(1);
            lan.network.jitter = ms(1);
            let (mut was_of_use, mut went_away) = (true, None);
            for _ in 0..40 {
                inject_fault(&mut lan, &mut random, &model);
                let is_usable = lan.etcd.is_healthy(lan.now());
                if !is_usable {
                    lan.observer.split_brain_until = Some(lan.now() + NEVER_ENDS);
                } else if !was_of_use {
                    lan.observer.split_brain_until = Some(lan.now() + recovery);
                }
                was_of_use = is_usable;
                went_away = if lan.etcd.is_down { went_away.or(Some(lan.now())) } else { None };
                // A lease that was granted just before the outage may still take effect.
                let since = went_away.map(|since: Instant| since + secs(2));
                lan.observer.no_takeover_since = since.filter(|_| on_loss == StoreLoss::Keep);
                lan.run_for(ms([0, 100, 700, 2_000, 9_000][random.below(5)]));
                had_two[nth] |= holders(&lan).len() > 1;
            }
            lan.observer.no_takeover_since = None;
            if on_loss == StoreLoss::Vrrp {
                // With `vrrp`, one node must hold the VIP even without etcd.
                repair_all(&mut lan);
                lan.etcd.is_down = true;
                lan.observer.split_brain_until = Some(lan.now() + NEVER_ENDS);
                lan.run_for(RECOVERY_LIMIT);
                assert_eq!(holders(&lan).len(), 1, "seed {seed}");
                assert!(lan.hosts().iter().all(|host| host.state() == HostState::Running));
            }
            repair_all(&mut lan);
            lan.observer.split_brain_until = Some(lan.now() + recovery);
            let (_, took) = await_one_holder(&mut lan);
            assert!(took <= RECOVERY_LIMIT, "{on_loss:?} seed {seed}: {took:?}");
            // A regular advert that arrives after the priority 0 advert would make a handover take as long as a failover.
            lan.network.jitter = Duration::ZERO;
            lan.run_for(secs(60));
            // A higher-priority node may be preempting at this moment.
            let (_, took) = await_one_holder(&mut lan);
            assert!(took <= secs(2), "{on_loss:?} seed {seed}: {took:?}");
            lan.run_for(secs(10));
            assert_eq!(holders(&lan).len(), 1, "{on_loss:?} seed {seed}");
        }
    }
    assert!(had_two == [true; 2] || single_seed().is_some(), "nothing ever failed");
}

const SWITCHOVER: OperatorAction = OperatorAction::SwitchOver { release: false };

fn command(number: u32, task: OperatorAction) -> OperatorCommand {
    OperatorCommand { id: number, names: vec!["VI".to_owned()], action: task, info: Arc::default() }
}

#[test]
fn a_full_etcd_is_reported_on_every_node_until_it_has_space_again() {
    let mut lan = nodes_with(StoreLoss::Release, 1);
    for (is_full, time) in [(true, secs(66)), (false, secs(6))] {
        lan.etcd.is_full = is_full;
        lan.run_for(time);
        for host in lan.hosts() {
            assert_eq!(host.engine().unwrap().view().statuses(0, 1)[0].1.etcd_error.is_some(), is_full);
        }
        assert_eq!(holders(&lan), [0]);
    }
}

#[test]
fn the_lease_is_handed_over_only_if_a_peer_can_take_over() {
    let maintenance = |force| OperatorAction::EnterMaintenance { release: true, force };
    for (on_loss, task, is_refused) in [
        (StoreLoss::Release, SWITCHOVER, true),
        (StoreLoss::Keep, OperatorAction::ForceSwitchOver { release: true }, true),
        (StoreLoss::Keep, maintenance(false), true),
        (StoreLoss::Release, maintenance(true), false),
        (StoreLoss::Vrrp, SWITCHOVER, false),
    ] {
        let mut lan = nodes_with(on_loss, 1);
        lan.observer.split_brain_until = Some(lan.now() + secs(60)).filter(|_| on_loss == StoreLoss::Vrrp);
        lan.etcd.is_full = true;
        lan.send_command(0, command(1, task)).unwrap();
        lan.run_for(secs(20));
        let [(1, OperatorReply::Ended(endings))] = &lan.take_replies(0)[..] else {
            panic!("{on_loss:?} {task:?}")
        };
        assert_eq!(
            matches!(endings[0].1, TargetOutcome::LeaseUnavailable(_)),
            is_refused,
            "{on_loss:?} {task:?} {endings:?}"
        );
        assert_eq!(holders(&lan) == [0], is_refused, "{on_loss:?} {task:?}");
    }
}

#[test]
fn a_handover_without_services_waits_for_a_peer_that_takes_over_without_etcd() {
    for interval in ["advert_int 1", "version 3\n advert_int 0.1"] {
        let mut lan = nodes_of(1, &|_, priority| {
            let mut node = model(&instance("VI", 51, "eth0", priority, "").replace("advert_int 1", interval));
            node.takeovers = leased_with(StoreLoss::Vrrp, priority, "").takeovers;
            node
        });
        lan.etcd.is_down = true;
        lan.run_for(secs(10));
        lan.send_command(0, command(1, SWITCHOVER)).unwrap();
        lan.run_for(secs(10));
        let [(1, OperatorReply::Ended(endings))] = &lan.take_replies(0)[..] else { panic!("no answer") };
        assert!(matches!(endings[0].1, TargetOutcome::Moved(..)), "{interval}: {endings:?}");
        assert_eq!(holders(&lan), [1], "{interval}");
    }
}

#[test]
fn a_command_cannot_overtake_one_that_waits_for_its_trial_grant() {
    let mut lan = nodes_with(StoreLoss::Release, 1);
    lan.send_command(0, command(1, OperatorAction::EnterMaintenance { release: false, force: false }))
        .unwrap();
    lan.send_command(0, command(2, OperatorAction::LeaveMaintenance)).unwrap();
    lan.run_for(secs(10));
    assert_eq!(lan.take_replies(0)[0], (2, OperatorReply::Busy("VI".into())));
    assert_eq!(holders(&lan), [1]);
}

#[test]
fn with_a_long_ttl_a_slow_etcd_permits_a_switchover_and_a_failover() {
    let mut lan = nodes_of(1, &|_, priority| {
        let mut model = leased_with(StoreLoss::Release, priority, "");
        Arc::make_mut(model.takeovers[0].lease.as_mut().unwrap()).ttl = secs(30);
        model
    });
    lan.etcd.latency = ms(2_500);
    lan.send_command(0, command(1, SWITCHOVER)).unwrap();
    lan.run_for(secs(60));
    let [(1, OperatorReply::Ended(endings))] = &lan.take_replies(0)[..] else { panic!("no answer") };
    assert!(matches!(endings[0].1, TargetOutcome::Moved(..)), "{endings:?}");
    let [master] = holders(&lan)[..] else { panic!("no master") };
    lan.crash(master).unwrap();
    assert_ne!(await_one_holder(&mut lan).0, master);
}
