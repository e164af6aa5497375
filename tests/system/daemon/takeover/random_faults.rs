//! Random faults of a master with a real etcd and a slow fence agent. The VIP and the service have one owner, the best
//! backup takes over, only the failed node is fenced, and no node stays powered off.
//!
//! `SEED=N` runs one seed, and `SEEDS=N` the first N.

use std::path::Path;
use std::time::{Duration, Instant};

use fastrand::Rng;
use nix::sys::signal::Signal;

use super::three_nodes::{Site, VRRPD};
use crate::harness::cli::spawn_command;

const DEFAULT_SEEDS: u64 = 18;
/// The number of sites that run at the same time.
const CONCURRENCY: usize = 3;
/// The time from the start of the fence agent until it has switched the power on again, and a little more.
const AGENT_TIME: Duration = Duration::from_secs(9);

#[derive(Clone, Copy, Debug)]
enum Fault {
    Stop,
    Crash,
    /// The master is cut off, and returns this long after its fencing has begun.
    Partition(Duration),
}

/// What an operator does on the new master while its fence agent runs.
#[derive(Clone, Copy, Debug)]
enum Intervention {
    Restart,
    Switchover,
    ForcedMaintenance,
}

#[derive(Debug)]
struct Plan {
    priorities: [u8; 3],
    preempts: bool,
    fault: Fault,
    /// The intervention, and its time after the fencing has begun.
    intervention: Option<(Intervention, Duration)>,
}

impl Plan {
    fn of(seed: u64) -> Self {
        let mut random = Rng::with_seed(seed);
        let mut priorities = random.choice([[101, 100, 99], [200, 100, 99], [254, 253, 252]]).unwrap();
        random.shuffle(&mut priorities[1..]);
        // Most times fall before the agent cuts the power, because only then does a node return by itself.
        let return_time = Duration::from_millis(random.u64(..4_000));
        let intervention_time = AGENT_TIME.mul_f64(random.f64());

        let partition = Fault::Partition(return_time);
        let fault = random.choice([Fault::Stop, Fault::Crash, partition, partition, partition]).unwrap();
        let interventions =
            [Intervention::Restart, Intervention::Switchover, Intervention::ForcedMaintenance];
        let intervention = random.choice(interventions).filter(|_| random.bool());
        Self {
            priorities,
            preempts: random.bool(),
            fault,
            intervention: intervention.map(|intervention| (intervention, intervention_time)),
        }
    }

    fn run(&self) {
        let site =
            Site::start(self.priorities, [Path::new(VRRPD); 3], if self.preempts { "" } else { "nopreempt" });
        let successor = site.successor_after(0, || match self.fault {
            Fault::Stop => site.node(0).signal(Signal::SIGTERM),
            Fault::Crash => site.kill_daemon(0),
            Fault::Partition(_) => site.node(0).host().unplug(),
        });
        assert_eq!(successor, site.best_backup(0), "the best backup takes over");

        if matches!(self.fault, Fault::Stop) {
            site.start_daemon(0);
        } else {
            self.disturb_fencing(&site, successor);
        }
        site.settle();
        assert_eq!([1, 2].map(|index| site.fence_requests(index)), [0, 0], "no backup is fenced");
    }

    /// Heals the partition and intervenes, each at its time.
    fn disturb_fencing(&self, site: &Site, successor: usize) {
        site.wait("the fence agent runs", || site.fence_requests(0) > 0);
        let began = Instant::now();
        let mut return_time = if let Fault::Partition(time) = self.fault { Some(time) } else { None };
        let mut intervention = self.intervention;
        let mut command = None;
        site.wait("the time of the agent has passed", || {
            if return_time.take_if(|time| began.elapsed() >= *time).is_some() {
                site.node(0).host().plug();
            }
            let node = site.node(successor);
            match intervention.take_if(|(_, time)| began.elapsed() >= *time) {
                Some((Intervention::Restart, _)) => node.signal(Signal::SIGTERM),
                Some((Intervention::Switchover, _)) => {
                    command = Some(spawn_command(node, &["switchover", "web"]))
                }
                Some((Intervention::ForcedMaintenance, _)) => {
                    command =
                        Some(spawn_command(node, &["maintenance", "on", "web", "--force", "--release"]));
                }
                None => {}
            }
            return_time.is_none() && intervention.is_none()
        });

        if let Some(mut command) = command {
            site.wait("the command ends", || command.try_wait().unwrap().is_some());
        }
        if matches!(self.intervention, Some((Intervention::Restart, _))) {
            site.wait("the daemon stops", || site.node(successor).exit_status().is_some());
            site.start_daemon(successor);
        }
    }
}

fn number_in(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|text| text.parse().expect(variable))
}

mod exclusive {
    use super::*;

    #[test]
    fn the_best_backup_takes_over_and_no_node_stays_powered_off() {
        let seeds: Vec<u64> = match number_in("SEED") {
            Some(seed) => vec![seed],
            None => (0..number_in("SEEDS").unwrap_or(DEFAULT_SEEDS)).collect(),
        };
        for batch in seeds.chunks(CONCURRENCY) {
            std::thread::scope(|scope| {
                for seed in batch {
                    let plan = Plan::of(*seed);
                    println!("seed {seed}: {plan:?}");
                    let thread = std::thread::Builder::new().name(format!("seed {seed}"));
                    thread.spawn_scoped(scope, move || plan.run()).unwrap();
                }
            });
        }
    }
}
