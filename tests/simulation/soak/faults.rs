//! Ten thousand simulated hours of LANs that alternate between random faults and recovery.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use vrrpd_model::config::Preemption;
use vrrpd_model::units::Instant;
use vrrpd_proto::vrrp::State;
use vrrpd_simulate::lan::{HostState, Random};

use crate::harness::conf::{Conf, pick, prio, secs, us};
use crate::harness::lan::Lan;

/// Minimum number of hours to simulate, summed over all kinds of LAN.
const HOURS: u64 = 10_000;
/// Number of threads among which the seeds are divided.
const THREADS: u64 = 2;

/// A kind of LAN: how many hours to simulate, and how to configure a node.
struct Kind {
    name: &'static str,
    hours: u64,
    conf: fn(&mut Random) -> Conf,
}

const KINDS: [Kind; 7] = [
    Kind { name: "VRRPv3, 1 s", hours: 3_000, conf: |rng| prio(random_priority(rng)) },
    Kind {
        name: "VRRPv2, 1 s",
        hours: 2_500,
        conf: |rng| prio(random_priority(rng)).v2(1).password("secret"),
    },
    Kind {
        name: "VRRPv3 unicast IPv6, 1 s",
        hours: 1_000,
        conf: |rng| prio(random_priority(rng)).unicast().ipv6(),
    },
    Kind { name: "VRRPv3, 0.1 s", hours: 100, conf: |rng| prio(random_priority(rng)).v3(10) },
    Kind { name: "VRRPv3, each node its own interval", hours: 1_500, conf: mixed },
    Kind { name: "VRRPv2, 5 s", hours: 1_000, conf: |rng| prio(random_priority(rng)).v2(5) },
    Kind { name: "VRRPv3, 40.95 s", hours: 1_000, conf: |rng| prio(random_priority(rng)).v3(4095) },
];

fn random_priority(rng: &mut Random) -> u8 {
    u8::try_from(1 + rng.below(254)).unwrap()
}

fn mixed(rng: &mut Random) -> Conf {
    let interval = pick(rng, &[50, 100, 200, 300, 1_000]);
    prio(random_priority(rng)).v3(interval)
}

/// Adds one random option to a node's configuration, or none.
fn with_random_option(rng: &mut Random, conf: Conf) -> Conf {
    match rng.below(10) {
        0 | 1 => conf.nopreempt(),
        2 => {
            let most = conf.interval.duration() * 20;
            let delay = us(1) + rng.up_to(most);
            conf.preempt_delay(delay)
        }
        3 => conf.priority(255),
        4 => conf.startup_delay(secs(7)),
        5 => conf.addresses(3),
        6 => conf.script(pick(rng, &[0, -100, 50])),
        _ => conf,
    }
}

struct Run {
    lan: Lan,
    /// Time within which the LAN must settle after all faults are repaired.
    settle_time: Duration,
    longest_interval: Duration,
}

#[test]
fn ten_thousand_hours_of_faults_violate_no_invariant() {
    let (simulated, events) = (AtomicU64::new(0), AtomicU64::new(0));
    for kind in &KINDS {
        let before = simulated.load(Ordering::Relaxed);
        std::thread::scope(|scope| {
            for thread in 0..THREADS {
                let (simulated, events) = (&simulated, &events);
                scope.spawn(move || run_share(kind, thread, simulated, events));
            }
        });
        let hours = (simulated.load(Ordering::Relaxed) - before) / 3_600;
        println!("{hours} hours of {}", kind.name);
    }
    let hours = simulated.into_inner() / 3_600;
    println!("{hours} hours of LAN in all, {} events", events.into_inner());
    assert!(hours >= HOURS, "{hours} hours");
}

/// Simulates one kind of LAN with each of the random seeds that are assigned to this thread.
fn run_share(kind: &Kind, thread: u64, simulated: &AtomicU64, events: &AtomicU64) {
    let share = kind.hours * 3_600 / THREADS + 1;
    let mut lived = 0;
    let mut seed = thread;
    while lived < share {
        let mut run = Run::new(kind, seed);
        let start = run.lan.now();
        for _ in 0..8 {
            run.inject_faults();
            run.repair();
            run.settle();
            run.stay_idle();
        }
        let seconds = run.lan.now().since(start).as_secs();
        lived += seconds;
        simulated.fetch_add(seconds, Ordering::Relaxed);
        events.fetch_add(run.lan.events, Ordering::Relaxed);
        seed += THREADS;
    }
}

impl Run {
    fn new(kind: &Kind, seed: u64) -> Self {
        let mut rng = Random::new(seed ^ 0x5eed);
        let nodes = 2 + rng.below(3);
        let confs: Vec<Conf> = (0..nodes)
            .map(|_| {
                let conf = (kind.conf)(&mut rng);
                with_random_option(&mut rng, conf)
            })
            .collect();
        let longest_interval = confs.iter().map(|conf| conf.interval.duration()).max().unwrap_or_default();
        let delays = confs.iter().map(|conf| match conf.preemption {
            Preemption::Delayed(delay) => delay,
            Preemption::Immediate | Preemption::Never => Duration::ZERO,
        });
        let longest_delay = delays.max().unwrap_or_default();
        let mut lan = Lan::new(seed, confs);
        lan.records = false;
        lan.network().jitter = us(1_900);
        lan.network().duplication = pick(&mut rng, &[0, 0, 50]);
        lan.set_lateness(pick(&mut rng, &[Duration::ZERO, us(300), us(3_000)]));
        // Covers a start, the longest master down interval, the preempt delay, a second master down interval,
        // and a stalled master's listening period.
        Self { lan, settle_time: longest_interval * 12 + longest_delay + secs(10), longest_interval }
    }

