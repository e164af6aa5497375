//! Decides when a master switches over by itself, because a client probe with `failover` gets no answer.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use vrrpd_model::units::Instant;

use crate::nodes::{FailoverObservation, Outage};

/// A node starts at most this many automatic switchovers of an election group within [`LIMIT_WINDOW`].
const MAX_ATTEMPTS: usize = 2;
const LIMIT_WINDOW: Duration = Duration::from_secs(15 * 60);
/// How long the probe must pass before a suspension ends.
const RECOVERY_TIME: Duration = Duration::from_secs(60);

/// The automatic switchovers of one sync group or ungrouped instance. An upgrade hands it over as JSON.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Failover {
    /// When this node has begun its latest switchovers, the oldest first.
    attempts: Vec<Instant>,
    suspension: Option<Suspension>,
    #[serde(skip)]
    passing_since: Option<Instant>,
    /// The outage that the previous observation has shown, which a newer report must confirm.
    #[serde(skip)]
    suspected: Option<Outage>,
    /// Why this node does not react to the current outage, as it has been logged.
    #[serde(skip)]
    logged_obstacle: Option<String>,
}

/// The time after an automatic switchover that has not helped. Either all nodes fail, or an observer does.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Suspension {
    since: Instant,
    /// The node that has made the switchover, unless that is this one.
    peer: Option<String>,
}

impl Failover {
    /// Takes an observation of the group `name`. Returns the outage for which this node must now switch over, which is
    /// never the case while the group `is_moving`.
    pub(super) fn observe(
        &mut self,
        now: Instant,
        name: &str,
        observed: &FailoverObservation,
        is_moving: bool,
    ) -> Option<Outage> {
        self.attempts.retain(|at| now.since(*at) < LIMIT_WINDOW);
        self.review_suspension(now, name, observed);

        let suspected = self.suspected.take();
        let Some(outage) = observed.outage.as_ref().filter(|_| !is_moving) else {
            self.logged_obstacle = None;
            return None;
        };
        if let Some(obstacle) = self.obstacle(observed) {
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
        self.attempts.push(now);
        Some(outage.clone())
    }

    fn review_suspension(&mut self, now: Instant, name: &str, observed: &FailoverObservation) {
        self.passing_since = observed.is_passing.then(|| self.passing_since.unwrap_or(now));
        if self.passing_since.is_some_and(|since| now.since(since) >= RECOVERY_TIME) {
            if self.suspension.take().is_some() {
                info!(
                    "({name}) automatic switchovers resume, because the client probe has passed for a minute"
                );
            }
        } else if self.suspension.is_none() && observed.suspended_peer.is_some() {
            self.suspension = Some(Suspension { since: now, peer: observed.suspended_peer.clone() });
        }
    }

    fn obstacle(&self, observed: &FailoverObservation) -> Option<String> {
        if let Some(peer) = &observed.verifying_peer {
            return Some(format!("{peer} is verifying a move"));
        }
        self.pause().map(|(_, reason)| reason).or_else(|| observed.refusal.clone())
    }

    /// Whether the next observation decides on a switchover, and should follow at once.
    pub(super) fn awaits_confirmation(&self) -> bool {
        self.suspected.is_some()
    }

    /// Records that the new master has answered no better than this node.
    pub(super) fn suspend(&mut self, now: Instant) {
        self.suspension = Some(Suspension { since: now, peer: None });
        self.passing_since = None;
    }

    /// Whether other nodes must suspend their switchovers too. They do not pass that on, so that it can end.
    pub(super) fn has_own_suspension(&self) -> bool {
        self.suspension.as_ref().is_some_and(|suspension| suspension.peer.is_none())
    }

    /// Returns since when and why this node starts no switchover.
    pub(super) fn pause(&self) -> Option<(Instant, String)> {
        if let Some(Suspension { since, peer }) = &self.suspension {
            let reason = format!(
                "the last automatic switchover by {} has not helped, and the client probe has not passed for a minute \
                 since",
                peer.as_deref().unwrap_or("this node")
            );
            return Some((*since, reason));
        }

        let latest = *self.attempts.last().filter(|_| self.attempts.len() >= MAX_ATTEMPTS)?;
        let minutes = LIMIT_WINDOW.as_secs() / 60;
        Some((
            latest,
            format!(
                "this node has started {MAX_ATTEMPTS} automatic switchovers in the last {minutes} minutes"
            ),
        ))
    }
}
