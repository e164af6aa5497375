//! VIPs that require a lease from etcd. Under any faults they are never on two nodes, and in the end they are
//! on one.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::{Model, StoreLoss, VrrpTakeover};
use vrrpd_model::units::{IfName, Instant};
use vrrpd_proto::engine::{CommandInfo, OperatorAction, OperatorCommand};
use vrrpd_simulate::lan::{Cause, HostState, Lan, Observer, Random, Step, wire};

use super::harness::action_trace;
use super::harness::conf::{ms, secs};
use super::harness::faults::{inject_fault, repair_all};
use super::harness::models::{SERVICES, address, grouped, instance, leased, leased_with, model};
use super::harness::seeds::seeds;

/// Time limit from the last fault until a node holds the VIP. It covers a dead node's lease, a delayed etcd
/// request, a master down interval and a few round trips.
pub(crate) const RECOVERY_LIMIT: Duration = secs(13);

/// Checks after every event that at most one node holds each VIP. Suspended nodes do not count, because they
/// do not respond.
#[derive(Default)]
pub(crate) struct Invariants {
    pub(crate) seed: u64,
    /// The VRIDs whose VIPs are checked for split brain in addition to that of VRID 51.
    pub(crate) others: Vec<u8>,
    /// A node that the split brain check ignores, because it cannot know yet that it has lost the lease.
    excused: Option<usize>,
    /// The time until which the test tolerates a split brain, because some node cannot use etcd. Never set with
    /// `on_store_loss release`.
    pub(crate) split_brain_until: Option<Instant>,
    /// The time after which no node may acquire the VIP. Set with `on_store_loss keep` while etcd is down.
    pub(crate) no_takeover_since: Option<Instant>,
    last: Vec<String>,
}

impl Invariants {
    pub(crate) fn new(seed: u64) -> Self {
        Self { seed, ..Self::default() }
    }
}

impl Observer for Invariants {
    fn observe(&mut self, step: &Step<'_>) {
        action_trace::record(step);
        let answers = |state| !matches!(state, HostState::Off | HostState::Suspended);
        let who_has = |vrid: &u8| -> Vec<usize> {
            let has = |one: &vrrpd_simulate::lan::Host| {
                answers(one.state()) && one.holds_since(address(*vrid)).is_some()
            };
            let others = (0..step.hosts.len()).filter(|host| self.excused != Some(*host));
            others.filter(|host| has(&step.hosts[*host])).collect()
        };
        let all = [51].iter().chain(&self.others).map(who_has);
        let there = all.max_by_key(Vec::len).unwrap_or_default();
        if !matches!(step.cause, Cause::Setup) && std::env::var("SHOW").is_ok() {
            self.last.push(format!(
                "{} host {} {:?} {there:?} {:?}",
                step.at, step.host, step.cause, step.actions
            ));
        }
        let comes = |since: Instant| {
            let came = there.iter().filter_map(|host| step.hosts[*host].holds_since(address(51)));
            came.max().filter(|came| *came > since)
        };
        let came = self.no_takeover_since.and_then(comes);
        assert!(
            came.is_none(),
            "seed {}: {there:?} have the address since {came:?}, without a store",
            self.seed
        );
        if there.len() > 1 && self.split_brain_until.is_none_or(|until| step.at > until) {
            let last = self.last.len().saturating_sub(60);
            panic!(
                "seed {}: {there:?} have the address at {}\n{}",
                self.seed,
                step.at,
                self.last[last..].join("\n")
            );
        }
    }
}

fn nodes(seed: u64) -> Lan<Invariants> {
    nodes_with(StoreLoss::Release, seed)
}

pub(crate) fn nodes_with(on_loss: StoreLoss, seed: u64) -> Lan<Invariants> {
    nodes_of(seed, &|_, priority| leased_with(on_loss, priority, ""))
}

pub(crate) fn nodes_of(seed: u64, model: &dyn Fn(usize, u8) -> Model) -> Lan<Invariants> {
    let machines = wire([200, 150, 100].map(|priority| model(0, priority))).unwrap();
    let mut lan = Lan::new(machines, seed, Invariants::new(seed)).unwrap();
    (0..3).for_each(|host| lan.start(host).unwrap());
    lan.run_for(secs(10));
    assert_eq!(holders(&lan), [0]);
    lan
}

pub(crate) fn holders(lan: &Lan<Invariants>) -> Vec<usize> {
    lan.holders(address(51)).into_iter().map(|holder| holder.host).collect()
}

/// Runs until exactly one node holds the VIP. Returns that node and the time it took.
pub(crate) fn await_one_holder(lan: &mut Lan<Invariants>) -> (usize, Duration) {
    let began = lan.now();
    while lan.now().since(began) < secs(60) {
        lan.run_for(ms(10));
        if let [host] = holders(lan)[..] {
            return (host, lan.now().since(began));
        }
    }
    panic!("no node holds the VIP");
}

