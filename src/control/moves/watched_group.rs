//! Follows one sync group or ungrouped instance from its move until it is answered, or until the wait ends.

use std::time::Duration;

use vrrpd_model::config::ClientProbeTiming;
use vrrpd_model::units::Instant;
use vrrpd_proto::track::ClientProbeMonitor;
use vrrpd_proto::vrrp::AdminState;

use super::kind::MoveKind;
use super::takeover::TAKEOVER_TIMEOUT;
use crate::api::Timestamp;
use crate::nodes::{Comparison, Evidence, GroupObservation, Outage, Role};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Open,
    /// There is nothing to verify: this node does not outrank the master, or its maintenance has ended during the drain.
    Dropped,
    Passed,
    Unanswered,
    /// This node was about to take over, but has not.
    NotMoved,
    /// The VIPs have moved again before they were verified, or a reload has removed the group.
    Lost,
}

/// What the command does with the group's VIPs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Away,
    Back,
    /// The command has nothing to change. It must still not succeed while clients get no answer.
    Unchanged,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DrainPhase {
    /// The group has not been verified yet, or its command does not wait for a drain.
    None,
    Draining,
    /// The drain had ended at this time.
    Ended(Timestamp),
}

#[derive(Debug)]
pub(super) struct WatchedGroup {
    kind: MoveKind,
    direction: Direction,
    before: GroupObservation,
    /// Its evidence also includes the failures of the earlier observations since the move.
    latest: GroupObservation,
    replied_at: Instant,
    /// When the group was first seen on its new master, with its services running.
    arrived_at: Option<Instant>,
    /// When the group was last seen answered.
    answered_at: Option<Instant>,
    /// When the holder's notify scripts were last seen running.
    scripts_seen_at: Option<Instant>,
    /// Whether this node has been seen to outrank the master that it is to replace.
    has_outranked: bool,
    drain: DrainPhase,
    status: Status,
}

impl WatchedGroup {
    /// Returns `None` if there is nothing to verify for the group.
    pub(super) fn new(kind: MoveKind, before: GroupObservation, replied_at: Instant) -> Option<Self> {
        let direction = direction(kind, &before)?;
        if direction != Direction::Away && !before.has_probe() {
            return None;
        }
        Some(Self {
            kind,
            direction,
            latest: before.clone(),
            replied_at,
            arrived_at: None,
            answered_at: None,
            scripts_seen_at: None,
            has_outranked: before.outranks_holder == Some(true),
            before,
            drain: DrainPhase::None,
            status: Status::Open,
        })
    }

    pub(super) fn name(&self) -> &str {
        &self.before.name
    }

    pub(super) fn status(&self) -> Status {
        self.status
    }

    pub(super) fn direction(&self) -> Direction {
        self.direction
    }

    pub(super) fn before(&self) -> &GroupObservation {
        &self.before
    }

    pub(super) fn latest(&self) -> &GroupObservation {
        &self.latest
    }

    /// Returns the outage for which the group has moved by itself, if only the move could show where the fault is.
    pub(super) fn trial(&self) -> Option<&Outage> {
        let outage = self.before.failover.as_ref()?.outage.as_ref()?;
        (self.kind == MoveKind::Failover && outage.comparison == Comparison::Inconclusive).then_some(outage)
    }

    /// Whether a notify script, a FIFO or a service acts on the old or the new master when it becomes MASTER.
    pub(super) fn acts_on_master(&self) -> bool {
        self.before.acts_on_master || self.latest.acts_on_master
    }

    /// Iterates over the names of the instances, with the evidence since the move.
    pub(super) fn evidence(&self) -> impl Iterator<Item = (&str, &Evidence)> {
        self.latest.instances.iter().map(|instance| (instance.name.as_str(), &instance.evidence))
    }

    /// Returns why no node has probed the group.
    pub(super) fn why_unverified(&self) -> String {
        for evidence in self.latest.evidence() {
            if let Evidence::NoObserver(Some(reason)) | Evidence::Awaited(reason) = evidence {
                return reason.clone();
            }
        }
        let nodes = if self.kind.moves_away() { "no backup" } else { "no other node" };
        format!("{nodes} is known to run a `client_probe`")
    }

