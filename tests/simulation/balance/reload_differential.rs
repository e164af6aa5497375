//! After any sequence of reloads, the IPVS table and the net effect of notify scripts equal those of a fresh start.
//!
//! `SEEDS=N` sets the number of sequences; a failure names its seed. `tests/system/guest/reloads` runs some against the
//! real daemon.

use std::time::Duration;

use vrrpd_proto::balancer::Event;
use vrrpd_simulate::lan::Random;

use super::edits::{Config, HOSTS};
use super::harness::{Harness, model};
use super::outcome::{Health, SCRIPT, SETTLE_TIME, Simulated};

const SEEDS: u64 = 100;
const ROUNDS: usize = 15;

#[test]
fn any_sequence_of_reloads_ends_like_a_fresh_start() {
    let seeds = std::env::var("SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(SEEDS);
    for seed in 0..seeds {
        let mut run = Run::new(seed);
        (0..ROUNDS).for_each(|_| run.round());
        run.shut_down();
    }
}

struct Run {
    seed: u64,
    random: Random,
    config: Config,
    health: Health,
    subject: Simulated,
    /// The configurations that this test run has loaded so far, for failure messages.
    history: String,
}

impl Run {
    fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let config = Config::random(&mut random);
        let health = std::array::from_fn(|_| random.chance(600));
        let subject = Simulated::fresh(&config, health);
        Self { seed, random, config, health, subject, history: String::new() }
    }

    fn round(&mut self) {
        self.history = format!("seed {}, health {:?}\n{}", self.seed, self.health, self.config.text(SCRIPT));
        self.subject.harness.log();
        self.subject.harness.probe_duration = self.random.up_to(Duration::from_millis(500));
        let old = self.config.clone();
        if self.random.chance(100) {
            self.restart_over_table();
        } else {
            self.reload();
            self.assert_dead_servers_stay_out(&old);
        }
        // More changes arrive while checks and scripts are still running.
        while self.random.chance(600) {
            let pause = self.random.up_to(Duration::from_secs(2));
            self.subject.run_for(pause);
            if self.random.chance(400) {
                self.reload();
            } else {
                self.health[self.random.below(HOSTS)] ^= true;
                self.subject.set_health(self.health);
            }
        }
        self.subject.run_for(SETTLE_TIME);
        self.assert_same_as(&Simulated::fresh(&self.config, self.health));
    }

    /// Chooses between a full and a partial reload as the checker process does.
    fn reload(&mut self) {
        let old = model(&self.config.text(SCRIPT));
        self.config = self.config.edited(&mut self.random);
        let text = self.config.text(SCRIPT);
        self.history += &format!("\nreload, health {:?}\n{text}", self.health);
        let new = Box::new(model(&text));
        assert_eq!(new.virtual_servers.len(), self.config.servers.len(), "{text}");
        let pairs = || old.virtual_servers.iter().zip(&new.virtual_servers);
        let is_partial = old.virtual_server_groups == new.virtual_server_groups
            && old.virtual_servers.len() == new.virtual_servers.len()
            && pairs().all(|(old, new)| old.is_same_service(new));
        let changed = pairs()
            .enumerate()
            .filter(|(_, (old, new))| old != new)
            .map(|(index, (_, new))| (index, new.clone()))
            .collect();
        self.subject.effects.configure(&self.config);
        self.subject.harness.handle(if is_partial {
            Event::ReloadSome(new, changed)
        } else {
            Event::Reload(new)
        });
    }

    /// Simulates a reboot that restores the IPVS table but loses the effects of earlier notify scripts.
    fn restart_over_table(&mut self) {
        self.history += "\nrestart";
        let harness =
            Harness::daemon_with_table(&self.config.text(SCRIPT), &self.subject.harness.kernel.entries());
        self.subject = Simulated::new(harness, &self.config, self.health, self.random.draw());
        self.subject.run_for(Duration::from_millis(1));
    }

    /// Asserts that a reload has not put failed real servers back into service. Call it right after reloading
    /// a settled load balancer, before any health check runs again.
    fn assert_dead_servers_stay_out(&self, old: &Config) {
        let dead = |config: &Config| {
            let mut entries = Vec::new();
            for server in &config.servers {
                for real in
                    server.reals.iter().filter(|real| real.check.is_some() && !self.health[real.host - 1])
                {
                    let destination = format!("{}:80", server.real_address(real.host));
                    entries
                        .extend(config.services(server).into_iter().map(|name| (name, destination.clone())));
                }
            }
            entries
        };
        let was_dead = dead(old);
        for (service, real) in dead(&self.config).iter().filter(|entry| was_dead.contains(entry)) {
            let weight = self.subject.harness.kernel.weight(service, real).unwrap_or(0);
            assert_eq!(weight, 0, "{real} is back in {service}: {}", self.history);
        }
    }

    fn shut_down(&mut self) {
        let mut fresh = Simulated::fresh(&self.config, self.health);
        for simulated in [&mut fresh, &mut self.subject] {
            simulated.harness.handle(Event::Stop);
            simulated.harness.scripts.stop(simulated.harness.now);
            simulated.run_for(SETTLE_TIME);
        }
        self.assert_same_as(&fresh);
    }

    fn assert_same_as(&mut self, fresh: &Simulated) {
        let context = format!("{}\n{}", self.history, self.subject.harness.log().join("\n"));
        assert_eq!(self.subject.outcome(), fresh.outcome(), "{context}");
        assert_eq!(self.subject.fifo_up, fresh.fifo_up, "{context}");
    }
}