#[test]
fn a_dead_master_is_replaced_when_its_lease_expires() {
    let mut lan = nodes(1);
    lan.crash(0).unwrap();
    let (host, took) = await_one_holder(&mut lan);
    assert!(host == 1 && took > secs(5) && took < ms(7_200), "{host} {took:?}");
}

#[test]
fn a_master_that_leaves_is_replaced_within_the_skew() {
    for leave in [true, false] {
        let mut lan = nodes(1);
        if leave {
            lan.stop(0).unwrap();
        } else {
            let task = OperatorAction::SwitchOver { release: false };
            lan.send_command(
                0,
                OperatorCommand {
                    id: 1,
                    names: Vec::new(),
                    action: task,
                    info: Arc::<CommandInfo>::default(),
                },
            )
            .unwrap();
        }
        let (host, took) = await_one_holder(&mut lan);
        assert!(host == 1 && took < ms(600), "{host} {took:?}");
    }
}

#[test]
fn a_partition_does_not_move_the_vip() {
    let mut lan = nodes(1);
    for islands in [&[&[0][..], &[1], &[2]][..], &[&[0], &[1, 2]]] {
        lan.network.partition(0, islands);
        for _ in 0..60 {
            lan.run_for(secs(1));
            assert_eq!(holders(&lan), [0]);
        }
    }
}

#[test]
fn a_master_cut_off_from_peers_and_etcd_releases_the_vip() {
    let mut lan = nodes(1);
    lan.network.partition(0, &[&[0], &[1, 2]]);
    lan.etcd.cut.push(0);
    lan.run_for(secs(4));
    assert!(holders(&lan).is_empty());
    let (host, took) = await_one_holder(&mut lan);
    assert!(host == 1 && took < secs(3), "{host} {took:?}");
}

#[test]
fn a_conflict_expires_while_a_node_waits_for_the_lease() {
    let versions = [(200, " version 3"), (100, " version 2")];
    let machines = wire(versions.map(|(priority, version)| leased(priority, version))).unwrap();
    let mut lan = Lan::new(machines, 1, Invariants::default()).unwrap();
    (0..2).for_each(|host| lan.start(host).unwrap());
    lan.run_for(secs(20));
    let conflicts = |lan: &Lan<Invariants>| {
        lan.hosts()[1].engine().unwrap().instances().next().unwrap().conflicts().count()
    };
    assert_eq!((holders(&lan), conflicts(&lan)), (vec![0], 1));
    lan.network.partition(0, &[&[0], &[1]]);
    lan.run_for(secs(60));
    assert_eq!((holders(&lan), conflicts(&lan)), (vec![0], 0));
}

#[test]
fn no_node_holds_the_vip_while_etcd_is_down() {
    let mut lan = nodes(1);
    lan.etcd.is_down = true;
    lan.run_for(secs(4));
    assert!(holders(&lan).is_empty());
    lan.run_for(secs(60));
    assert!(holders(&lan).is_empty());
    lan.etcd.is_down = false;
    let (host, took) = await_one_holder(&mut lan);
    assert!(host == 0 && took < secs(3), "{host} {took:?}");
}

#[test]
fn an_etcd_leader_election_causes_no_outage() {
    let mut lan = nodes(1);
    lan.elect_leader(ms(1_700));
    for _ in 0..1_000 {
        lan.run_for(ms(10));
        assert_eq!(holders(&lan), [0]);
    }
}

#[test]
fn a_worker_crash_causes_no_outage_and_a_daemon_crash_one_of_a_ttl() {
    let mut lan = nodes(1);
    lan.kill_worker(0).unwrap();
    lan.run_for(ms(50));
    lan.respawn_worker(0).unwrap();
    for _ in 0..1_000 {
        lan.run_for(ms(10));
        assert_eq!(holders(&lan), [0]);
    }
    for kill in [true, false] {
        let mut lan = nodes(1);
        if kill {
            lan.kill_daemon(0).unwrap()
        } else {
            lan.pause(0).unwrap()
        }
        lan.run_for(ms(5_080));
        assert!(!holders(&lan).contains(&0), "the kernel has removed it");
        let (host, took) = await_one_holder(&mut lan);
        assert!(host == 1 && took < ms(2_100), "{host} {took:?}");
        if !kill {
            lan.wake(0).unwrap();
            lan.run_for(secs(10));
            assert_eq!(holders(&lan), [1]);
        }
    }
}

