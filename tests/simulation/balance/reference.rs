//! An independent model of which real servers should get traffic. It recomputes everything after each probe.

use std::collections::BTreeMap;

use vrrpd_proto::balancer::Outcome;

use super::kernel::Kernel;
use super::random_config::{Check, Kind, RandomConfig, Server};

/// A reference model that computes the expected state of the load balancer.
#[derive(Default)]
pub(crate) struct ReferenceModel {
    servers: Vec<Server>,
    /// The state of each health check, by label.
    checks: BTreeMap<String, CheckState>,
    /// For each pair of virtual and real server id: whether the real server is up, and whether a notification
    /// has reported that.
    alive: BTreeMap<(usize, usize), (bool, bool)>,
    quorum: BTreeMap<usize, bool>,
    /// The notify FIFO lines that the load balancer should have written since the last comparison.
    lines: Vec<String>,
}

#[derive(Clone, Debug)]
struct CheckState {
    is_up: bool,
    failures: u32,
    is_first_probe: bool,
    /// For an HTTP check that is down: whether the next success brings it up.
    next_success_recovers: bool,
    dynamic_weight: Option<u32>,
}

/// A difference between the load balancer and the reference model.
#[derive(Debug, thiserror::Error)]
#[error("{subject} should be\n{}\nbut found\n{}", expected.join("\n"), actual.join("\n"))]
pub(crate) struct Mismatch {
    subject: &'static str,
    expected: Vec<String>,
    actual: Vec<String>,
}

impl CheckState {
    fn new(is_up: bool, is_first_probe: bool) -> Self {
        Self { is_up, failures: 0, is_first_probe, next_success_recovers: true, dynamic_weight: None }
    }

    /// Records the result of a probe and returns whether it was a failure with no retries left.
    fn record(&mut self, kind: Kind, retry: u32, outcome: &Outcome) -> bool {
        // An SMTP check is retried even while it is down.
        let retries = (self.is_up || kind == Kind::Smtp) && !self.is_first_probe && self.failures < retry;
        match outcome {
            Outcome::Unknown(_) => {}
            Outcome::CommandNotFound => return self.record(kind, retry, &Outcome::Passed { weight: None }),
            Outcome::Passed { .. } if kind == Kind::Http && !self.is_up && !self.next_success_recovers => {
                self.next_success_recovers = true
            }
            Outcome::Passed { weight } => {
                *self =
                    Self { dynamic_weight: weight.filter(|_| kind == Kind::Misc), ..Self::new(true, false) };
            }
            Outcome::Failed(_) if retries => self.failures += 1,
            Outcome::Failed(_) => {
                *self = Self { next_success_recovers: false, ..Self::new(false, false) };
                return true;
            }
        }
        false
    }
}

impl ReferenceModel {
    fn weight(&self, server: &Server, index: usize) -> u64 {
        let real = &server.reals[index];
        let own = i64::from(real.weight);
        let weights = real.checks.iter().filter_map(|check| self.checks[&check.label].dynamic_weight);
        let more: i64 = weights.map(|weight| i64::from(weight) - own).sum();
        u64::try_from(own + more).unwrap_or(0)
    }

    fn passes(&self, checks: &[Check]) -> bool {
        checks.iter().all(|check| self.checks[&check.label].is_up)
    }

    /// Records the result of the probe named `label`.
    pub(crate) fn record_probe(&mut self, label: &str, outcome: &Outcome) {
        for server in self.servers.clone() {
            for real in &server.reals {
                let Some(check) = real.checks.iter().find(|check| check.label == label) else { continue };
                let known = self.checks.get_mut(label).unwrap();
                let has_failed = known.record(check.kind, server.retry, outcome);
                self.update_real_servers(&server, has_failed.then_some(real.id));
            }
        }
    }

    /// Adds an expected notify FIFO line for each real server that changed state, then updates the quorum.
    ///
    /// `failed` is a real server whose health check has just failed. It gets a line even if it was down from
    /// the start.
    fn update_real_servers(&mut self, server: &Server, failed: Option<usize>) {
        for real in &server.reals {
            let is_alive = self.passes(&real.checks);
            let before = self.alive.get_mut(&(server.id, real.id)).unwrap();
            let has_changed = before.0 != is_alive || (!before.1 && failed == Some(real.id));
            before.0 = is_alive;
            if has_changed {
                before.1 = true;
                let state = if is_alive { "UP" } else { "DOWN" };
                let name = format!("[10.1.{}.{}]:tcp:80", server.id, real.id);
                self.lines.push(format!("RS {name} {} {state}", server.name()));
            }
        }
        self.update_quorum(server);
    }

    fn update_quorum(&mut self, server: &Server) {
        let weights = (0..server.reals.len()).map(|index| self.weight(server, index));
        let weights: Vec<u64> = weights.collect();
        let alive = |index: &usize| self.alive[&(server.id, server.reals[*index].id)].0;
        let sum: u64 = (0..weights.len()).filter(alive).map(|index| weights[index]).sum();
        let all: u64 = weights.iter().sum();
        let (quorum, hysteresis) = (server.quorum, server.hysteresis);
        let has = self.quorum.get_mut(&server.id).unwrap();
        let enough = sum > 0 && sum >= (quorum + hysteresis).min(all.max(quorum));
        let too_few = sum == 0 || sum < quorum - hysteresis;
        let now = if *has { !too_few } else { enough };
        if std::mem::replace(has, now) != now {
            self.lines.push(format!("VS {} {}", server.name(), if now { "UP" } else { "DOWN" }));
        }
    }

