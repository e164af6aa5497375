//! Random configurations, server failures, reloads and respawns: exactly the real servers that should get
//! traffic get it.
//!
//! `SEEDS=N` sets the number of simulations; a failure names its seed.

use std::time::Duration;

use vrrpd_proto::balancer::{Event, Outcome};
use vrrpd_simulate::lan::Random;

use crate::farm::{Farm, Kind};
use crate::referee::Referee;
use crate::stage::Stage;

const SEEDS: u64 = 60;
const FAULTS: usize = 60;

#[test]
//=> a_server_gets_traffic_exactly_when_it_should
fn whatever_happens_a_server_gets_traffic_if_it_should_and_only_then() {
    let seeds = std::env::var("SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(SEEDS);
    let mut probes = 0;
    for seed in 0..seeds {
        let mut simulation = Life::new(seed);
        for _ in 0..FAULTS {
            simulation.fault();
            let pause = simulation.random.up_to(Duration::from_secs(30));
            simulation.run_for(pause);
        }
        simulation.refusals();
        simulation.stage.handle(Event::Stop);
        assert!(simulation.stage.kernel.is_empty(), "seed {seed}");
        probes += simulation.stage.begun.len();
    }
    println!("{probes} probes over {seeds} seeds");
}

//=> Simulation
struct Life {
    seed: u64,
    random: Random,
    farm: Farm,
    stage: Stage,
    referee: Referee,
}

impl Life {
    fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let farm = Farm::any(&mut random);
        let mut stage = Stage::new(&farm.text());
        stage.takes = random.up_to(Duration::from_millis(900));
        let mut simulation = Self { seed, random, farm, stage, referee: Referee::default() };
        // The first event fills the table and the second sends the notifications.
        simulation.stage.handle(Event::Due);
        simulation.stage.handle(Event::Due);
        simulation.referee.read(&simulation.farm, true);
        simulation.judge("the start");
        simulation
    }

    //=> verify
    fn judge(&mut self, after: &str) {
        let actions = self.stage.told();
        if let Err(mismatch) = self.referee.judge(&self.stage.kernel, actions.clone()) {
            let log = self.stage.log();
            let last = log[log.len().saturating_sub(20)..].join("\n");
            panic!(
                "seed {}, after {after}: {mismatch}\n\nactions\n{}\n\nlog\n{last}\n\n{}",
                self.seed,
                actions.join("\n"),
                self.farm.text()
            );
        }
    }

    fn run_for(&mut self, time: Duration) {
        let end = self.stage.now + time;
        while self.stage.step(end) {
            for (label, outcome) in std::mem::take(&mut self.stage.ended) {
                self.referee.hear(&label, &outcome);
            }
            self.judge("a step");
        }
    }

    //=> inject_fault
    fn fault(&mut self) {
        match self.random.below(20) {
            0..3 => {
                self.farm.mutate(&mut self.random);
                self.stage.reload(&self.farm.text());
                self.referee.read(&self.farm, false);
                self.judge("a reload");
            }
            3 => {
                self.referee.forget(&self.stage.kernel);
                self.stage.replace_worker(&self.farm.text());
                self.judge("the death of a worker");
            }
            4..9 => self.stage.world.clear(),
            _ => self.turn_one(),
        }
    }

    /// Changes the result of one random health check.
    //=> change_one_result
    fn turn_one(&mut self) {
        let checks = self.farm.servers.iter().flat_map(|server| &server.reals).flat_map(|real| &real.checks);
        let checks: Vec<_> = checks.collect();
        if checks.is_empty() {
            return;
        }
        let check = checks[self.random.below(checks.len())];
        let weight = 1 + u32::try_from(self.random.below(9)).unwrap();
        let result = match self.random.below(10) {
            0 => Outcome::Unknown("no memory".to_owned()),
            1..4 if check.kind == Kind::Program => Outcome::Passed { weight: Some(weight) },
            1..3 => Outcome::Passed { weight: None },
            _ => Outcome::Failed("no route to host".to_owned()),
        };
        self.stage.world.insert(check.label.clone(), result);
    }

    /// Makes the kernel reject a third of all changes for a while. The table must be correct afterwards.
    //=> reject_changes
    fn refusals(&mut self) {
        self.stage.refuses = Some((Random::new(self.seed), 3));
        for _ in 0..10 {
            self.turn_one();
            if self.random.chance(300) {
                self.farm.mutate(&mut self.random);
                self.stage.reload(&self.farm.text());
                self.referee.read(&self.farm, false);
            }
            let end = self.stage.now + Duration::from_secs(10);
            while self.stage.step(end) {
                for (label, outcome) in std::mem::take(&mut self.stage.ended) {
                    self.referee.hear(&label, &outcome);
                }
            }
        }
        self.stage.refuses = None;
        let end = self.stage.now + Duration::from_secs(130);
        while self.stage.step(end) {
            for (label, outcome) in std::mem::take(&mut self.stage.ended) {
                self.referee.hear(&label, &outcome);
            }
        }
        self.stage.has_refused = false;
        self.judge("refusals");
    }
}