/// Starts two nodes with one service that starts before the VIP and one that starts after it.
fn with_services() -> Lan<Invariants> {
    let with = |priority| {
        let mut model = leased(priority, "");
        let text = instance("VI", 51, "eth0", priority, "") + SERVICES;
        let takeover = crate::vrrp::harness::models::model(&text).takeovers.remove(0);
        model.takeovers[0].above = takeover.above;
        model.takeovers[0].below = takeover.below;
        model
    };
    let mut lan = Lan::new(wire([200, 100].map(with)).unwrap(), 1, Invariants::default()).unwrap();
    (0..2).for_each(|host| lan.start(host).unwrap());
    lan.run_for(secs(10));
    assert_eq!(holders(&lan), [0]);
    lan
}

#[test]
fn a_node_keeps_its_lease_until_its_services_have_stopped() {
    let eth0 = IfName::new("eth0").unwrap();
    for is_forced in [true, false] {
        let mut lan = with_services();
        if is_forced {
            lan.set_link(0, &eth0, false).unwrap();
        } else {
            lan.stop(0).unwrap();
        }
        let mut took = Duration::ZERO;
        while holders(&lan) != [1] {
            lan.run_for(ms(10));
            took += ms(10);
            for service in ["fs", "app"] {
                let there =
                    lan.hosts().iter().filter(|host| host.services().any(|one| one == service)).count();
                assert!(there <= 1, "{service} runs on both after {took:?}");
            }
            assert!(took < secs(8), "no node holds the VIP");
        }
        lan.run_for(secs(10));
        assert!(lan.hosts()[0].services().next().is_none() && lan.hosts()[1].services().eq(["app", "fs"]));
    }
}

#[test]
fn a_sync_group_has_one_lease_for_all_its_addresses() {
    let invariants = Invariants { others: vec![52], ..Invariants::default() };
    let mut lan = Lan::new(wire([200, 100].map(grouped)).unwrap(), 1, invariants).unwrap();
    (0..2).for_each(|host| lan.start(host).unwrap());
    let both = |lan: &Lan<Invariants>| {
        [51, 52].map(|vrid| lan.holders(address(vrid)).iter().map(|one| one.host).collect::<Vec<_>>())
    };
    lan.run_for(secs(15));
    assert_eq!(both(&lan), [[0], [0]]);
    lan.etcd.cut.push(0);
    lan.run_for(secs(15));
    assert_eq!(both(&lan), [[1], [1]]);
    lan.etcd.cut.clear();
    lan.crash(1).unwrap();
    lan.run_for(secs(15));
    assert_eq!(both(&lan), [[0], [0]]);
}

#[test]
fn a_reload_adds_and_removes_the_lease() {
    let mut lan = nodes(1);
    let plain = |priority| Model { takeovers: Vec::new(), ..leased(priority, "") };
    for (host, priority) in [200, 150, 100].into_iter().enumerate() {
        lan.reload(host, plain(priority)).unwrap();
        for _ in 0..1_000 {
            lan.run_for(ms(10));
            assert_eq!(holders(&lan), [0], "it stays");
        }
    }
    for (host, priority) in [200, 150, 100].into_iter().enumerate() {
        lan.reload(host, leased(priority, "")).unwrap();
        let (_, took) = await_one_holder(&mut lan);
        assert!(took < secs(1), "{took:?}");
        lan.run_for(secs(10));
        assert_eq!(holders(&lan).len(), 1);
    }
    lan.etcd.is_down = true;
    lan.run_for(secs(5));
    assert!(holders(&lan).is_empty(), "it counts again");
}

#[test]
fn an_instance_that_joins_a_lease_keeps_its_vips() {
    let with = |priority, is_leased: bool| {
        let lines = " state BACKUP\n nopreempt\n";
        let text = instance("VI", 51, "eth0", priority, lines) + &instance("VJ", 52, "eth0", priority, lines);
        let mut takeover = leased(priority, "").takeovers.remove(0);
        takeover.members.extend(is_leased.then(|| "VJ".to_owned()));
        Model { takeovers: vec![takeover], ..model(&text) }
    };
    let of = |lan: &Lan<Invariants>, vrid| {
        lan.holders(address(vrid)).iter().map(|one| one.host).collect::<Vec<_>>()
    };
    for seed in 0..40 {
        let invariants = Invariants { seed, others: vec![52], ..Invariants::default() };
        let machines = wire([200, 100].map(|priority| with(priority, false))).unwrap();
        let mut lan = Lan::new(machines, seed, invariants).unwrap();
        (0..2).for_each(|host| lan.start(host).unwrap());
        lan.run_for(secs(10) + ms(seed * 25));
        assert_eq!([of(&lan, 51), of(&lan, 52)], [[0], [0]]);
        lan.reload(1, with(100, true)).unwrap();
        lan.reload(0, with(200, true)).unwrap();
        lan.run_for(ms(seed * 60));
        assert_eq!([of(&lan, 51), of(&lan, 52)], [[0], [0]], "nothing moves");
        lan.kill_daemon(0).unwrap();
        lan.run_for(secs(20));
        assert_eq!([of(&lan, 51), of(&lan, 52)], [[1], [1]]);
    }
}