    /// Injects up to six faults, with a random pause after each.
    fn inject_faults(&mut self) {
        for _ in 0..1 + self.lan.rng().below(6) {
            self.one_fault();
            let scale = pick(self.lan.rng(), &[1, 3, 8]);
            let pause = self.lan.rng().up_to(self.longest_interval * scale);
            self.lan.run_for(pause);
        }
    }

    fn one_fault(&mut self) {
        let nodes = self.lan.nodes.len();
        let node = self.lan.rng().below(nodes);
        let other = (node + 1 + self.lan.rng().below(nodes - 1)) % nodes;
        let kind = self.lan.rng().below(15);
        let lan = &mut self.lan;
        let state = lan.host(node).state();
        match (kind, state) {
            (0, HostState::Off | HostState::Stopped) => lan.start(node),
            (0 | 1, _) => {
                lan.crash(node);
            }
            (2, HostState::Running) => {
                lan.stop(node);
            }
            (3 | 4, HostState::Running) => lan.pause(node),
            (3 | 4, HostState::Paused) => lan.wake(node),
            (5, HostState::Running) => lan.kill_worker(node),
            (5, HostState::WorkerDead) => lan.respawn_worker(node),
            (6, _) => lan.toggle_link(node),
            (7, _) => {
                lan.cut(node, other);
                lan.connectivity_changed();
            }
            (8, _) => {
                let rest: Vec<usize> = (0..nodes).filter(|one| *one != node).collect();
                lan.partition(&[&[node], &rest]);
                lan.connectivity_changed();
            }
            (9, _) => lan.network().loss = pick(lan.rng(), &[50, 300, 700]),
            (10, HostState::Running) => {
                let held = lan.host(node).addresses().next();
                held.into_iter().for_each(|address| lan.remove_address(node, address));
            }
            (11, HostState::Running) => {
                let conf = lan.nodes[node].conf.clone();
                lan.reload(node, conf);
            }
            (12, HostState::Running) if lan.nodes[node].conf.priority != 255 => {
                let priority = random_priority(lan.rng());
                let conf = lan.nodes[node].conf.clone().priority(priority);
                lan.reload(node, conf);
            }
            (13, HostState::Running) => {
                // The worker is replaced before any peer can notice.
                lan.kill_worker(node);
                lan.respawn_worker(node);
            }
            (14, _) => lan.toggle_script(node),
            _ => {
                lan.heal();
                lan.connectivity_changed();
            }
        }
    }

    /// Repairs all faults.
    fn repair(&mut self) {
        let lan = &mut self.lan;
        lan.heal();
        lan.network().loss = 0;
        lan.connectivity_changed();
        for node in 0..lan.nodes.len() {
            lan.set_script(node, true);
            lan.restore_link(node);
            match lan.host(node).state() {
                HostState::Off | HostState::Stopped => lan.start(node),
                HostState::Paused | HostState::Suspended => lan.wake(node),
                HostState::WorkerDead => lan.respawn_worker(node),
                HostState::Running => {}
            }
        }
        lan.connectivity_changed();
    }

    /// Waits for the LAN to settle, and asserts that the correct node is the only master.
    fn settle(&mut self) {
        self.lan.run_for(self.settle_time);
        let lan = &self.lan;
        let [master] = lan.masters()[..] else { lan.fail("one master is needed") };
        for node in 0..lan.nodes.len() {
            let wanted = if node == master { State::Master } else { State::Backup };
            lan.expect(lan.state(node) == Some(wanted), "all but the master are backups");
        }
        for node in (0..lan.nodes.len()).filter(|&node| node != master) {
            let content = lan.nodes[node].conf.preemption == Preemption::Never
                || lan.priority(node) <= lan.priority(master);
            lan.expect(content, "a higher-priority router should have preempted");
        }
    }

    /// Runs without faults, and asserts that the master does not change and keeps advertising.
    fn stay_idle(&mut self) {
        let (before, claims): (Instant, usize) = (self.lan.now(), self.lan.claims.len());
        let master = self.lan.masters();
        let time = self.longest_interval * 200 + self.lan.rng().up_to(self.longest_interval * 200);
        self.lan.run_for(time);
        self.lan.expect(self.lan.claims.len() == claims, "a node became MASTER without cause");
        self.lan.expect(self.lan.masters() == master, "the master changed without cause");
        for node in master {
            let silent = self.lan.now().since(self.lan.nodes[node].record.last_sent);
            let interval = self.lan.nodes[node].conf.interval.duration();
            self.lan.expect(silent <= interval + self.lan.lateness, "the master advertises");
            self.lan.expect(self.lan.now() > before, "time passed");
        }
        self.lan.claims.clear();
    }
}
