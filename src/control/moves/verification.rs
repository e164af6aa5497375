//! Verifies by client probes that a move has left the clients served.

use std::collections::HashMap;
use std::time::Duration;

use vrrpd_model::units::Instant;

use super::failed_move::FailedMove;
use super::kind::MoveKind;
use super::outcome::Conclusion;
use super::watched_group::{Direction, Status, WatchedGroup};
use crate::api::{MoveState, Outcome};
use crate::nodes::{Evidence, GroupObservation};

/// The shortest time between two requests for a run of this node's probes.
const RUN_REQUEST_GAP: Duration = Duration::from_secs(1);

/// The verification of one move, which the VRRP process has executed successfully.
#[derive(Debug)]
pub(super) struct Verification {
    kind: MoveKind,
    conclusion: Conclusion,
    groups: Vec<WatchedGroup>,
    run_requested_at: Option<Instant>,
}

/// The state of a verification after an observation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Another observation is needed.
    Open,
    /// Every VIP that has moved is served or has no observer, but that must still hold when the drain ends.
    PassedSoFar,
    Passed,
    Failed,
}

impl Verification {
    /// `before` is the observation from just before the move. `replied_at` is when the VRRP process ended it.
    pub(super) fn new(
        kind: MoveKind,
        conclusion: Conclusion,
        before: Vec<GroupObservation>,
        replied_at: Instant,
    ) -> Self {
        let mut groups: Vec<_> =
            before.into_iter().filter_map(|group| WatchedGroup::new(kind, group, replied_at)).collect();
        groups.retain(|group| !conclusion.is_standby_again(group.name()));
        // An outage of an unrelated election group must not undo the moves of `--all`, or make them fail.
        if groups.iter().any(|group| group.direction() != Direction::Unchanged) {
            groups.retain(|group| group.direction() != Direction::Unchanged);
        }
        Self { kind, conclusion, groups, run_requested_at: None }
    }

    /// Whether there is nothing that could be verified.
    pub(super) fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    pub(super) fn groups(&self) -> &[WatchedGroup] {
        &self.groups
    }

    /// Takes an observation that was requested `at` that time, after the move.
    pub(super) fn observe(&mut self, at: Instant, observed: &[GroupObservation]) -> Verdict {
        let observed: HashMap<&str, _> = observed.iter().map(|group| (group.name.as_str(), group)).collect();
        for group in &mut self.groups {
            group.observe(at, observed.get(group.name()).copied());
        }
        self.groups.retain(|group| group.status() != Status::Dropped);

        if self.groups.iter().any(|group| group.status() == Status::Open) {
            return Verdict::Open;
        }
        if self.groups.iter().any(|group| group.status() != Status::Passed) {
            return Verdict::Failed;
        }
        for group in &mut self.groups {
            group.follow_drain();
        }
        if self.groups.iter().any(WatchedGroup::is_draining) { Verdict::PassedSoFar } else { Verdict::Passed }
    }

    /// Returns the groups whose probes this node should run at once.
    pub(super) fn take_due_runs(&mut self, now: Instant) -> Vec<String> {
        if self.run_requested_at.is_some_and(|at| now.since(at) < RUN_REQUEST_GAP) {
            return Vec::new();
        }
        let due = self.groups.iter().filter(|group| group.needs_run());
        let names: Vec<String> = due.map(|group| group.name().to_owned()).collect();
        if !names.is_empty() {
            self.run_requested_at = Some(now);
        }
        names
    }

    /// Returns the outcome of a verification for which no more observations arrive.
    pub(super) fn give_up(&self) -> Outcome {
        unobserved(&self.conclusion, self.groups.iter().any(|group| group.before().has_own_probe))
    }

    pub(super) fn into_failure(self) -> FailedMove {
        FailedMove::new(self.kind, self.conclusion.outcome().into_message(), self.groups)
    }

    /// Returns the outcome of a verification that has passed.
    pub(super) fn success(&mut self) -> Outcome {
        if self.groups.is_empty() {
            return self.conclusion.unverified_outcome();
        }

        let mut holders = HashMap::new();
        let mut lines = Vec::new();
        let mut state = MoveState::Verified;
        for group in &self.groups {
            for (instance, evidence) in group.evidence() {
                if let Evidence::Answered { holder, observer, .. } = evidence {
                    holders.extend([group.name(), instance].map(|name| (name, holder.as_str())));
                    lines.push(format!("{instance} is served by {holder} (verified by {observer})"));
                }
            }
            if !holders.contains_key(group.name()) {
                let subject = if group.direction() == Direction::Unchanged { "the VIP" } else { "the move" };
                lines.push(format!(
                    "{}: {subject} is unverified, because {}",
                    group.name(),
                    group.why_unverified()
                ));
                state = MoveState::Unverified;
            }
        }
        self.conclusion.record_answers(&holders);
        lines.insert(0, self.conclusion.outcome().into_message());
        Outcome::Moved { state, message: lines.join("\n") }
    }
}

/// Returns the outcome of a successful command whose move cannot be observed. It fails if this node has a client probe,
/// which may be getting no answer.
pub(super) fn unobserved(conclusion: &Conclusion, has_own_probe: bool) -> Outcome {
    let text = conclusion.outcome().into_message();
    if !has_own_probe {
        let message = format!("{text}\nThe move is unverified, because this node has no `client_probe`");
        return Outcome::Moved { state: MoveState::Unverified, message };
    }
    let message = format!(
        "{text}\nThe command has taken effect, but the results of the client probes are unavailable, because a process \
         of vrrpd does not respond. Check with `vrrpd status` that clients are served"
    );
    Outcome::Moved { state: MoveState::Failed, message }
}

/// Returns the outcome of a successful command that no other node can verify. It says so if VIPs return to this node.
pub(super) fn unprobed(conclusion: &Conclusion) -> Outcome {
    let outcome = conclusion.unverified_outcome();
    if !conclusion.has_returned() {
        return outcome;
    }
    let text = outcome.into_message();
    let message =
        format!("{text}\nThe move is unverified, because no other node is known to run a `client_probe`");
    Outcome::Moved { state: MoveState::Unverified, message }
}