#[test]
fn a_waiting_instance_takes_over_when_it_joins_a_lease_that_the_node_holds() {
    let with = |priority, together: bool| {
        let lines = " state BACKUP\n nopreempt\n";
        let text =
            instance("VI", 51, "eth0", priority, lines) + &instance("VJ", 52, "eth0", 250 - priority, lines);
        let first = leased(priority, "").takeovers.remove(0);
        let second = VrrpTakeover { name: "VJ".to_owned(), members: vec!["VJ".to_owned()], ..first.clone() };
        let both = VrrpTakeover { members: vec!["VI".to_owned(), "VJ".to_owned()], ..first.clone() };
        Model { takeovers: if together { vec![both] } else { vec![first, second] }, ..model(&text) }
    };
    let of = |lan: &Lan<Invariants>, vrid| {
        lan.holders(address(vrid)).iter().map(|one| one.host).collect::<Vec<_>>()
    };
    let invariants = Invariants { others: vec![52], ..Invariants::default() };
    let machines = wire([200, 100].map(|priority| with(priority, false))).unwrap();
    let mut lan = Lan::new(machines, 1, invariants).unwrap();
    (0..2).for_each(|host| lan.start(host).unwrap());
    lan.run_for(secs(15));
    assert_eq!([of(&lan, 51), of(&lan, 52)], [[0], [1]]);
    lan.network.partition(0, &[&[0], &[1]]);
    lan.run_for(secs(10));
    assert_eq!([of(&lan, 51), of(&lan, 52)], [[0], [1]]);
    lan.reload(1, with(100, true)).unwrap();
    lan.reload(0, with(200, true)).unwrap();
    lan.run_for(secs(10));
    assert_eq!([of(&lan, 51), of(&lan, 52)], [[0], [0]]);
}

#[test]
fn a_thawed_machine_does_not_take_the_lease_back() {
    let mut late = 0;
    for seed in 0..40 {
        let mut lan = nodes(seed);
        lan.run_for(ms(seed * 25));
        lan.suspend(0).unwrap();
        lan.run_for(secs(15));
        assert!(lan.hosts()[1].holds_since(address(51)).is_some());
        lan.observer.excused = Some(0);
        lan.thaw(0).unwrap();
        let began = lan.now();
        while lan.hosts()[0].holds_since(address(51)).is_some() {
            lan.run_for(ms(1));
            assert!(lan.now().since(began) < ms(2_050), "seed {seed}: it has asked the store");
        }
        // A response that was in transit when the machine froze is lost.
        late += usize::from(lan.now().since(began) > ms(1_050));
        lan.observer.excused = None;
        let since = lan.hosts()[1].holds_since(address(51)).unwrap();
        assert!(since < began, "it has served all the time");
        lan.run_for(secs(20));
        assert_eq!(lan.hosts()[1].holds_since(address(51)), Some(since));
        assert_eq!(holders(&lan), [1]);
    }
    assert!(late <= 2, "{late}");
}

#[test]
fn a_higher_priority_master_without_a_lease_wins_eventually() {
    let plain = Model { takeovers: Vec::new(), ..leased(200, "") };
    let invariants = Invariants { excused: Some(1), ..Invariants::default() };
    let mut lan = Lan::new(wire([leased(100, ""), plain]).unwrap(), 1, invariants).unwrap();
    lan.start(0).unwrap();
    lan.run_for(secs(10));
    lan.network.partition(0, &[&[0], &[1]]);
    lan.start(1).unwrap();
    lan.run_for(secs(10));
    assert_eq!(holders(&lan), [0, 1]);
    lan.network.heal();
    lan.run_for(secs(9));
    assert_eq!(holders(&lan), [0, 1], "it may be one that has yet to ask");
    lan.run_for(secs(5));
    assert_eq!(holders(&lan), [1]);
}

#[test]
fn under_random_faults_there_is_no_split_brain_and_one_node_recovers() {
    let mut longest = Duration::ZERO;
    for seed in seeds(400) {
        let (mut lan, mut random) = (nodes(seed), Random::new(seed));
        lan.lateness = ms(1);
        lan.network.jitter = ms(1);
        for _ in 0..40 {
            inject_fault(&mut lan, &mut random, &|_, priority| leased(priority, ""));
            lan.run_for(ms([0, 100, 700, 2_000, 9_000][random.below(5)]));
        }
        repair_all(&mut lan);
        let (_, took) = await_one_holder(&mut lan);
        longest = longest.max(took);
        assert!(took <= RECOVERY_LIMIT, "seed {seed}: {took:?}");
        lan.run_for(secs(60));
        assert_eq!(holders(&lan).len(), 1, "seed {seed}");
    }
    assert!(longest > secs(2), "nothing ever failed");
}
