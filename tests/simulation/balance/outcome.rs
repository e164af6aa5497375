//! A balancer with simulated notify scripts, and the outcome that the differential reload tests compare.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::NotifyId;
use vrrpd_simulate::lan::Random;

use super::edits::{Config, HOSTS, health_address};
use super::harness::Harness;
use super::kernel::Kernel;

/// Path of the simulated notify script, which is never executed.
pub(crate) const SCRIPT: &str = "/bin/notify";
/// Time within which every health check has run and every notify script has finished.
pub(crate) const SETTLE_TIME: Duration = Duration::from_secs(15);

/// Whether each real server host is up. Index 0 is host 1.
pub(crate) type Health = [bool; HOSTS];

/// The IPVS table and real server states at the end of a test. They must depend only on the last configuration, not on
/// the reloads before it.
#[derive(Debug, PartialEq)]
pub(crate) struct Outcome {
    pub(crate) table: Kernel,
    /// The servers whose last notify script reported them as up.
    pub(crate) up: BTreeSet<String>,
}

/// The server states that an external system would infer from the notify scripts that have run.
#[derive(Default)]
pub(crate) struct Effects {
    /// For each server, whether its last finished notify script reported it as up.
    reported: BTreeMap<String, bool>,
    /// For each configured real server, whether it counts as up before any of its notify scripts has run.
    assumed: BTreeMap<String, bool>,
}

impl Effects {
    /// Records the initial states of new real servers. Must be called for every configuration that is loaded.
    pub(crate) fn configure(&mut self, config: &Config) {
        let states = config.servers.iter().flat_map(|server| server.initial_states());
        let keep_first = |(name, is_up)| {
            let is_up = self.assumed.get(&name).copied().unwrap_or(is_up);
            (name, is_up)
        };
        self.assumed = states.map(keep_first).collect();
    }

    pub(crate) fn record(&mut self, state: &str, name: &str) {
        self.reported.insert(name.to_owned(), state == "up");
    }

    pub(crate) fn up(&self) -> BTreeSet<String> {
        let mut states = self.assumed.clone();
        states.extend(self.reported.clone());
        states.into_iter().filter_map(|(name, is_up)| is_up.then_some(name)).collect()
    }
}

/// A load balancer whose notify scripts pass through the real script queue and finish after a random
/// simulated time.
pub(crate) struct Simulated {
    pub(crate) harness: Harness,
    pub(crate) effects: Effects,
    /// The virtual servers that the notify FIFO last reported as up.
    pub(crate) fifo_up: BTreeSet<String>,
    running: Vec<(Instant, NotifyId, Vec<String>)>,
    random: Random,
}

impl Simulated {
    pub(crate) fn new(harness: Harness, config: &Config, health: Health, seed: u64) -> Self {
        let (effects, fifo_up) = Default::default();
        let mut simulated =
            Self { harness, effects, fifo_up, running: Vec::new(), random: Random::new(seed) };
        simulated.effects.configure(config);
        simulated.set_health(health);
        simulated
    }

    /// Starts a load balancer with an empty IPVS table and runs it until it has settled.
    pub(crate) fn fresh(config: &Config, health: Health) -> Self {
        let mut simulated = Self::new(Harness::new(&config.text(SCRIPT)), config, health, 0);
        simulated.run_for(SETTLE_TIME);
        simulated
    }

    pub(crate) fn set_health(&mut self, health: Health) {
        for (address, is_up) in (1..).map(health_address).zip(health) {
            if is_up { self.harness.passes(&address) } else { self.harness.fails(&address) }
        }
    }

    pub(crate) fn run_for(&mut self, time: Duration) {
        let end = self.harness.now + time;
        while self.harness.now < end {
            self.run_scripts();
            let exits = self.running.iter().map(|(exit, ..)| *exit);
            self.harness.step(exits.chain(self.harness.scripts.deadline()).fold(end, Instant::min));
        }
        for line in self.harness.actions() {
            // The IPv4 and the IPv6 service of a fwmark have the same name.
            let name = line.strip_prefix("VS ").filter(|name| !name.starts_with("FWM"));
            match name.and_then(|name| name.rsplit_once(' ')) {
                Some((name, "UP")) => drop(self.fifo_up.insert(name.to_owned())),
                Some((name, _)) => drop(self.fifo_up.remove(name)),
                None => {}
            }
        }
    }

    fn run_scripts(&mut self) {
        let now = self.harness.now;
        for (_, id, argv) in self.running.extract_if(.., |(exit, ..)| *exit <= now) {
            self.effects.record(&argv[1], &argv[2]);
            self.harness.scripts.ended(id);
        }
        while let Some((id, hook)) = self.harness.scripts.next(now) {
            self.running.push((now + self.random.up_to(Duration::from_secs(2)), id, hook.command.argv));
        }
    }

    pub(crate) fn outcome(&self) -> Outcome {
        Outcome { table: self.harness.kernel.clone(), up: self.effects.up() }
    }
}