    /// Keeps watching a group that has passed, if this node drains its connections. `maintenance on` ends only with the
    /// drain, and the VIP must be answered then.
    pub(super) fn follow_drain(&mut self) {
        if self.kind == MoveKind::MaintenanceOn && self.latest.is_draining && self.drain == DrainPhase::None {
            self.drain = DrainPhase::Draining;
        }
    }

    pub(super) fn is_draining(&self) -> bool {
        self.drain == DrainPhase::Draining
    }

    /// Whether the group waits for a run of this node's probe, which may be a whole interval away.
    pub(super) fn needs_run(&self) -> bool {
        let has_early_answer = self.latest.instances.iter().any(|instance| instance.has_early_answer);
        self.status == Status::Open
            && !self.latest.awaits_scripts
            && (has_early_answer || self.has_answer_from_drain())
    }

    /// Whether an answer to this node's probe is older than the end of the drain. Another node's probe cannot be
    /// brought forward, so its last run must do.
    fn has_answer_from_drain(&self) -> bool {
        let DrainPhase::Ended(end) = self.drain else { return false };
        self.latest.evidence().any(
            |evidence| matches!(evidence, Evidence::Answered { is_own: true, began, .. } if *began < end),
        )
    }

    /// Takes an observation that was requested `at` that time. It is `None` if the group no longer exists.
    pub(super) fn observe(&mut self, at: Instant, observed: Option<&GroupObservation>) {
        let is_after_reply = self.drain != DrainPhase::None;
        if is_after_reply && observed.is_none_or(|group| group.admin != AdminState::Maintenance) {
            self.status = Status::Dropped;
            return;
        }
        let Some(observed) = observed else {
            self.status = Status::Lost;
            return;
        };
        self.record(at, observed.clone());

        let has_arrived = match self.direction {
            Direction::Away => !self.latest.role.is_master(),
            Direction::Back => self.latest.role == Role::Master,
            // The earlier command may be undone meanwhile.
            Direction::Unchanged => self.latest.admin == self.before.admin,
        };
        self.status = if has_arrived {
            let arrived_at = *self.arrived_at.get_or_insert(at);
            self.status_on_new_master(at, arrived_at)
        } else if self.direction == Direction::Back && self.arrived_at.is_none() {
            self.status_before_takeover(at)
        } else {
            Status::Lost
        };
    }

    fn record(&mut self, at: Instant, mut observed: GroupObservation) {
        self.bridge_lost_polls(&mut observed);

        self.has_outranked |= observed.outranks_holder == Some(true);
        if observed.awaits_scripts {
            self.scripts_seen_at = Some(at);
        }
        if self.is_draining() && !observed.is_draining {
            self.drain = DrainPhase::Ended(observed.at);
        }
        self.latest = observed;
    }

    /// Completes `observed` with what the other nodes have reported earlier, so that a lost poll changes no result.
    fn bridge_lost_polls(&self, observed: &mut GroupObservation) {
        let has_lost_peer = self.before.has_peer_probe && !observed.has_peer_probe;
        if has_lost_peer && self.answered_at.is_none() {
            await_lost_observer(observed);
        }
        // If that node is gone, the undo fails and this one stays MASTER.
        if has_lost_peer && observed.successor.is_none() {
            observed.successor.clone_from(&self.latest.successor);
        }
        if self.arrived_at.is_some() {
            keep_earlier_failures(observed, &self.latest);
        }
    }

    fn status_on_new_master(&mut self, at: Instant, arrived_at: Instant) -> Status {
        if self.latest.is_settled() && !self.has_answer_from_drain() {
            self.answered_at = Some(at);
            return Status::Passed;
        }
        // After a switchover, this node takes over by itself.
        if self.latest.has_no_master && self.latest.admin == AdminState::Maintenance {
            return Status::Unanswered;
        }

        let has_result =
            |evidence: &Evidence| matches!(evidence, Evidence::Pending | Evidence::Unanswered { .. });
        if at < self.deadline(arrived_at) {
            Status::Open
        } else if self.latest.holder.is_some() && !self.latest.evidence().any(has_result) {
            // The node that was expected to probe has not begun.
            Status::Passed
        } else {
            Status::Unanswered
        }
    }

