//! Decides when a master gives way because a client probe with `failover` gets no answer, and when a node becomes
//! unserving or ceases to be.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use vrrpd_model::units::Instant;
use vrrpd_proto::track::{MIN_TERM, RECOVERY_TIME};
use vrrpd_proto::vrrp::AdminState;

use super::trials::FailedTrials;
use crate::api::Timestamp;
use crate::nodes::{Comparison, FailoverObservation, GroupObservation, Outage};

/// How long the probe must pass before the failed trials are forgotten.
const OUTAGE_END_TIME: Duration = Duration::from_secs(60);

/// What this node must do for an election group.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// Move the VIPs to another node, for this reason.
    GiveWay(String),
    BeginUnserving(String),
    EndUnserving,
}

/// The automatic switchovers of one sync group or ungrouped instance. An upgrade hands it over as JSON.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Failover {
    trials: Option<FailedTrials>,
    probe_has_passed: bool,
    /// The last verification by another node for which this one has become unserving.
    accepted_verification: Option<Timestamp>,
    #[serde(skip)]
    passing_since: Option<Instant>,
    /// When this node has last begun to give way, which may have failed.
    #[serde(skip)]
    attempted_at: Option<Instant>,
    /// Whether the last run of another node's probe has failed, and no decision has followed yet.
    #[serde(skip)]
    is_deciding: bool,
    /// The outage that the previous observation has shown, which a newer report must confirm.
    #[serde(skip)]
    suspected: Option<Outage>,
    /// Why this node does not react to the current outage, as it has been logged.
    #[serde(skip)]
    logged_obstacle: Option<String>,
}

impl Failover {
    /// Takes an observation of `group`. Nothing is decided while the group `is_moving`, or is paused.
    pub(super) fn observe(
        &mut self,
        now: Instant,
        group: &GroupObservation,
        observed: &FailoverObservation,
        is_moving: bool,
    ) -> Option<Decision> {
        self.record_results(now, &group.name, observed);
        let suspected = self.suspected.take();
        self.is_deciding = !observed.failures.is_empty() && !observed.is_passing && !group.is_paused;
        if is_moving || group.is_paused {
            self.logged_obstacle = None;
            return None;
        }
        self.review_rank(group, observed)
            .or_else(|| self.review_outage(now, &group.name, observed, suspected))
    }

    fn record_results(&mut self, now: Instant, name: &str, observed: &FailoverObservation) {
        self.probe_has_passed |= observed.is_passing;
        self.passing_since = observed.is_passing.then(|| self.passing_since.unwrap_or(now));

        let Some(trials) = &mut self.trials else { return };
        if let Some(outage) = &observed.outage {
            trials.record_outage(outage);
        }
        let Some(since) = self.passing_since else { return };
        trials.record_pass();
        if now.since(since) >= OUTAGE_END_TIME {
            info!("({name}) trial moves resume, because the client probe has passed for a minute");
            self.trials = None;
        }
    }

    fn review_rank(&mut self, group: &GroupObservation, observed: &FailoverObservation) -> Option<Decision> {
        if let Some(failed) = &observed.failed_verification
            && self.accepted_verification != Some(failed.at)
        {
            if !group.is_unserving && group.admin != AdminState::Maintenance {
                let reason = format!(
                    "the client probe from {} failed after a move here: {}",
                    failed.observer, failed.error
                );
                return Some(Decision::BeginUnserving(reason));
            }
            self.accepted_verification = Some(failed.at);
        }
        if !group.is_unserving {
            return None;
        }

        let reason = if group.role.is_master() && group.is_answered() {
            "the client probe passes against it"
        } else if observed.awaits_own_test
            && observed.own_test_passing_for.is_some_and(|time| time >= RECOVERY_TIME)
        {
            "its own test has passed for 30 s"
        } else {
            return None;
        };
        info!("({}) this node is no longer unserving, because {reason}", group.name);
        Some(Decision::EndUnserving)
    }

    fn review_outage(
        &mut self,
        now: Instant,
        name: &str,
        observed: &FailoverObservation,
        suspected: Option<Outage>,
    ) -> Option<Decision> {
        let Some(outage) = &observed.outage else {
            self.logged_obstacle = None;
            return None;
        };
        // An overload that follows the VIPs would otherwise move them as fast as the probe can detect it.
        let would_return = outage.has_unserving_successor && observed.time_in_state < MIN_TERM;
        let has_just_moved = would_return || self.attempted_at.is_some_and(|at| now.since(at) < MIN_TERM);
        if outage.comparison == Comparison::Pending || has_just_moved {
            return None;
        }
        if let Some(obstacle) = self.obstacle(now, observed, outage) {
            self.is_deciding = observed.verifying_peer.is_some();
            if self.logged_obstacle.as_ref() != Some(&obstacle) {
                warn!(
                    "({name}) the client probe from {} fails, but this node keeps the VIP: {obstacle}",
                    outage.observer
                );
                self.logged_obstacle = Some(obstacle);
            }
            return None;
        }

        // A report that a cache or a replay repeats looks current when it first arrives.
        let is_confirmed = suspected.is_some_and(|earlier| {
            earlier.observer == outage.observer && earlier.reported_at < outage.reported_at
        });
        if !is_confirmed {
            self.suspected = Some(outage.clone());
            return None;
        }
        self.attempted_at = Some(now);
        Some(Decision::GiveWay(format!("the client probe from {} failed: {}", outage.observer, outage.error)))
    }

    fn obstacle(&self, now: Instant, observed: &FailoverObservation, outage: &Outage) -> Option<String> {
        if let Some(peer) = &observed.verifying_peer {
            return Some(format!("{peer} is verifying a move"));
        }
        let of_tests = match outage.comparison {
            Comparison::BackupsFail => {
                Some("no backup passes its own test, the same request at its own address".to_owned())
            }
            Comparison::ObserverFails => Some("it passes its own test, and answers other hosts".to_owned()),
            Comparison::MasterFails => None,
            Comparison::Pending | Comparison::Inconclusive => self.obstacle_to_trial(now, observed, outage),
        };
        of_tests.or_else(|| observed.refusal.clone())
    }

    fn obstacle_to_trial(
        &self,
        now: Instant,
        observed: &FailoverObservation,
        outage: &Outage,
    ) -> Option<String> {
        if !self.probe_has_passed && !observed.has_ever_passed {
            return Some(
                "neither the probe nor an own test has ever passed, so the line may be wrong".to_owned(),
            );
        }
        self.trials.as_ref().filter(|trials| !trials.allows(now, outage)).map(FailedTrials::describe)
    }

    /// Whether the next observation decides on a switchover, and should follow at once.
    pub(super) fn awaits_confirmation(&self) -> bool {
        self.suspected.is_some()
    }

    /// Whether an outage may be about to begin, or waits for the own tests.
    pub(super) fn is_deciding(&self) -> bool {
        self.is_deciding
    }

    pub(super) fn probe_has_passed(&self) -> bool {
        self.probe_has_passed
    }

    /// Records that `successor` has answered no better than this node did during `outage`.
    pub(super) fn record_failed_trial(&mut self, now: Instant, outage: &Outage, successor: Option<&String>) {
        self.trials = Some(FailedTrials::after(self.trials.take(), now, outage, successor));
        self.passing_since = None;
    }

    pub(super) fn failed_trials(&self) -> Option<&FailedTrials> {
        self.trials.as_ref()
    }
}