    /// Loads a configuration, at startup or on a reload.
    pub(crate) fn load(&mut self, config: &RandomConfig, is_start: bool) {
        let before = std::mem::replace(&mut self.servers, config.servers.clone());
        let old_checks = std::mem::take(&mut self.checks);
        for server in &config.servers {
            let old = before.iter().find(|old| old.id == server.id && old.is_group == server.is_group);
            for real in &server.reals {
                let old_real = old.and_then(|old| old.reals.iter().find(|old| old.id == real.id));
                let was_alive = old_real.map(|real| self.alive[&(server.id, real.id)].0);
                for check in &real.checks {
                    let kept = old_real.filter(|old| old.checks.contains(check));
                    let known = match (kept, was_alive) {
                        (Some(_), _) => old_checks[&check.label].clone(),
                        (None, Some(was_alive)) => CheckState::new(was_alive, false),
                        (None, None) => CheckState::new(!server.alpha, is_start && check.kind != Kind::Smtp),
                    };
                    self.checks.insert(check.label.clone(), known);
                }
                if was_alive.is_none() {
                    let is_alive = self.passes(&real.checks);
                    self.alive.insert((server.id, real.id), (is_alive, is_alive));
                }
            }
            let gone = old.into_iter().flat_map(|old| &old.reals);
            let gone = gone.filter(|real| !server.reals.iter().any(|kept| kept.id == real.id));
            gone.for_each(|real| self.remove_real_server(old.unwrap(), real.id));
            if old.is_none() {
                self.quorum.insert(server.id, false);
                let lines = self.lines.len();
                self.update_quorum(server);
                if self.lines.len() == lines && server.sorry.is_some() {
                    self.lines.push(format!("VS {} DOWN", server.name()));
                }
            } else {
                self.update_real_servers(server, None);
            }
        }
        for old in &before {
            if !config.servers.iter().any(|server| server.id == old.id) {
                old.reals.iter().for_each(|real| self.remove_real_server(old, real.id));
                if self.quorum.remove(&old.id).unwrap() {
                    self.lines.push(format!("VS {} DOWN", old.name()));
                }
            }
        }
    }

    fn remove_real_server(&mut self, server: &Server, real: usize) {
        if self.alive.remove(&(server.id, real)).unwrap().0 {
            self.lines.push(format!("RS [10.1.{}.{real}]:tcp:80 {} DOWN", server.id, server.name()));
        }
    }

    /// Models a respawn of the checker process: every server keeps its state, but only the table has dynamic weights.
    pub(crate) fn respawn(&mut self, kernel: &Kernel) {
        for server in self.servers.clone() {
            let service = &server.services()[0];
            let weight = |address: &str| kernel.weight(service, &format!("{address}:80"));
            for real in &server.reals {
                let left = weight(&format!("10.1.{}.{}", server.id, real.id));
                let left = self.alive[&(server.id, real.id)].0.then_some(left.unwrap_or(0));
                let mut weights = left.filter(|weight| *weight != real.weight);
                for check in &real.checks {
                    let weights = weights.take_if(|_| check.kind == Kind::Misc);
                    let known =
                        CheckState { dynamic_weight: weights, ..CheckState::new(left.is_some(), false) };
                    self.checks.insert(check.label.clone(), known);
                }
            }
            self.update_quorum(&server);
        }
    }

    /// Compares the IPVS table and the FIFO lines with the expected ones.
    pub(crate) fn verify(&mut self, kernel: &Kernel, actual: Vec<String>) -> Result<(), Mismatch> {
        let (expected, is) = (self.table(), kernel.lines());
        if expected != is {
            return Err(Mismatch { subject: "the table", expected, actual: is });
        }
        self.verify_lines(actual)
    }

    /// Compares the notify FIFO lines with the expected lines, ignoring their order, which a reload may
    /// change.
    pub(crate) fn verify_lines(&mut self, actual: Vec<String>) -> Result<(), Mismatch> {
        let mut lines = std::mem::take(&mut self.lines);
        let is_line = |line: &String| line.starts_with("RS ") || line.starts_with("VS ");
        let mut actual: Vec<String> = actual.into_iter().filter(is_line).collect();
        lines.sort();
        actual.sort();
        if lines == actual {
            Ok(())
        } else {
            Err(Mismatch { subject: "the FIFO lines", expected: lines, actual })
        }
    }

    fn table(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for server in &self.servers {
            let is_sorry = !self.quorum[&server.id] && server.sorry.is_some();
            for service in server.services() {
                for (index, real) in server.reals.iter().enumerate() {
                    let gets = self.alive[&(server.id, real.id)].0 && !is_sorry;
                    let weight = if gets { self.weight(server, index) } else { 0 };
                    if gets || server.inhibit {
                        lines.push(format!("{service} > 10.1.{}.{}:80 {weight}", server.id, real.id));
                    }
                }
                if is_sorry || server.sorry == Some(true) {
                    lines.push(format!("{service} > 10.9.9.9:80 {}", u8::from(is_sorry)));
                }
            }
        }
        lines.sort();
        lines
    }
}