    fn deadline(&self, arrived_at: Instant) -> Instant {
        const LAST_RUN_TIME: Duration = ClientProbeMonitor::LAST_RUN_TIME;
        let has = |is_match: fn(&Evidence) -> bool| self.latest.evidence().any(is_match);
        let mut time_to_fail = self.latest.time_to_fail.max(LAST_RUN_TIME);
        if has(|evidence| matches!(evidence, Evidence::Awaited(_))) {
            time_to_fail = time_to_fail.max(ClientProbeTiming::default().time_to_fail());
        }

        // The wait for the new master's report may have taken seconds, which clients have waited too.
        let moved_at = if self.direction == Direction::Back { arrived_at } else { self.replied_at };
        let mut deadline = self.answered_at.unwrap_or(moved_at) + time_to_fail;
        if self.acts_on_master() && self.direction != Direction::Unchanged && self.answered_at.is_none() {
            deadline = deadline.max(arrived_at + ClientProbeMonitor::STARTUP_TIME + LAST_RUN_TIME);
        }

        let has_failure = has(|evidence| matches!(evidence, Evidence::Unanswered { .. }));
        if let Some(seen_at) = self.scripts_seen_at {
            deadline = deadline.max(seen_at + if has_failure { LAST_RUN_TIME } else { time_to_fail });
        }
        if has_failure { deadline } else { deadline + LAST_RUN_TIME }
    }

    fn status_before_takeover(&self, at: Instant) -> Status {
        let group = &self.latest;
        let is_blocked = group.role == Role::Ineligible
            || group.admin != AdminState::Ordinary
            || group.outranks_holder == Some(false);
        if is_blocked && !self.has_outranked {
            Status::Dropped
        } else if is_blocked || at >= self.replied_at + TAKEOVER_TIMEOUT {
            Status::NotMoved
        } else {
            Status::Open
        }
    }
}

/// Returns `None` if the command changes the group's administrative state without moving its VIPs.
fn direction(kind: MoveKind, before: &GroupObservation) -> Option<Direction> {
    let is_master = before.role.is_master();
    match kind {
        MoveKind::Switchover | MoveKind::MaintenanceOn | MoveKind::Failover if is_master => {
            Some(Direction::Away)
        }
        MoveKind::MaintenanceOn => (before.admin == AdminState::Maintenance).then_some(Direction::Unchanged),
        MoveKind::Switchover => Some(Direction::Unchanged),
        MoveKind::Failover => None,
        MoveKind::SwitchoverBack => {
            (!is_master && before.admin == AdminState::Hold).then_some(Direction::Back)
        }
        MoveKind::MaintenanceOff => {
            let preempts = before.role == Role::Backup && before.preempts_at_once;
            if before.admin == AdminState::Ordinary && !(preempts && before.outranks_holder == Some(true)) {
                return Some(Direction::Unchanged);
            }
            let takes_over = before.has_no_master && before.role == Role::Backup;
            (takes_over || preempts && before.outranks_holder != Some(false)).then_some(Direction::Back)
        }
    }
}

/// Waits for a node that has had a probe, but does not answer the polls at the moment.
fn await_lost_observer(observed: &mut GroupObservation) {
    for instance in &mut observed.instances {
        if let Evidence::NoObserver(Some(reason)) = &instance.evidence {
            instance.evidence = Evidence::Awaited(reason.clone());
        }
    }
}

/// A failure stands until a success, so that a lost poll cannot turn it into an unverified move.
fn keep_earlier_failures(observed: &mut GroupObservation, earlier: &GroupObservation) {
    for (instance, earlier) in observed.instances.iter_mut().zip(&earlier.instances) {
        let has_result = matches!(instance.evidence, Evidence::Answered { .. } | Evidence::Unanswered { .. });
        let had_failure = matches!(earlier.evidence, Evidence::Unanswered { .. });
        if had_failure && !has_result && !instance.is_verified && instance.name == earlier.name {
            instance.evidence = earlier.evidence.clone();
        }
    }
    observed.time_to_fail = observed.time_to_fail.max(earlier.time_to_fail);
}
