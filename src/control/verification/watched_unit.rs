//! Follows one sync group or ungrouped instance from its move to the first answer, or to the end of the wait.

use std::time::Duration;

use vrrpd_model::units::Instant;
use vrrpd_proto::track::ClientProbeMonitor;
use vrrpd_proto::vrrp::AdminState;

use super::command::MoveCommand;
use crate::nodes::{Evidence, Role, UnitObservation};

/// The time for one more run: after a notify script has had its time, or if no run has ended by the deadline.
const LAST_RUN_TIME: Duration = Duration::from_secs(2);
/// Limit on the wait for this node's takeover, which may depend on a lease or on fencing.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Open,
    /// This node has rejoined the election, but does not outrank the master, so nothing moves.
    Stays,
    Passed,
    Unanswered,
    /// This node was about to take over, but has not.
    NotMoved,
    /// The VIPs have moved again before they were verified, or a reload has removed the unit.
    Lost,
}

#[derive(Debug)]
pub(super) struct WatchedUnit {
    command: MoveCommand,
    before: UnitObservation,
    /// Its evidence also includes that of the earlier observations since the move.
    latest: UnitObservation,
    replied_at: Instant,
    /// When the unit was first seen on its new master, with its services running.
    arrived_at: Option<Instant>,
    /// Whether this node has been seen to outrank the master that it is to replace.
    has_outranked: bool,
    status: Status,
}

impl WatchedUnit {
    /// Returns `None` if `command` does not move the unit.
    pub(super) fn new(command: MoveCommand, before: UnitObservation, replied_at: Instant) -> Option<Self> {
        let was_held_back = !before.role.is_master() && before.admin != AdminState::Ordinary;
        let is_watched = match command {
            MoveCommand::Switchover => before.role.is_master(),
            // After a failed or interrupted command, its repetition must not succeed while clients still get no answer.
            MoveCommand::MaintenanceOn => {
                before.role.is_master() || (was_held_back && before.holder.is_some() && !before.is_settled())
            }
            MoveCommand::SwitchoverBack => was_held_back && before.admin == AdminState::Hold,
            MoveCommand::MaintenanceOff => {
                was_held_back
                    && before.role == Role::Backup
                    && before.preempts_at_once
                    && before.outranks_holder != Some(false)
            }
        };
        is_watched.then(|| Self {
            command,
            latest: before.clone(),
            replied_at,
            arrived_at: None,
            has_outranked: before.outranks_holder == Some(true),
            before,
            status: Status::Open,
        })
    }

    pub(super) fn name(&self) -> &str {
        &self.before.name
    }

    pub(super) fn status(&self) -> Status {
        self.status
    }

    pub(super) fn before(&self) -> &UnitObservation {
        &self.before
    }

    pub(super) fn latest(&self) -> &UnitObservation {
        &self.latest
    }

    pub(super) fn has_own_probe(&self) -> bool {
        self.before.has_own_probe
    }

    /// Whether a notify script, a FIFO or a service acts on the old or the new master when it becomes MASTER.
    pub(super) fn acts_on_master(&self) -> bool {
        self.before.acts_on_master || self.latest.acts_on_master
    }

    /// Iterates over the names of the instances, with the evidence since the move.
    pub(super) fn evidence(&self) -> impl Iterator<Item = (&str, &Evidence)> {
        self.latest.instances.iter().map(|instance| (instance.name.as_str(), &instance.evidence))
    }

    /// Returns why no node has probed the unit.
    pub(super) fn why_unverified(&self) -> String {
        for (_, evidence) in self.evidence() {
            if let Evidence::NoObserver { own_pause: Some(reason) } = evidence {
                return format!("the client probe is paused: {reason}");
            }
        }
        let nodes = if self.command.moves_away() { "no backup" } else { "no other node" };
        format!("{nodes} is known to run a `client_probe`")
    }

    /// Takes an observation that was requested `at` that time. It is `None` if the unit no longer exists.
    pub(super) fn observe(&mut self, at: Instant, observed: Option<UnitObservation>) {
        let Some(mut observed) = observed else {
            self.status = Status::Lost;
            return;
        };
        if self.arrived_at.is_some() {
            keep_earlier_evidence(&mut observed, &self.latest);
        }
        self.latest = observed;
        self.has_outranked |= self.latest.outranks_holder == Some(true);

        let has_arrived = if self.command.moves_away() {
            !self.latest.role.is_master()
        } else {
            self.latest.role == Role::Master
        };
        self.status = if has_arrived {
            let arrived_at = *self.arrived_at.get_or_insert(at);
            self.status_on_new_master(at, arrived_at)
        } else if self.status == Status::Passed {
            Status::Passed
        } else if self.command.moves_away() || self.arrived_at.is_some() {
            Status::Lost
        } else {
            self.status_before_takeover(at)
        };
    }

    fn status_on_new_master(&self, at: Instant, arrived_at: Instant) -> Status {
        if self.latest.is_settled() {
            return Status::Passed;
        }

        // The wait for the new master's report may have taken seconds, which clients have waited too.
        let moved_at = if self.command.moves_away() { self.replied_at } else { arrived_at };
        let mut deadline = moved_at + self.latest.time_to_fail.max(LAST_RUN_TIME);
        if self.acts_on_master() {
            deadline = deadline.max(arrived_at + ClientProbeMonitor::STARTUP_TIME + LAST_RUN_TIME);
        }
        if !self.evidence().any(|(_, evidence)| matches!(evidence, Evidence::Unanswered { .. })) {
            deadline = deadline + LAST_RUN_TIME;
        }
        if at < deadline { Status::Open } else { Status::Unanswered }
    }

    fn status_before_takeover(&self, at: Instant) -> Status {
        let unit = &self.latest;
        let is_blocked = unit.role == Role::Ineligible
            || unit.admin != AdminState::Ordinary
            || unit.outranks_holder == Some(false);
        if is_blocked && !self.has_outranked {
            Status::Stays
        } else if is_blocked || at >= self.replied_at + TAKEOVER_TIMEOUT {
            Status::NotMoved
        } else {
            Status::Open
        }
    }
}

/// One success is enough. A failure stands until a success, so that a lost poll cannot turn it into an unverified move.
fn keep_earlier_evidence(observed: &mut UnitObservation, earlier: &UnitObservation) {
    for (instance, earlier) in observed.instances.iter_mut().zip(&earlier.instances) {
        let is_kept = matches!(
            (&earlier.evidence, &instance.evidence),
            (Evidence::Answered { .. }, _)
                | (Evidence::Unanswered { .. }, Evidence::Pending | Evidence::NoObserver { .. })
        );
        if is_kept && instance.name == earlier.name {
            instance.evidence = earlier.evidence.clone();
        }
    }
    observed.time_to_fail = observed.time_to_fail.max(earlier.time_to_fail);
}
