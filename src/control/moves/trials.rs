//! The backoff between trial moves that have not helped.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_model::units::Instant;

use crate::api::OwnTestState;
use crate::nodes::{Comparison, Outage};

/// The pauses after the first and the second failed trial. A later one waits for a change, and for the first pause.
const PAUSES: [Duration; 2] = [Duration::from_secs(60), Duration::from_secs(5 * 60)];

/// The trial moves of one outage that have failed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct FailedTrials {
    count: usize,
    last_at: Instant,
    /// The nodes that have been tried.
    successors: Vec<String>,
    /// The own tests before the last trial.
    own_tests: Vec<OwnTestState>,
    /// Whether the result of a test has changed since then.
    has_changed: bool,
}

impl FailedTrials {
    /// Adds a trial that has moved the VIPs to `successor` during `outage`.
    pub(super) fn after(
        earlier: Option<Self>,
        now: Instant,
        outage: &Outage,
        successor: Option<&String>,
    ) -> Self {
        let (count, mut successors) =
            earlier.map_or((0, Vec::new()), |earlier| (earlier.count, earlier.successors));
        for node in outage.successors.iter().chain(successor) {
            if !successors.contains(node) {
                successors.push(node.clone());
            }
        }
        Self {
            count: count + 1,
            last_at: now,
            successors,
            own_tests: outage.own_tests.clone(),
            has_changed: false,
        }
    }

    pub(super) fn last_at(&self) -> Instant {
        self.last_at
    }

    pub(super) fn record_pass(&mut self) {
        self.has_changed = true;
    }

    pub(super) fn record_outage(&mut self, outage: &Outage) {
        self.has_changed |= match outage.comparison {
            Comparison::Pending => false,
            Comparison::Inconclusive => outage.own_tests != self.own_tests,
            Comparison::BackupsFail | Comparison::MasterFails | Comparison::ObserverFails => true,
        };
    }

    /// Whether another trial may begin during `outage`. A node that has not been tried need not wait.
    pub(super) fn allows(&self, now: Instant, outage: &Outage) -> bool {
        let is_untried = outage.successors.iter().all(|node| !self.successors.contains(node));
        let waited = now.since(self.last_at);
        is_untried || self.pause().map_or(self.has_changed && waited >= PAUSES[0], |pause| waited >= pause)
    }

    fn pause(&self) -> Option<Duration> {
        PAUSES.get(self.count.checked_sub(1)?).copied()
    }

    /// Describes why no trial begins now.
    pub(super) fn describe(&self) -> String {
        match self.pause() {
            Some(pause) => {
                format!(
                    "the last trial move has not helped, and the next one waits for {} min",
                    pause.as_secs() / 60
                )
            }
            None => format!(
                "{} trial moves have not helped, and the next one waits for a test's result to change",
                self.count
            ),
        }
    }
}
