//! Random configurations, server failures, reloads and respawns: exactly the real servers that should get
//! traffic get it.
//!
//! `SEEDS=N` sets the number of simulations; a failure names its seed.

use std::time::Duration;

use vrrpd_proto::balancer::{Event, Outcome};
use vrrpd_simulate::lan::Random;

use super::harness::Harness;
use super::random_config::{Kind, RandomConfig};
use super::reference::ReferenceModel;

const SEEDS: u64 = 60;
const FAULTS: usize = 60;

#[test]
fn a_server_gets_traffic_exactly_when_it_should() {
    let seeds = std::env::var("SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(SEEDS);
    let mut probes = 0;
    for seed in 0..seeds {
        let mut simulation = Simulation::new(seed);
        for _ in 0..FAULTS {
            simulation.inject_fault();
            let pause = simulation.random.up_to(Duration::from_secs(30));
            simulation.run_for(pause);
        }
        simulation.reject_changes();
        simulation.harness.handle(Event::Stop);
        assert!(simulation.harness.kernel.is_empty(), "seed {seed}");
        probes += simulation.harness.started_probes.len();
    }
    println!("{probes} probes over {seeds} seeds");
}

struct Simulation {
    seed: u64,
    random: Random,
    config: RandomConfig,
    harness: Harness,
    reference: ReferenceModel,
}

impl Simulation {
    fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let config = RandomConfig::any(&mut random);
        let mut harness = Harness::new(&config.text());
        harness.probe_duration = random.up_to(Duration::from_millis(900));
        let mut simulation = Self { seed, random, config, harness, reference: ReferenceModel::default() };
        // The first event fills the table and the second sends the notifications.
        simulation.harness.handle(Event::Due);
        simulation.harness.handle(Event::Due);
        simulation.reference.load(&simulation.config, true);
        simulation.verify("the start");
        simulation
    }

    fn verify(&mut self, after: &str) {
        let actions = self.harness.actions();
        if let Err(mismatch) = self.reference.verify(&self.harness.kernel, actions.clone()) {
            let log = self.harness.log();
            let last = log[log.len().saturating_sub(20)..].join("\n");
            panic!(
                "seed {}, after {after}: {mismatch}\n\nactions\n{}\n\nlog\n{last}\n\n{}",
                self.seed,
                actions.join("\n"),
                self.config.text()
            );
        }
    }

    fn run_for(&mut self, time: Duration) {
        let end = self.harness.now + time;
        while self.harness.step(end) {
            for (label, outcome) in std::mem::take(&mut self.harness.finished_probes) {
                self.reference.record_probe(&label, &outcome);
            }
            self.verify("a step");
        }
    }

    fn inject_fault(&mut self) {
        match self.random.below(20) {
            0..3 => {
                self.config.mutate(&mut self.random);
                self.harness.reload(&self.config.text());
                self.reference.load(&self.config, false);
                self.verify("a reload");
            }
            3 => {
                self.reference.respawn(&self.harness.kernel);
                self.harness.replace_worker(&self.config.text());
                self.verify("the death of a worker");
            }
            4..9 => self.harness.results.clear(),
            _ => self.change_one_result(),
        }
    }

    /// Changes the result of one random health check.
    fn change_one_result(&mut self) {
        let checks =
            self.config.servers.iter().flat_map(|server| &server.reals).flat_map(|real| &real.checks);
        let checks: Vec<_> = checks.collect();
        if checks.is_empty() {
            return;
        }
        let check = checks[self.random.below(checks.len())];
        let weight = 1 + u32::try_from(self.random.below(9)).unwrap();
        let result = match self.random.below(10) {
            0 => Outcome::Unknown("no memory".to_owned()),
            1..4 if check.kind == Kind::Misc => Outcome::Passed { weight: Some(weight) },
            1..3 => Outcome::Passed { weight: None },
            _ => Outcome::Failed("no route to host".into()),
        };
        self.harness.results.insert(check.label.clone(), result);
    }

    /// Makes the simulated kernel reject a third of all IPVS changes for a while. The table must be correct
    /// afterwards.
    fn reject_changes(&mut self) {
        self.harness.rejection_rate = Some((Random::new(self.seed), 3));
        for _ in 0..10 {
            self.change_one_result();
            if self.random.chance(300) {
                self.config.mutate(&mut self.random);
                self.harness.reload(&self.config.text());
                self.reference.load(&self.config, false);
            }
            let end = self.harness.now + Duration::from_secs(10);
            while self.harness.step(end) {
                for (label, outcome) in std::mem::take(&mut self.harness.finished_probes) {
                    self.reference.record_probe(&label, &outcome);
                }
            }
        }
        self.harness.rejection_rate = None;
        let end = self.harness.now + Duration::from_secs(130);
        while self.harness.step(end) {
            for (label, outcome) in std::mem::take(&mut self.harness.finished_probes) {
                self.reference.record_probe(&label, &outcome);
            }
        }
        self.harness.has_rejected = false;
        self.verify("refusals");
    }
}
