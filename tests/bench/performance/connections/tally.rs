//! The counts of one trial, and those of all moves of a scenario.

use std::time::Duration;
use std::{fmt, io};

use serde::{Deserialize, Serialize};

use super::scenario::Scenario;
use super::traffic::Connection;
use super::trial::Outcome;

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Count {
    broken: usize,
    total: usize,
}

impl Count {
    pub(super) fn broken(self) -> usize {
        self.broken
    }

    fn add(&mut self, other: Self) {
        self.broken += other.broken;
        self.total += other.total;
    }
}

impl fmt::Display for Count {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{} of {}", self.broken, self.total))
    }
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Tally {
    requests: Count,
    downloads: Count,
    /// The longest wait for data on a connection that did not break.
    longest_pause: Duration,
}

impl Tally {
    pub(super) fn of(connections: &[Connection]) -> Self {
        let mut tally = Self::default();
        for connection in connections {
            let count = if connection.is_download() { &mut tally.downloads } else { &mut tally.requests };
            count.total += 1;
            match connection.result() {
                Ok(response) => tally.longest_pause = tally.longest_pause.max(response.longest_pause()),
                Err(_) => count.broken += 1,
            }
        }
        tally
    }

    pub(super) fn requests(self) -> Count {
        self.requests
    }

    pub(super) fn downloads(self) -> Count {
        self.downloads
    }

    pub(super) fn broken(self) -> usize {
        self.requests.broken + self.downloads.broken
    }

    pub(super) fn longest_pause(self) -> Duration {
        self.longest_pause
    }

    fn add(&mut self, other: Self) {
        self.requests.add(other.requests);
        self.downloads.add(other.downloads);
        self.longest_pause = self.longest_pause.max(other.longest_pause);
    }
}

/// The moves of one scenario.
pub(super) struct Series {
    scenario: Scenario,
    moves: usize,
    failed_trials: usize,
    sum: Tally,
}

impl Series {
    pub(super) fn new(scenario: Scenario) -> Self {
        Self { scenario, moves: 0, failed_trials: 0, sum: Tally::default() }
    }

    pub(super) fn push(&mut self, trial: io::Result<Outcome>) {
        match trial {
            Ok(outcome) => {
                self.moves += 1;
                self.sum.add(outcome.tally());
            }
            Err(_) => self.failed_trials += 1,
        }
    }

    pub(super) fn scenario(&self) -> Scenario {
        self.scenario
    }

    pub(super) fn moves(&self) -> usize {
        self.moves
    }

    /// Returns the number of trials that did not complete their move. They are not part of any count.
    pub(super) fn failed_trials(&self) -> usize {
        self.failed_trials
    }

    pub(super) fn sum(&self) -> Tally {
        self.sum
    }

    /// Converts a sum over all moves to a mean.
    pub(super) fn per_move(&self, sum: usize) -> f64 {
        sum as f64 / self.moves as f64
    }
}
