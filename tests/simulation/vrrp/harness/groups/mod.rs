//! Four virtual routers in two sync groups on four links, under random faults.

mod invariants;
mod lan;

use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use vrrpd_model::config::{HmacMode, Model, Preemption, Prefix, SyncGroup, VirtualAddress, VrrpInstance};
use vrrpd_model::units::{IfIndex, IfName, Priority, Vrid};
use vrrpd_proto::vrrp::Routing;
use vrrpd_simulate::lan::{HostState, Random};

use self::lan::Lan;
use super::conf::{Conf, pick, prio, secs, us};

/// Number of links. Each has one virtual router, and the instance on link `n` is named `Vn`.
const LINKS: usize = 4;
/// Number of sync groups. Link `n` is in group `n % GROUPS`.
const GROUPS: usize = 2;
/// Preference of the routing rule of link 0. The other links follow consecutively.
const FIRST_RULE: u32 = 100;

const THREADS: u64 = 2;
/// Rounds of faults and recovery per seed. Each round has [`FAULTS`] faults.
const ROUNDS: usize = 8;
const FAULTS: usize = 13;

/// Runs `default_seeds` LANs, or as many as `SEEDS` specifies, with at least 100 faults each.
#[expect(clippy::print_stdout, reason = "the totals are the result of the long run")]
pub(crate) fn run(default_seeds: u64) {
    let seeds = std::env::var("SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(default_seeds);
    let (faults, events) = (AtomicU64::new(0), AtomicU64::new(0));
    std::thread::scope(|scope| {
        for thread in 0..THREADS {
            let (faults, events) = (&faults, &events);
            scope.spawn(move || {
                for seed in (thread..seeds).step_by(THREADS as usize) {
                    let run = run_seed(seed);
                    faults.fetch_add(run.0, Ordering::Relaxed);
                    events.fetch_add(run.1, Ordering::Relaxed);
                }
            });
        }
    });
    let (faults, events) = (faults.into_inner(), events.into_inner());
    println!("{faults} faults over {seeds} seeds, {events} events");
    assert!(faults >= seeds * 100, "{faults} faults");
}

/// Simulates a LAN with random faults from `seed`. Returns the number of faults injected and of events handled.
fn run_seed(seed: u64) -> (u64, u64) {
    let mut rng = Random::new(seed ^ 0x5eed);
    let nodes = 2 + rng.below(3);
    // For each group, either all nodes use `auth_hmac` or none does.
    let signs = [rng.chance(300), rng.chance(300)];
    let settings: Vec<[GroupSettings; GROUPS]> =
        (0..nodes).map(|_| signs.map(|signs| GroupSettings::random(&mut rng, signs))).collect();
    let delays = settings.iter().flatten().map(|setting| match setting.conf.preemption {
        Preemption::Delayed(delay) => delay,
        Preemption::Immediate | Preemption::Never => Duration::ZERO,
    });
    // Covers a start, the longest master down interval, the group's slowest member, the preempt delay, a
    // second master down interval, and a stalled master's listening period.
    let settle_time = secs(30) + delays.max().unwrap_or_default();
    let mut lan =
        Lan::new(seed, settings.into_iter().enumerate().map(|(node, settings)| model(node, settings)));
    let mut faults = 0;
    for _ in 0..ROUNDS {
        for _ in 0..FAULTS {
            one_fault(&mut lan);
            faults += 1;
            let scale = pick(&mut lan.sim.random, &[1, 3, 8]);
            let pause = lan.sim.random.up_to(Duration::from_millis(500) * scale);
            lan.sim.run_for(pause);
        }
        lan.repair();
        lan.sim.run_for(settle_time);
        lan.expect_one_master_per_group();
    }
    (faults, lan.sim.observer.events)
}

/// The settings of one sync group on one node, which all its members share.
struct GroupSettings {
    conf: Conf,
    /// Whether `timer_expired_backup` is set.
    gives_up: bool,
    accepts: bool,
}

impl GroupSettings {
    fn random(rng: &mut Random, signs: bool) -> Self {
        let conf = prio(u8::try_from(1 + rng.below(254)).unwrap());
        let conf = if signs { conf.hmac(HmacMode::Enforce) } else { conf };
        let conf = match rng.below(8) {
            0 | 1 => conf.nopreempt(),
            2 => {
                let delay = us(1) + rng.up_to(secs(10));
                conf.preempt_delay(delay)
            }
            3 => conf.priority(255),
            4 => conf.script(0),
            5 => conf.script(-100),
            _ => conf,
        };
        // The configuration reader disables `timer_expired_backup` without `nopreempt`.
        let gives_up = conf.preemption == Preemption::Never && rng.chance(500);
        Self { conf, gives_up, accepts: rng.chance(700) }
    }
}

fn model(node: usize, settings: [GroupSettings; GROUPS]) -> Model {
    let mut model = Model::default();
    for (group, setting) in settings.into_iter().enumerate() {
        let mut made = setting.conf.model(node, 0);
        let check = format!("check{group}");
        made.scripts.iter_mut().for_each(|script| script.name.clone_from(&check));
        model.scripts.extend(made.scripts);
        let mut members = Vec::new();
        for link in (0..LINKS).filter(|link| link % GROUPS == group) {
            let mut instance = VrrpInstance::clone(&made.instances[0]);
            instance.name = format!("V{link}");
            instance.vrid = Vrid::new(u8::try_from(link + 1).unwrap()).unwrap();
            instance.interface = IfName::new(&format!("eth{link}"));
            instance.addresses = vec![VirtualAddress::plain(Prefix::new(virtual_address(link), 24).unwrap())];
            instance.routes.iter_mut().for_each(|route| route.dev.clone_from(&instance.interface));
            instance.rules.iter_mut().for_each(|rule| rule.priority += u32::try_from(link).unwrap());
            instance.accept = setting.accepts;
            instance.timer_expired_backup = Priority::new(254).filter(|_| setting.gives_up);
            instance.track_scripts.iter_mut().for_each(|tracked| tracked.name.clone_from(&check));
            members.push(instance.name.clone());
            model.instances.push(instance.into());
        }
        model.sync_groups.push(SyncGroup {
            name: format!("G{group}"),
            members,
            track_interfaces: Vec::new(),
            track_scripts: Vec::new(),
            track_files: Vec::new(),
            track_processes: Vec::new(),
            track_bfds: Vec::new(),
            tracking_weight: true,
            notify: made.instances[0].notify.clone(),
        });
    }
    model
}

fn one_fault(lan: &mut Lan) {
    let nodes = lan.sim.hosts().len();
    let rng = &mut lan.sim.random;
    let (node, link, kind) = (rng.below(nodes), rng.below(LINKS), rng.below(17));
    match (kind, lan.life(node)) {
        (0, HostState::Off | HostState::Stopped) => lan.start(node),
        (0, _) => lan.crash(node),
        (1, HostState::Running) => lan.stop(node),
        (2 | 3, HostState::Running) => lan.pause(node),
        (2 | 3, HostState::Paused) => lan.wake(node),
        (4, HostState::Running) => lan.kill_worker(node),
        (4 | 5, HostState::WorkerDead) => lan.respawn_worker(node),
        (5, HostState::Running) => {
            lan.kill_worker(node);
            lan.respawn_worker(node);
        }
        (6..=8, _) => lan.toggle_link(node, link),
        (9, _) => {
            lan.sim.network.cut(link, node, (node + 1) % nodes);
        }
        (10, _) => {
            for other in (0..nodes).filter(|other| *other != node) {
                lan.sim.network.cut(link, node, other);
                lan.sim.network.cut(link, other, node);
            }
        }
        (11, _) => lan.sim.network.loss = pick(&mut lan.sim.random, &[50, 300, 700]),
        (12, HostState::Running) => lan.remove_address(node, virtual_address(link)),
        (13, HostState::Running) => lan.reload(node, None),
        (14, HostState::Running) => {
            let priority = u8::try_from(1 + lan.sim.random.below(254)).unwrap();
            lan.reload(node, Some((link % GROUPS, priority)));
        }
        (15, _) => lan.toggle_script(node, link % GROUPS),
        (16, HostState::Running) => lan.take_routing(node, link),
        _ => {
            lan.sim.network.heal();
            lan.sim.network.loss = 0;
        }
    }
}

/// Returns the number in an instance or group name, such as 3 for `V3`.
fn number_in(name: &str) -> usize {
    name[1..].parse().unwrap()
}

/// Returns the number of the link that an interface is on. Interface indices start at 2 and follow the order
/// of the links.
fn link_of(index: IfIndex) -> usize {
    index.get() as usize - 2
}

fn own_address(link: usize, node: usize) -> IpAddr {
    IpAddr::from([10, u8::try_from(link).unwrap(), 0, u8::try_from(node + 1).unwrap()])
}

fn virtual_address(link: usize) -> IpAddr {
    IpAddr::from([10, u8::try_from(link).unwrap(), 0, 100])
}

/// Whether a route or rule belongs to the virtual router on the simulated link with the number `link`.
fn is_on(routing: &Routing, link: usize) -> bool {
    match routing {
        Routing::Route(placed) => placed.interface.is_some_and(|index| link_of(index) == link),
        Routing::Rule(rule) => rule.priority as usize == FIRST_RULE as usize + link,
    }
}
