//! Files that nobody wrote, servers that fail and come back, reloads, workers that die: whoever should get traffic gets
//! it, and nobody else.
//!
//! `SEEDS=N` sets how many farms live and die; a failure names its seed.

use std::time::Duration;

use vrrpd_proto::balancer::{Event, Outcome};
use vrrpd_simulate::lan::Random;

use crate::farm::{Farm, Kind};
use crate::referee::Referee;
use crate::stage::Stage;

const SEEDS: u64 = 60;
const FAULTS: usize = 60;

#[test]
fn whatever_happens_a_server_gets_traffic_if_it_should_and_only_then() {
    let seeds = std::env::var("SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(SEEDS);
    let mut looks = 0;
    for seed in 0..seeds {
        let mut life = Life::new(seed);
        for _ in 0..FAULTS {
            life.fault();
            let pause = life.random.up_to(Duration::from_secs(30));
            life.run_for(pause);
        }
        life.refusals();
        life.stage.handle(Event::Stop);
        assert!(life.stage.kernel.is_empty(), "seed {seed}");
        looks += life.stage.begun.len();
    }
    println!("{looks} looks over {seeds} seeds");
}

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
        let mut life = Self { seed, random, farm, stage, referee: Referee::default() };
        // The table first, then who is to be told of it.
        life.stage.handle(Event::Due);
        life.stage.handle(Event::Due);
        life.referee.read(&life.farm, true);
        life.judge("the start");
        life
    }

    fn judge(&mut self, after: &str) {
        let told = self.stage.told();
        if let Err(wrong) = self.referee.judge(&self.stage.kernel, told.clone()) {
            let log = self.stage.log();
            let last = log[log.len().saturating_sub(20)..].join("\n");
            panic!(
                "seed {}, after {after}: {wrong}\n\norders\n{}\n\nlog\n{last}\n\n{}",
                self.seed,
                told.join("\n"),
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

    /// One check finds something else from now on.
    fn turn_one(&mut self) {
        let checks = self.farm.servers.iter().flat_map(|server| &server.reals).flat_map(|real| &real.checks);
        let checks: Vec<_> = checks.collect();
        if checks.is_empty() {
            return;
        }
        let check = checks[self.random.below(checks.len())];
        let weight = 1 + u32::try_from(self.random.below(9)).unwrap();
        let finds = match self.random.below(10) {
            0 => Outcome::Unknown("no memory".to_owned()),
            1..4 if check.kind == Kind::Program => Outcome::Passed { weight: Some(weight) },
            1..3 => Outcome::Passed { weight: None },
            _ => Outcome::Failed("no route to host".to_owned()),
        };
        self.stage.world.insert(check.label.clone(), finds);
    }

    /// The kernel refuses much for a while; in the end everything is as it should be.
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
